import {
  DecodeError,
  decodeMessage,
  decodeSerfMessage,
  type GossipMessage,
  Keyring,
  labelOf,
  openPacket,
  type PacketSeal,
} from '@tserf/core/pure';

/** A summary of one gossip message. */
export interface GossipNote {
  /**
   * For example, `ping`, `alive` or `event`. `unreadable` if the packet can't be decrypted or isn't
   * gossip.
   */
  readonly type: string;
  /** The member, event or query that the message is about. */
  readonly name?: string;
  /** The member that originated the message. */
  readonly from?: string;
  /** Matches a ping to its ack. */
  readonly sequence?: number;
  readonly incarnation?: number;
  readonly lamportTime?: number;
  /** The number of members in a push/pull message. */
  readonly members?: number;
}

/** Decodes the messages in a gossip packet. Encrypted packets need their key in `keyring`. */
export function readGossip(payload: Uint8Array, keyring = new Keyring()): readonly GossipNote[] {
  return readable(() => {
    const { parts } = openPacket(payload, sealOf(payload, keyring));
    return parts.flatMap((part) => readable(() => [noteOf(decodeMessage(part))]));
  });
}

/**
 * Returns settings that decode both encrypted and plaintext messages with the label of `payload`.
 */
export function sealOf(payload: Uint8Array, keyring: Keyring): PacketSeal {
  return {
    compression: false,
    keyring,
    label: labelOf(payload),
    verifyIncoming: false,
    verifyOutgoing: false,
  };
}

export function readable(read: () => readonly GossipNote[]): readonly GossipNote[] {
  try {
    return read();
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return [{ type: 'unreadable' }];
  }
}

/**
 * Formats a message, such as `ping lab-003 #1042`, `alive lab-002 (incarnation 3)` or `event deploy
 * (time 5)`.
 */
export function gossipText(note: GossipNote): string {
  const { type, name, from, sequence, incarnation, lamportTime, members } = note;
  return [
    type,
    name,
    sequence === undefined ? undefined : `#${sequence}`,
    incarnation === undefined ? undefined : `(incarnation ${incarnation})`,
    lamportTime === undefined ? undefined : `(time ${lamportTime})`,
    members === undefined ? undefined : `(members: ${members})`,
    from === undefined ? undefined : `from ${from}`,
  ]
    .filter((word) => word !== undefined)
    .join(' ');
}

export function noteOf(message: GossipMessage): GossipNote {
  switch (message.type) {
    case 'ping':
      return { type: 'ping', name: message.node, sequence: message.sequence };
    case 'indirectPing':
      return { type: 'ping-req', name: message.node, sequence: message.sequence };
    case 'ack':
    case 'nack':
      return { type: message.type, sequence: message.sequence };
    case 'alive':
      return { type: 'alive', name: message.node, incarnation: message.incarnation };
    case 'suspect':
    case 'dead': {
      const { type, node: name, from, incarnation } = message;
      // A member that leaves declares itself dead.
      const hasLeft = type === 'dead' && name === from;
      return hasLeft ? { type: 'left', name, incarnation } : { type, name, from, incarnation };
    }
    case 'user':
      return serfNoteOf(message.body);
    default:
      return message satisfies never;
  }
}

export function serfNoteOf(body: Uint8Array): GossipNote {
  const message = decodeSerfMessage(body);
  switch (message.type) {
    case 'userEvent':
      return { type: 'event', name: message.name, lamportTime: message.ltime };
    case 'query': {
      const { name, ltime: lamportTime, sourceNode: from } = message;
      return { type: 'query', name, lamportTime, from };
    }
    case 'queryResponse':
      return { type: 'answer', lamportTime: message.ltime, from: message.from };
    case 'join':
    case 'leave':
      return { type: message.type, name: message.node, lamportTime: message.ltime };
    case 'crashReport': {
      const { node: name, incarnation, from } = message;
      return { type: 'crash-report', name, incarnation, from };
    }
    default:
      return { type: message.type };
  }
}
