import type { RecentGroup, UserEventMessage } from '../wire/serf-messages.js';
import { utf8Bytes, utf8Text } from '../wire/utf8.js';

/** How long, and up to which size, events are kept. */
const recentMs = 60_000;
const limitBytes = 8 * 1_024 * 1_024;

/** A new chunk is as large as all earlier ones together, within these limits. */
const chunkBytes = { least: 256, most: 256 * 1_024 };

/** A record starts with its arrival (8), its Lamport time (8) and two lengths (4 each). */
const headerBytes = 24;

/** More than this would make the receiver of a push/pull refuse it. */
const countLimit = 32_768;

interface Chunk {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  length: number;
  lastMs: number;
  earliestTime: number;
}

/**
 * The events of the last minute, for the members that have missed a part of a burst (protocol/serf
 * §13.4). They are packed into a few buffers, so that a flood gives the garbage collector no work.
 */
export class RecentEvents {
  /** Oldest first. */
  #chunks: Chunk[] = [];
  #bytes = 0;
  #name: { readonly text: string; readonly bytes: Uint8Array } = {
    text: '',
    bytes: new Uint8Array(),
  };

  add({ ltime, name, payload }: Omit<UserEventMessage, 'type'>, arrivedMs: number): void {
    if (name !== this.#name.text) this.#name = { text: name, bytes: utf8Bytes(name) };
    const nameBytes = this.#name.bytes;
    const size = headerBytes + nameBytes.length + (payload?.length ?? 0);
    const chunk = this.#chunkFor(size);
    const { bytes, view, length: start } = chunk;
    view.setFloat64(start, arrivedMs);
    view.setFloat64(start + 8, ltime);
    view.setInt32(start + 16, nameBytes.length);
    view.setInt32(start + 20, payload?.length ?? -1);
    bytes.set(nameBytes, start + headerBytes);
    if (payload !== undefined) bytes.set(payload, start + headerBytes + nameBytes.length);
    chunk.length += size;
    chunk.lastMs = Math.max(chunk.lastMs, arrivedMs);
    chunk.earliestTime = Math.min(chunk.earliestTime, ltime);
  }

  /** Frees the buffers whose events are no longer recent. */
  expire(nowMs: number): void {
    this.#chunks = this.#chunks.filter(({ lastMs }) => nowMs - lastMs <= recentMs);
    this.#bytes = this.#chunks.reduce((sum, { bytes }) => sum + bytes.length, 0);
  }

  /** Returns the events with Lamport times before `ltime`, in the order of their arrival. */
  before(ltime: number, nowMs: number): RecentGroup[] {
    const groups: RecentGroup[] = [];
    for (const { bytes, view, length, earliestTime } of this.#chunks) {
      for (let start = 0; earliestTime < ltime && start < length;) {
        const time = view.getFloat64(start + 8);
        const ageMs = Math.ceil(nowMs - view.getFloat64(start));
        const nameStart = start + headerBytes;
        const payloadStart = nameStart + view.getInt32(start + 16);
        const payloadLength = view.getInt32(start + 20);
        start = payloadStart + Math.max(0, payloadLength);
        if (time >= ltime || ageMs > recentMs) continue;
        const name = utf8Text(bytes.subarray(nameStart, payloadStart));
        // The buffer may be reused while the push/pull is being encoded.
        const payload = payloadLength < 0 ? undefined : bytes.slice(payloadStart, start);
        groups.push({ ltime: time, ageMs, events: [{ name, payload }] });
      }
    }
    return groups.slice(-countLimit);
  }

  #chunkFor(size: number): Chunk {
    const last = this.#chunks.at(-1);
    if (last !== undefined && last.length + size <= last.bytes.length) return last;
    const { least, most } = chunkBytes;
    const wanted = Math.max(size, Math.min(most, Math.max(least, this.#bytes)));
    let dropped: Uint8Array | undefined;
    while (this.#bytes + wanted > limitBytes) {
      dropped = (this.#chunks.shift() as Chunk).bytes;
      this.#bytes -= dropped.length;
    }
    const bytes = dropped?.length === wanted ? dropped : new Uint8Array(wanted);
    const view = new DataView(bytes.buffer);
    const chunk = { bytes, view, length: 0, lastMs: 0, earliestTime: Number.POSITIVE_INFINITY };
    this.#chunks.push(chunk);
    this.#bytes += wanted;
    return chunk;
  }
}
