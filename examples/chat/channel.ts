import { randomInt } from 'node:crypto';
import type { Cluster } from '@tserf/core';

/** How much may wait for one member. This is also the limit for a single message. */
const queueLimitBytes = 8_000_000;

/** A node can have 1,024 requests in flight. With a share each, a slow member can't take them all. */
const inFlightLimit = 32;

/** A request carries up to 59 kB, so a longer message travels in parts. */
const partLimitBytes = 58_000;

/** A part starts with three 32-bit numbers: its message's ID and length, and its own offset. */
const headerBytes = 12;

interface ChannelOptions {
  /** The name of the requests. */
  readonly name: string;
  /** If this throws, both members log the error. */
  readonly onMessage: (from: string, message: Buffer) => void;
  readonly warn: (line: string) => void;
}

interface Outbox {
  readonly parts: Buffer[];
  bytes: number;
  inFlight: number;
}

interface IncompleteMessage {
  readonly id: number;
  readonly parts: Buffer[];
  bytes: number;
}

/**
 * Carries messages to other members, in order and at most once. It needs no sequence numbers or
 * reordering, because requests to one member arrive in the order in which they were made.
 */
export class Channel {
  readonly #cluster: Cluster;
  readonly #options: ChannelOptions;
  readonly #outboxes = new Map<string, Outbox>();
  readonly #incomplete = new Map<string, IncompleteMessage>();

  constructor(cluster: Cluster, options: ChannelOptions) {
    this.#cluster = cluster;
    this.#options = options;
    cluster.onRequest(options.name, ({ from, payload }) => {
      try {
        const message = this.#assemble(from, Buffer.from(payload ?? []));
        if (message !== undefined) options.onMessage(from, message);
      } catch (error) {
        options.warn(`could not handle a message from ${from}: ${error}`);
        throw error;
      }
    });
    for (const type of ['member-failed', 'member-leave'] as const) {
      cluster.on(type, ({ members }) => {
        for (const { name } of members) this.#dropIncomplete(name);
      });
    }
  }

  /** Queues a message and returns at once. If it can't be delivered, that is logged. */
  send(member: string, message: Buffer): void {
    const outbox = this.#outboxes.get(member) ?? { parts: [], bytes: 0, inFlight: 0 };
    if (outbox.bytes + message.length > queueLimitBytes) {
      const reason = `at most ${queueLimitBytes} bytes may wait for a member`;
      this.#options.warn(`dropped a message of ${message.length} bytes to ${member}: ${reason}`);
      return;
    }
    this.#outboxes.set(member, outbox);
    for (const part of split(message)) {
      outbox.parts.push(part);
      outbox.bytes += part.length;
    }
    this.#flush(member, outbox);
  }

  #flush(member: string, outbox: Outbox): void {
    for (const part of outbox.parts.splice(0, inFlightLimit - outbox.inFlight)) {
      outbox.inFlight += 1;
      this.#cluster
        .request(member, this.#options.name, part)
        .catch((error) => this.#options.warn(`${member} may have missed a message: ${error}`))
        .finally(() => {
          outbox.inFlight -= 1;
          outbox.bytes -= part.length;
          this.#flush(member, outbox);
        });
    }
    if (outbox.inFlight === 0) this.#outboxes.delete(member);
  }

  /** Returns the message if this was its last part. */
  #assemble(from: string, part: Buffer): Buffer | undefined {
    if (part.length <= headerBytes) throw new Error('it is too short');
    const id = part.readUInt32BE(0);
    const length = part.readUInt32BE(4);
    const offset = part.readUInt32BE(8);
    if (length > queueLimitBytes) throw new Error('it is too long');
    if (offset === 0) {
      this.#dropIncomplete(from);
      this.#incomplete.set(from, { id, parts: [], bytes: 0 });
    }

    const message = this.#incomplete.get(from);
    if (message?.id !== id || message.bytes !== offset) throw new Error('a part is missing');
    message.parts.push(part.subarray(headerBytes));
    message.bytes += part.length - headerBytes;
    if (message.bytes < length) return undefined;
    this.#incomplete.delete(from);
    return Buffer.concat(message.parts);
  }

  #dropIncomplete(from: string): void {
    if (this.#incomplete.delete(from))
      this.#options.warn(`dropped an incomplete message from ${from}`);
  }
}

function* split(message: Buffer): Generator<Buffer> {
  const id = randomInt(2 ** 32);
  for (let offset = 0; offset < message.length; offset += partLimitBytes) {
    const header = Buffer.alloc(headerBytes);
    header.writeUInt32BE(id, 0);
    header.writeUInt32BE(message.length, 4);
    header.writeUInt32BE(offset, 8);
    yield Buffer.concat([header, message.subarray(offset, offset + partLimitBytes)]);
  }
}
