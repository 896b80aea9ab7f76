import { weightOf } from '../../wire/call-messages.js';
import type { EngineNotice } from '../protocol.js';
import { DroppingQueue } from './dropping-queue.js';

export interface OutboxLimits {
  /**
   * Maximum number of events buffered for a busy application. On overflow, the oldest are
   * dropped and counted.
   */
  readonly events: number;
  /** Maximum total size of the names and payloads of these events. */
  readonly eventBytes: number;
  readonly logs: number;
  /**
   * Maximum number of buffered acks and responses to this node's queries. On overflow, the
   * newest are dropped and counted.
   */
  readonly answers: number;
  readonly answerBytes: number;
  /** Maximum weight of the buffered batches of calls, from one member and in total. See `hasRoomFor`. */
  readonly memberCallBytes: number;
  readonly callBytes: number;
}

const defaultLimits: OutboxLimits = {
  events: 65_536,
  eventBytes: 64 * 1_024 * 1_024,
  logs: 4_096,
  answers: 65_536,
  answerBytes: 64 * 1_024 * 1_024,
  memberCallBytes: 64 * 1_024 * 1_024,
  callBytes: 256 * 1_024 * 1_024,
};

/**
 * Buffers notices for the application. Member changes are coalesced into one entry per member.
 * Events, calls, log lines and query responses have explicit limits. All other notices are bounded by the
 * number of requests.
 */
export class Outbox {
  readonly #limits: OutboxLimits;
  readonly #members = new Map<string, EngineNotice>();
  readonly #events: DroppingQueue<EventNotice>;
  readonly #logs: DroppingQueue<EngineNotice>;
  #started: EngineNotice[] = [];
  /** Notices about requests, kept in order so that a query's responses precede its completion. */
  #replies: EngineNotice[] = [];
  #answers = 0;
  #answerBytes = 0;
  #answersDropped = 0;
  #callBytes = 0;
  readonly #memberCallBytes = new Map<string, number>();
  #lateEvents = 0;
  /** How many of the dropped events the application has been told of. */
  #toldDropped = 0;

  constructor(limits: Partial<OutboxLimits> = {}) {
    this.#limits = { ...defaultLimits, ...limits };
    const { events: items, eventBytes: bytes, logs } = this.#limits;
    this.#events = new DroppingQueue({ items, bytes }, ({ event }) => eventBytes(event));
    this.#logs = new DroppingQueue({ items: logs, bytes: Number.POSITIVE_INFINITY }, () => 0);
  }

  add(notice: EngineNotice): void {
    switch (notice.type) {
      case 'started':
        this.#started = [notice];
        break;
      case 'memberChanged':
        this.#replace(notice.member.name, notice);
        break;
      case 'memberForgotten':
        this.#replace(notice.name, notice);
        break;
      case 'event':
        this.#events.add(notice);
        break;
      case 'batch': {
        const bytes = weightOf(notice.content);
        this.#callBytes += bytes;
        this.#memberCallBytes.set(notice.from, this.#callBytesOf(notice.from) + bytes);
        this.#replies.push(notice);
        break;
      }
      case 'eventsLost':
        this.#lateEvents += notice.count;
        break;
      case 'log':
        this.#logs.add(notice);
        break;
      case 'queryAck':
        this.#addAnswer(notice, 0);
        break;
      case 'queryResponse':
        this.#addAnswer(notice, notice.payload?.length ?? 0);
        break;
      default:
        this.#replies.push(notice);
    }
  }

  /** Calls are never dropped here. Their sender is told that they were not accepted. */
  hasRoomFor(member: string): boolean {
    const { callBytes, memberCallBytes } = this.#limits;
    return this.#callBytes < callBytes && this.#callBytesOf(member) < memberCallBytes;
  }

  #callBytesOf(member: string): number {
    return this.#memberCallBytes.get(member) ?? 0;
  }

  #addAnswer(notice: EngineNotice, bytes: number): void {
    const { answers, answerBytes } = this.#limits;
    if (this.#answers >= answers || this.#answerBytes + bytes > answerBytes) {
      this.#answersDropped += 1;
      return;
    }
    this.#answers += 1;
    this.#answerBytes += bytes;
    this.#replies.push(notice);
  }

  /** Keeps only the latest notice for each member. */
  #replace(name: string, notice: EngineNotice): void {
    this.#members.delete(name);
    this.#members.set(name, notice);
  }

  get isEmpty(): boolean {
    const { size } = this.#members;
    const others = this.#started.length + this.#replies.length + this.#lateEvents;
    return size + this.#events.size + this.#logs.size + others === 0;
  }

  get eventsDropped(): number {
    return this.#events.dropped;
  }

  get logsDropped(): number {
    return this.#logs.dropped;
  }

  get answersDropped(): number {
    return this.#answersDropped;
  }

  /**
   * Drains the outbox. The start notice and member changes come first, so that event listeners see
   * an up-to-date member list. Replies come last.
   */
  take(): EngineNotice[] {
    const batch = [
      ...this.#started,
      ...this.#members.values(),
      ...this.#takeLosses(),
      ...this.#events.take(),
      ...this.#logs.take(),
      ...this.#replies,
    ];
    this.#started = [];
    this.#members.clear();
    this.#replies = [];
    this.#answers = 0;
    this.#answerBytes = 0;
    this.#callBytes = 0;
    this.#memberCallBytes.clear();
    return batch;
  }

  /** The dropped events are the oldest, so this comes before the others. */
  #takeLosses(): EngineNotice[] {
    const losses = [
      { type: 'eventsLost', cause: 'backlog', count: this.#events.dropped - this.#toldDropped },
      { type: 'eventsLost', cause: 'late', count: this.#lateEvents },
    ] as const;
    this.#toldDropped = this.#events.dropped;
    this.#lateEvents = 0;
    return losses.filter(({ count }) => count > 0);
  }
}

type EventNotice = Extract<EngineNotice, { type: 'event' }>;

/**
 * Returns the size of an event's name and payload. Member events count as 0, because the number of
 * members is limited separately.
 */
export function eventBytes(event: EventNotice['event']): number {
  return 'payload' in event ? event.name.length + (event.payload?.length ?? 0) : 0;
}
