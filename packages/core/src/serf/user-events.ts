import type { BroadcastQueue } from '../swim/broadcast-queue.js';
import { encodeSerfMessage } from '../wire/serf-codec.js';
import type { EventGroup, UserEventMessage } from '../wire/serf-messages.js';
import { utf8Length, wellFormed } from '../wire/utf8.js';
import type { SerfContext } from './context.js';
import type { IncomingEvent } from './event.js';
import type { RequestId } from './input.js';
import { SeenMessages } from './seen-messages.js';

/** The size of the deduplication window, in Lamport times (protocol/serf §13.2). */
const bufferSlots = 512;

/** The maximum combined size of an event's name and payload, in bytes (protocol/serf §13.1). */
export const userEventLimitBytes = 9_216;

/**
 * Maximum size of the events with one Lamport time. Many members can send at the same logical time.
 */
const slotLimitBytes = 256 * 1_024;

/** Maximum total size of the buffered events. */
const bufferLimitBytes = 32 * 1_024 * 1_024;

/** Added to each event's size, so that a flood of empty events is also bounded. */
const eventCostBytes = 32;

/**
 * Maximum size of the events in a push/pull, with the newest taking priority. Members reject an
 * oversized stream entirely.
 */
const stateLimitBytes = 4 * 1_024 * 1_024;

type KeptEvent = EventGroup['events'][number];

/**
 * Delivers each user event once, and buffers it for members that join later (protocol/serf §13).
 */
export class UserEvents {
  readonly #context: SerfContext;
  readonly #queue: BroadcastQueue;
  readonly seen: SeenMessages<KeptEvent>;
  #delivered = 0;

  constructor(context: SerfContext, queue: BroadcastQueue) {
    this.#context = context;
    this.#queue = queue;
    this.seen = new SeenMessages<KeptEvent>(context, 'userEvent', {
      slots: bufferSlots,
      slotWeightLimit: slotLimitBytes,
      weightLimit: bufferLimitBytes,
      weigh: (event) => sizeOf(event) + eventCostBytes,
      keyOf,
    });
  }

  /** Number of events delivered, including this node's own. */
  get delivered(): number {
    return this.#delivered;
  }

  /** Sends an event to all members, including this node. */
  send(request: RequestId, event: Pick<IncomingEvent, 'name' | 'payload' | 'coalesce'>): void {
    const limit = this.#context.options.userEventSizeLimit;
    const name = wellFormed(event.name);
    const payload = event.payload?.slice();
    const { coalesce } = event;
    const { time: ltime } = this.seen.clock;
    const message = { type: 'userEvent', ltime, name, payload, coalesce } as const;
    const error = rawSizeProblem(name, payload, limit) ?? this.#broadcast(message, limit);
    this.#context.emit({ type: 'done', request, error });
  }

  /** Returns why the event can't be sent, or `undefined` on success. */
  #broadcast(message: UserEventMessage, limit: number): string | undefined {
    const encoded = encodeSerfMessage(message);
    const error = encodedSizeProblem(encoded, limit);
    if (error === undefined && this.take(message) && !this.#queue.add(encoded)) {
      const { name } = message;
      const bytes = encoded.length;
      const kind = 'userEvent';
      this.#context.emit({ type: 'report', code: 'tooLongToSpread', kind, name, bytes });
    }
    return error;
  }

  /** Delivers an event if it is new, and returns whether it was. */
  take(event: Omit<UserEventMessage, 'type'>): boolean {
    const { ltime, name, payload, coalesce } = event;
    if (!this.seen.witness(ltime)) return false;
    if (sizeOf(event) > userEventLimitBytes) {
      const limit = userEventLimitBytes;
      this.#context.refuse(`a user event is ${sizeOf(event)} bytes, over the limit of ${limit}`);
      return false;
    }
    if (!this.seen.add(ltime, { name, payload }, name)) return false;
    this.#delivered += 1;
    this.#context.emit({ type: 'event', event: { type: 'user', ltime, name, payload, coalesce } });
    return true;
  }

  /**
   * Returns the events for a push/pull, oldest first, so that the receiver delivers them in Lamport
   * order (protocol/serf §16.1, §24, 21). Empty slots are omitted, which every version accepts. So
   * are events whose name wasn't valid UTF-8, because Serf members would mistake the altered name
   * for a new event.
   */
  groups(): EventGroup[] {
    const groups: EventGroup[] = [];
    let bytes = 0;
    for (const { ltime, items } of this.seen.held().reverse()) {
      const events = items.filter(({ name }) => !name.includes('\ufffd'));
      bytes += events.reduce((sum, event) => sum + sizeOf(event) + eventCostBytes, 0);
      if (bytes > stateLimitBytes) break;
      if (events.length > 0) groups.push({ ltime, events });
    }
    return groups.reverse();
  }
}

function rawSizeProblem(
  name: string,
  payload: Uint8Array | undefined,
  limit: number,
): string | undefined {
  const bytes = utf8Length(name) + (payload?.length ?? 0);
  if (bytes > limit) {
    return `user event exceeds configured limit of ${limit} bytes before encoding`;
  }
  if (bytes > userEventLimitBytes) {
    return `user event exceeds sane limit of ${userEventLimitBytes} bytes before encoding`;
  }
  return undefined;
}

function encodedSizeProblem(encoded: Uint8Array, limit: number): string | undefined {
  if (encoded.length > limit) {
    return `encoded user event exceeds configured limit of ${limit} bytes after encoding`;
  }
  if (encoded.length > userEventLimitBytes) {
    return `encoded user event exceeds reasonable limit of ${userEventLimitBytes} bytes after encoding`;
  }
  return undefined;
}

/**
 * Returns the size of an event in bytes. The result is exact for ASCII names, and an underestimate
 * otherwise.
 */
function sizeOf(event: Pick<KeptEvent, 'name' | 'payload'>): number {
  return event.name.length + (event.payload?.length ?? 0);
}

/**
 * Builds a deduplication key from the name and payload, with one character per byte. A missing
 * payload equals an empty one.
 */
function keyOf({ name, payload = noBytes }: KeptEvent): string {
  let key = `${name.length} ${name}`;
  for (let start = 0; start < payload.length; start += 4_096) {
    // `apply` is ten times as fast as spread arguments, which iterate over the bytes.
    const characters = payload.subarray(start, start + 4_096);
    key += Reflect.apply(String.fromCharCode, undefined, characters);
  }
  return key;
}

const noBytes = new Uint8Array();
