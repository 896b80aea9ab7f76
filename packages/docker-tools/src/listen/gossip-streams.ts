import { Keyring, type PacketSeal, StreamDecoder, type StreamMessage } from '@tserf/core/pure';
import { type GossipNote, noteOf, readable, sealOf, serfNoteOf } from './gossip.js';
import type { Packet } from './packet.js';

/** Maximum number of streams to track. Each direction of a connection is one stream. */
const maxStreams = 200;

/**
 * Decodes TCP traffic between members, namely push/pull exchanges and events that are too large for
 * UDP. One message may span several packets.
 */
export class GossipStreams {
  readonly #keyring: Keyring;
  readonly #decoders = new Map<string, StreamDecoder>();

  constructor(keyring = new Keyring()) {
    this.#keyring = keyring;
  }

  /** Returns the message that this packet completes, if any. `port` is the gossip port. */
  read({ from, to, payload }: Packet, port: number): readonly GossipNote[] {
    if (payload.length === 0) return [];
    const stream = `${from} ${to}`;
    let decoder = this.#decoders.get(stream);
    if (decoder === undefined) {
      const role = to.endsWith(`:${port}`) ? 'accepting' : 'dialing';
      const seal: PacketSeal = sealOf(payload, this.#keyring);
      decoder = new StreamDecoder(seal, role);
      this.#decoders.set(stream, decoder);
      const [oldest = ''] = this.#decoders.keys();
      if (this.#decoders.size > maxStreams) this.#decoders.delete(oldest);
    }
    const activeDecoder = decoder;
    return readable(() => {
      const message = activeDecoder.push(payload);
      if (message === undefined) return [];
      // tserf members send further messages on the same stream.
      this.#decoders.delete(stream);
      return [streamNoteOf(message)];
    });
  }
}

function streamNoteOf(message: StreamMessage): GossipNote {
  switch (message.type) {
    case 'pushPull':
      return { type: 'push-pull', members: message.state.nodes.length };
    case 'ping':
      return noteOf(message.ping);
    case 'ack':
      return noteOf(message.ack);
    case 'user':
      return serfNoteOf(message.body);
    case 'error':
      return { type: 'error' };
    default:
      return message satisfies never;
  }
}
