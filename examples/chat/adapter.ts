import type { Cluster } from '@tserf/core';
import type { Namespace } from 'socket.io';
import {
  type BroadcastOptions,
  ClusterAdapter,
  type ClusterMessage,
  type ClusterResponse,
  MessageType,
} from 'socket.io-adapter';
import { Channel } from './channel.ts';

/** The members with these tags serve the chat. */
export const tags = { role: 'chat' };

/**
 * Creates the `adapter` option of a Socket.IO server. Call it, and create the namespaces, before
 * the node goes online.
 *
 * @param warn Receives a line for each message that may have been lost.
 */
export function createAdapter(cluster: Cluster, warn: (line: string) => void) {
  const adapters = new Map<string, TserfAdapter>();
  const channel = new Channel(cluster, {
    name: 'socket.io',
    warn,
    onMessage(from, bytes) {
      const message = decode(bytes);
      const adapter = adapters.get(message.nsp);
      if (adapter === undefined) throw new Error('its namespace does not exist on this server');
      adapter.receive(from, message);
    },
  });

  function peers(): string[] {
    return cluster.members
      .filter((member) => member.status === 'alive' && member.tags['role'] === tags.role)
      .map(({ name }) => name)
      .filter((name) => name !== cluster.name);
  }

  function send(members: readonly string[], message: ClusterMessage | ClusterResponse): void {
    try {
      const bytes = encode(message);
      for (const member of members) channel.send(member, bytes);
    } catch (error) {
      // Socket.IO would report this only in its debug output.
      warn(`dropped a message that can't be encoded: ${error}`);
    }
  }

  class TserfAdapter extends ClusterAdapter {
    constructor(namespace: Namespace) {
      super(namespace);
      adapters.set(namespace.name, this);
    }

    /** Socket.IO addresses its responses to `uid`, so the sender's name takes that place. */
    receive(from: string, message: ClusterMessage): void {
      this.onMessage({ ...message, uid: from });
    }

    override async serverCount() {
      return peers().length + 1;
    }

    protected override async doPublish(message: ClusterMessage) {
      send(peers(), message);
      return ''; // There is no log of messages in which this one would have an offset.
    }

    protected override async doPublishResponse(member: string, response: ClusterResponse) {
      send([member], response);
    }

    // In the next four methods, `ClusterAdapter` acts locally only after awaiting `doPublish`, so a
    // later `socket.emit`, or a broadcast with acknowledgements, would overtake them. These
    // versions act at once.

    override broadcast(packet: unknown, options: BroadcastOptions) {
      const data = { packet, opts: withArrays(options) };
      if (!options.flags?.local) this.publish({ type: MessageType.BROADCAST, data });
      return super.broadcast(packet, onlyLocal(options));
    }

    override addSockets(options: BroadcastOptions, rooms: string[]) {
      const data = { rooms, opts: withArrays(options) };
      if (!options.flags?.local) this.publish({ type: MessageType.SOCKETS_JOIN, data });
      return super.addSockets(onlyLocal(options), rooms);
    }

    override delSockets(options: BroadcastOptions, rooms: string[]) {
      const data = { rooms, opts: withArrays(options) };
      if (!options.flags?.local) this.publish({ type: MessageType.SOCKETS_LEAVE, data });
      return super.delSockets(onlyLocal(options), rooms);
    }

    override disconnectSockets(options: BroadcastOptions, close: boolean) {
      const data = { close, opts: withArrays(options) };
      if (!options.flags?.local) this.publish({ type: MessageType.DISCONNECT_SOCKETS, data });
      return super.disconnectSockets(onlyLocal(options), close);
    }
  }

  return TserfAdapter;
}

function withArrays({ rooms, except = new Set(), flags = {} }: BroadcastOptions) {
  return { rooms: [...rooms], except: [...except], flags };
}

function onlyLocal(options: BroadcastOptions): BroadcastOptions {
  return { ...options, flags: { ...options.flags, local: true } };
}

/**
 * Uses JSON, as Socket.IO does toward clients, so that users of all servers see the same values.
 * Strings get the prefix `s` and binary data the prefix `b`, so no text can pass for bytes.
 */
function encode(message: ClusterMessage | ClusterResponse): Buffer {
  const json = JSON.stringify(message, function (this: Record<string, unknown>, key, value) {
    const original = this[key]; // `value` has already been through a Buffer's `toJSON`.
    if (original instanceof ArrayBuffer) return `b${Buffer.from(original).toString('base64')}`;
    if (ArrayBuffer.isView(original)) {
      const { buffer, byteOffset, byteLength } = original;
      return `b${Buffer.from(buffer, byteOffset, byteLength).toString('base64')}`;
    }
    return typeof value === 'string' ? `s${value}` : value;
  });
  return Buffer.from(json);
}

function decode(bytes: Buffer): ClusterMessage {
  const message = JSON.parse(bytes.toString(), (_, value) => {
    if (typeof value !== 'string') return value;
    return value.startsWith('b') ? Buffer.from(value.slice(1), 'base64') : value.slice(1);
  });
  if (typeof message?.type !== 'number' || !(message.type in MessageType))
    throw new Error('it is not a Socket.IO message');
  return message;
}
