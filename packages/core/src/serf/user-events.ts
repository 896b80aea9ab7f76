import type { BroadcastQueue } from '../swim/broadcast-queue.js';
import { encodeSerfMessage } from '../wire/serf-codec.js';
import type { EventGroup, SerfState, UserEventMessage } from '../wire/serf-messages.js';
import { utf8Length, wellFormed } from '../wire/utf8.js';
import type { SerfContext } from './context.js';
import type { IncomingEvent } from './event.js';
import { hashBytes, mix } from './hash-bytes.js';
import type { RequestId } from './input.js';
import { RecentEvents } from './recent-events.js';
import { SeenMessages, serfSlots } from './seen-messages.js';
import { burstsAreEnabled } from './spreading/spreader.js';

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

/** While this many of this node's events have not been gossiped yet, further ones wait. */
const unsentLimit = 256;

/** Maximum size of the waiting events, each of which counts as `waitingCostBytes` more. */
const waitingLimitBytes = 64 * 1_024 * 1_024;
const waitingCostBytes = 256;

type KeptEvent = EventGroup['events'][number];

interface OwnEvent extends Pick<IncomingEvent, 'name' | 'payload' | 'coalesce'> {
  readonly request: RequestId;
}

/**
 * Delivers each user event once, and buffers it for members that join later (protocol/serf §13).
 */
export class UserEvents {
  readonly #context: SerfContext;
  readonly #queue: BroadcastQueue;
  readonly seen: SeenMessages<KeptEvent>;
  readonly recent = new RecentEvents();
  #delivered = 0;
  #hasReceived = false;
  /** The cluster's clock when this node last joined it. Undefined until the first push/pull. */
  #joinedTime: number | undefined;
  /** When that first push/pull was. */
  #metMs = Number.POSITIVE_INFINITY;
  /** The places in the queue of this node's latest events, as `addedCount` gives them. */
  #ownPlaces: number[] = [];
  /** Events that get their Lamport time when it is their turn, with the next one last. */
  #next: OwnEvent[] = [];
  /** The events that come after those, in order. */
  #later: OwnEvent[] = [];
  #waitingBytes = 0;

  constructor(context: SerfContext, queue: BroadcastQueue) {
    this.#context = context;
    this.#queue = queue;
    this.seen = new SeenMessages<KeptEvent>(context, 'userEvent', {
      slotWeightLimit: slotLimitBytes,
      weightLimit: bufferLimitBytes,
      weigh: (event) => sizeOf(event) + eventCostBytes,
      keyOf,
      digestOf,
    });
  }

  /** Number of events delivered, including this node's own. */
  get delivered(): number {
    return this.#delivered;
  }

  /** Sends an event to all members, including this node, as soon as the queue has room. */
  send(request: RequestId, event: Omit<OwnEvent, 'request'>): void {
    const own = {
      request,
      name: wellFormed(event.name),
      payload: event.payload?.slice(),
      coalesce: event.coalesce,
    };
    const bytes = this.#waitingBytes + sizeOf(own) + waitingCostBytes;
    const error =
      rawSizeProblem(own.name, own.payload, this.#context.options.userEventSizeLimit) ??
      (bytes > waitingLimitBytes ? 'too many user events are waiting to be sent' : undefined);
    if (error !== undefined) {
      this.#context.emit({ type: 'done', request, error });
      return;
    }
    this.#later.push(own);
    this.#waitingBytes = bytes;
    this.release();
  }

  /** Sends the waiting events for which the queue has room. Call this after every input. */
  release(): void {
    while (this.#waitingBytes > 0 && this.#hasRoom()) {
      if (this.#next.length === 0) this.#next = this.#later.splice(0).reverse();
      const { request, ...event } = this.#next.pop() as OwnEvent;
      this.#waitingBytes -= sizeOf(event) + waitingCostBytes;
      const error = this.#broadcast({ type: 'userEvent', ltime: this.seen.clock.time, ...event });
      this.#context.emit({ type: 'done', request, error });
    }
  }

  /**
   * Only this node's own events count, so that neither a flood from others nor a slow receiver can
   * hold them up. Unless the queue drains in bursts, they don't wait, as in Serf.
   */
  #hasRoom(): boolean {
    if (this.#ownPlaces.length < unsentLimit) return true;
    const sentCount = this.#queue.addedCount - this.#queue.unsentCount;
    const { swim, options } = this.#context;
    if (swim.aliveCount < 2 || !burstsAreEnabled(options)) this.#ownPlaces = [];
    else if ((this.#ownPlaces[0] as number) <= sentCount)
      this.#ownPlaces = this.#ownPlaces.filter((place) => place > sentCount);
    return this.#ownPlaces.length < unsentLimit;
  }

  /** Returns why the event can't be sent, or `undefined` on success. */
  #broadcast(message: UserEventMessage): string | undefined {
    const encoded = encodeSerfMessage(message);
    const error = encodedSizeProblem(encoded, this.#context.options.userEventSizeLimit);
    if (error !== undefined || !this.#deliver(message, false, this.#context.nowMs)) return error;
    if (this.#queue.add(encoded)) this.#ownPlaces.push(this.#queue.addedCount);
    else {
      const { name } = message;
      const bytes = encoded.length;
      const kind = 'userEvent';
      this.#context.emit({ type: 'report', code: 'tooLongToSpread', kind, name, bytes });
    }
    return undefined;
  }

  /**
   * Delivers another member's event if it is new, and returns whether it was.
   *
   * @param ageMs Set for an event from beyond Serf's window. If it is older than this node's first
   *   push/pull, an earlier process of this node may have delivered it.
   */
  take(event: Omit<UserEventMessage, 'type'>, ageMs?: number): boolean {
    const arrivedMs = this.#context.nowMs - (ageMs ?? 0);
    if (ageMs !== undefined && arrivedMs < this.#metMs) return false;
    const isNew = this.#deliver(event, event.ltime < (this.#joinedTime ?? Infinity), arrivedMs);
    this.#hasReceived ||= isNew;
    return isNew;
  }

  #deliver(event: Omit<UserEventMessage, 'type'>, isReplayed: boolean, arrivedMs: number): boolean {
    const { ltime, name, payload, coalesce } = event;
    if (!this.seen.witness(ltime)) return false;
    if (sizeOf(event) > userEventLimitBytes) {
      const limit = userEventLimitBytes;
      this.#context.refuse(`a user event is ${sizeOf(event)} bytes, over the limit of ${limit}`);
      return false;
    }
    if (!this.seen.add(ltime, { name, payload }, name)) return false;
    this.#delivered += 1;
    if (isIntact(event)) this.recent.add(event, arrivedMs);
    this.#context.emit({
      type: 'event',
      event: { type: 'user', ltime, name, payload, coalesce, isReplayed },
    });
    return true;
  }

  /**
   * Called for each push/pull, once its event clock has been witnessed. Returns whether this node is
   * new to that cluster. It may first have met another newcomer, which had no events.
   */
  met(eventTime: number, isJoin: boolean): boolean {
    const isFirst = this.#joinedTime === undefined;
    const isNew = isFirst || (isJoin && !this.#hasReceived);
    if (isFirst) this.#metMs = this.#context.nowMs;
    if (isNew) this.seen.start();
    const time = Math.min(eventTime, this.seen.clock.time);
    if (isFirst || isJoin) this.#joinedTime = Math.max(this.#joinedTime ?? 0, time);
    return isNew;
  }

  /**
   * Returns the events for a push/pull, oldest first, so that the receiver delivers them in Lamport
   * order (protocol/serf §16.1, §24, 21). Empty slots are omitted, which every version accepts. A
   * join has only the events of Serf's window.
   */
  groups(isJoin: boolean): Pick<SerfState, 'events' | 'recentEvents'> {
    const groups: EventGroup[] = [];
    let bytes = 0;
    for (const { ltime, items } of this.seen.held().reverse()) {
      const events = items.filter(isIntact);
      bytes += events.reduce((sum, event) => sum + sizeOf(event) + eventCostBytes, 0);
      if (bytes > stateLimitBytes) break;
      if (events.length > 0) groups.push({ ltime, events });
    }
    const serfStart = this.seen.clock.time - serfSlots;
    const recentEvents = isJoin ? [] : this.recent.before(serfStart, this.#context.nowMs);
    return { events: groups.reverse(), recentEvents };
  }
}

/**
 * Whether an event's name was valid UTF-8. Any other stays out of push/pulls, because Serf members
 * would mistake the altered name for a new event.
 */
function isIntact({ name }: KeptEvent): boolean {
  return !name.includes('\ufffd');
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

/** A collision needs the same Lamport time too, and matters only beyond Serf's window. */
function digestOf({ name, payload = noBytes }: KeptEvent): number {
  let hash = name.length;
  for (let index = 0; index < name.length; index += 1) hash = mix(hash, name.charCodeAt(index));
  return hashBytes(payload, hash);
}

const noBytes = new Uint8Array();
