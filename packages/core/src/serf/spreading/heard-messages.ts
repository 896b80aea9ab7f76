import type { Endpoint } from '../../wire/endpoint.js';
import { hashBytes } from '../hash-bytes.js';

/**
 * How long senders are remembered. Repairs happen 25 ms after a burst, so this leaves plenty of
 * margin for slow members.
 */
const memoryMs = 1_000;

/**
 * Maximum number of messages tracked per `memoryMs`. An untracked message is treated as if every
 * member had sent it.
 */
const limit = 4_096;

/** The senders of each message. Most messages have few, so a list is faster than a set. */
type Senders = Map<number, Endpoint[]>;

/**
 * Tracks which members recently sent which messages to this node. Members forward messages byte for
 * byte, so the bytes identify a message. Entries are kept in two generations and the older one is
 * dropped wholesale, because deleting a Map's oldest entries one by one is slow.
 */
export class HeardMessages {
  #recent: Senders = new Map();
  #older: Senders = new Map();
  #sinceMs = 0;

  add(message: Uint8Array, from: Endpoint, nowMs: number): void {
    if (nowMs - this.#sinceMs >= memoryMs) {
      this.#older = nowMs - this.#sinceMs >= 2 * memoryMs ? new Map() : this.#recent;
      this.#recent = new Map();
      this.#sinceMs = nowMs;
    }
    const key = keyOf(message);
    const senders = this.#recent.get(key) ?? this.#older.get(key);
    if (senders !== undefined) {
      if (!includes(senders, from)) senders.push(from);
    } else if (this.#recent.size < limit) this.#recent.set(key, [from]);
  }

  /** Whether a member has sent the message to this node, as far as this node remembers. */
  hasSent(member: Endpoint, message: Uint8Array): boolean {
    const key = keyOf(message);
    const senders = this.#recent.get(key) ?? this.#older.get(key);
    if (senders === undefined) return this.#recent.size >= limit || this.#older.size >= limit;
    return includes(senders, member);
  }
}

function includes(senders: readonly Endpoint[], { host, port }: Endpoint): boolean {
  return senders.some((sender) => sender.host === host && sender.port === port);
}

/**
 * A 30-bit hash, because Maps are fastest with small integer keys. A rare collision only means that
 * a repair is skipped.
 */
function keyOf(message: Uint8Array): number {
  return hashBytes(message) & 0x3fff_ffff;
}
