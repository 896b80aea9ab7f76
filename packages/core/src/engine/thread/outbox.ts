import type { EngineNotice } from '../protocol.js';
import { DroppingQueue } from './dropping-queue.js';

export interface OutboxLimits {
  /** Events that wait for a busy application. Beyond it, the oldest are dropped and counted. */
  readonly events: number;
  /** The size of all names and payloads of these events. */
  readonly eventBytes: number;
  readonly logs: number;
  /** Acks and responses to queries of this node. Beyond it, the newest are dropped and counted. */
  readonly answers: number;
  readonly answerBytes: number;
}

const defaultLimits: OutboxLimits = {
  events: 65_536,
  eventBytes: 64 * 1_024 * 1_024,
  logs: 4_096,
  answers: 65_536,
  answerBytes: 64 * 1_024 * 1_024,
};

/**
 * The notices that wait for the application. Each member needs one entry, however often it changes. Events, log lines and answers
 * to queries have limits. The other notices are as many as the requests.
 */
export class Outbox {
  readonly #limits: OutboxLimits;
  readonly #members = new Map<string, EngineNotice>();
  readonly #events: DroppingQueue<EventNotice>;
  readonly #logs: DroppingQueue<EngineNotice>;
  #started: EngineNotice[] = [];
  /** Notices about requests, in order, so that the answers to a query come before its end. */
  #replies: EngineNotice[] = [];
  #answers = 0;
  #answerBytes = 0;
  #answersDropped = 0;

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

  /** Only the latest notice about a member counts. */
  #replace(name: string, notice: EngineNotice): void {
    this.#members.delete(name);
    this.#members.set(name, notice);
  }

  get isEmpty(): boolean {
    const { size } = this.#members;
    return (
      this.#started.length + size + this.#events.size + this.#logs.size + this.#replies.length === 0
    );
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
   * Takes everything. The start and the members come first, so that a listener to an event finds the handle and its list of
   * members up to date; replies come last.
   */
  take(): EngineNotice[] {
    const batch = [
      ...this.#started,
      ...this.#members.values(),
      ...this.#events.take(),
      ...this.#logs.take(),
      ...this.#replies,
    ];
    this.#started = [];
    this.#members.clear();
    this.#replies = [];
    this.#answers = 0;
    this.#answerBytes = 0;
    return batch;
  }
}

type EventNotice = Extract<EngineNotice, { type: 'event' }>;

/**
 * The size of what other members put into an event. Member events count nothing, because the number of members has its own
 * limit.
 */
export function eventBytes(event: EventNotice['event']): number {
  return 'payload' in event ? event.name.length + (event.payload?.length ?? 0) : 0;
}
