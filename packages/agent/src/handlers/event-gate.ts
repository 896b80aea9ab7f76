import type { ClusterEvent, IncomingRequest, SerfMember, UserEvent } from '@tserf/core';
import { type MemberMismatch, printable } from '@tserf/core/internal';
import { EventLoop } from '../node/events/event-loop.js';
import { eventText } from '../node/events/event-pattern.js';
import { eventKeyOf } from '../plugins/handle-event.js';
import type { Log } from '../system/log/log-record.js';
import { RareLog } from '../system/log/rare-log.js';
import type { EventJournal } from './event-journal.js';
import type { RunOutcome, SingleHandler } from './single/single-handler.js';

export interface GateHost {
  members(): readonly Pick<SerfMember, 'name' | 'status' | 'tags'>[];
  readonly log: Log;
}

/**
 * Consumes an event. Resolves to true if the handler finished it, or false if it was dropped or
 * interrupted.
 */
type Sink = (event: ClusterEvent) => Promise<boolean>;

export interface GateOptions {
  /** The name of the handler. */
  readonly name: string;
  /**
   * Selects the senders whose user events and queries are accepted. If undefined, every sender is
   * accepted.
   */
  readonly from?: MemberMismatch | undefined;
  /** Whether a user event may replace earlier ones of its name, if their senders allow it. */
  readonly coalesce?: boolean;
  /** Decides whether this member handles an event, and then calls `run`. */
  readonly single?: (() => Pick<SingleHandler, 'take' | 'skip'> | undefined) | undefined;
  /** Records finished user events and queries so that each is delivered only once. */
  readonly journal?: EventJournal | undefined;
}

/** Filters one handler's events according to `from`, `coalesce`, `single` and `once`, in this order. */
export class EventGate {
  readonly #options: GateOptions;
  readonly #next: Sink;
  readonly #host: GateHost;
  readonly #rareLog: RareLog;
  readonly #coalescer: EventLoop | undefined;

  constructor(options: GateOptions, next: Sink, host: GateHost) {
    this.#options = options;
    this.#next = next;
    this.#host = host;
    this.#rareLog = new RareLog(host.log);
    const superseded = (event: UserEvent) => options.single?.()?.skip(event);
    this.#coalescer = options.coalesce ? new EventLoop({ superseded }) : undefined;
    this.#coalescer?.subscribe((event) => void this.#pass(event));
  }

  /**
   * Resolves to true once the handler has finished the event on this member, and to false if it was
   * filtered out, dropped, held for coalescing, or left to another member.
   */
  async take(event: ClusterEvent): Promise<boolean> {
    if (!this.isFromSender(event)) return false;
    if (this.#coalescer === undefined || event.type !== 'user' || !event.coalesce)
      return this.#pass(event);
    this.#coalescer.take(event);
    return false;
  }

  /** Gives the handler an event, unless it has handled that before. */
  async run(event: ClusterEvent): Promise<RunOutcome> {
    const { name, journal } = this.#options;
    // Membership events have no stable ID, so they cannot be deduplicated.
    if (journal === undefined || 'members' in event)
      return (await this.#next(event)) ? 'finished' : 'unfinished';
    const key = eventKeyOf(event);
    // The Lamport clock starts over when all members do, so a new event may have the key of an old one.
    const isNew = event.type === 'user' && event.id === undefined && !event.isReplayed;
    if (journal.begin(key, isNew)) {
      const isFinished = await this.#next(event);
      journal.end(key, isFinished);
      return isFinished ? 'finished' : 'unfinished';
    }
    const text = `agent: Skipping ${eventText(event)} for '${name}', which has already handled it`;
    this.#host.log('INFO', text);
    return 'skipped';
  }

  /**
   * Whether `from` matches the sender of a user event, query or request. Membership events have no
   * sender and always pass.
   */
  isFromSender(event: ClusterEvent | IncomingRequest): boolean {
    const { name, from } = this.#options;
    const reason = from === undefined ? undefined : this.#refusal(event, from);
    if (reason === undefined) return true;
    const subject = 'type' in event ? eventText(event) : `request: ${printable(event.name)}`;
    this.#rareLog.write('INFO', `agent: Ignoring ${subject} for '${name}': ${reason}`);
    return false;
  }

  /** Drops the events that are held for coalescing. */
  stop(): void {
    this.#coalescer?.stop();
  }

  async #pass(event: ClusterEvent): Promise<boolean> {
    const single = this.#options.single?.();
    return single === undefined ? (await this.run(event)) === 'finished' : single.take(event);
  }

  #refusal(event: ClusterEvent | IncomingRequest, mismatchOf: MemberMismatch): string | undefined {
    if ('members' in event) return undefined;
    const { from } = event;
    // Serf versions before 0.9.0 don't identify the sender.
    if (!from) return 'it does not identify its sender (send it with tserf event -to)';
    const sender = this.#host.members().find((member) => member.name === from);
    if (sender === undefined) return `its sender '${printable(from)}' is not a known member`;
    const mismatch = mismatchOf(sender);
    return (
      mismatch && `its sender '${printable(from)}' does not match 'from' (${printable(mismatch)})`
    );
  }
}
