import { type ClusterEvent, type IncomingRequest, Owners, type SerfMember } from '@tserf/core';
import { type MemberMismatch, printable } from '@tserf/core/internal';
import { eventText } from '../node/events/event-pattern.js';
import { eventKeyOf } from '../plugins/handle-event.js';
import type { Log } from '../system/log/log-record.js';
import { RareLog } from '../system/log/rare-log.js';
import type { EventJournal } from './event-journal.js';

export interface GateHost {
  self(): Pick<SerfMember, 'name'>;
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
  readonly from: MemberMismatch | undefined;
  /**
   * Selects a group of members, exactly one of which handles each event. If undefined, every member
   * that has the handler runs it.
   */
  readonly oneOf: MemberMismatch | undefined;
  /** Records finished user events and queries so that each is delivered only once. */
  readonly journal: EventJournal | undefined;
}

/** An event that another member should handle. */
interface Held {
  readonly event: ClusterEvent;
  readonly member: string;
  readonly atMs: number;
}

/**
 * How long events are held for failover. A member's failure is usually detected within this time.
 */
const holdMs = 30_000;
const heldLimit = 1_000;

/** Filters one handler's events according to `from`, `single` and `once`. */
export class EventGate {
  readonly #options: GateOptions;
  readonly #next: Sink;
  readonly #host: GateHost;
  readonly #rareLog: RareLog;
  #held: Held[] = [];
  /** Caches the result of `owners` until the member list changes. */
  #ranked: { readonly members: unknown; readonly names: readonly string[] } | undefined;

  constructor(options: GateOptions, next: Sink, host: GateHost) {
    this.#options = options;
    this.#next = next;
    this.#host = host;
    this.#rareLog = new RareLog(host.log);
  }

  /**
   * Passes the event to the sink and resolves to the sink's result. Resolves to false if the event
   * is filtered out or held for failover.
   */
  async take(event: ClusterEvent): Promise<boolean> {
    return this.isFromSender(event) && this.#handleIfFirst(event, performance.now());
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

  /**
   * For `single` handlers, returns the live members that match `where`, ranked by `ownersOf` for
   * the handler's name. The first is the owner. All members have the same member list, so they
   * agree without coordinating.
   */
  owners(): readonly string[] | undefined {
    const { name, oneOf } = this.#options;
    if (oneOf === undefined) return undefined;
    const members = this.#host.members();
    if (this.#ranked?.members !== members) {
      const selected = members.filter((each) => each.status === 'alive' && !oneOf(each));
      this.#ranked = { members, names: new Owners(selected).ownersOf(name).map(nameOf) };
    }
    return this.#ranked.names;
  }

  /**
   * Reassigns the recent events of members that have just been declared failed. Those members were
   * considered alive until now but may have missed the events, so the next member in line handles
   * them. An event may therefore be handled twice.
   */
  takeOver(failed: readonly Pick<SerfMember, 'name'>[]): void {
    const names = new Set(failed.map(nameOf));
    const held = this.#held;
    this.#held = held.filter(({ member }) => !names.has(member));
    const oldestMs = performance.now() - holdMs;
    for (const { event, member, atMs } of held)
      if (names.has(member) && atMs > oldestMs) void this.#handleIfFirst(event, atMs);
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

  async #handleIfFirst(event: ClusterEvent, atMs: number): Promise<boolean> {
    const first = this.#firstMember(event);
    if (first === undefined || first === this.#host.self().name) return this.#handleOnce(event);
    // Don't hold queries, because the response would be too late.
    if (event.type !== 'query') this.#held.push({ event, member: first, atMs });
    if (this.#held.length > heldLimit) this.#held.shift();
    return false;
  }

  /**
   * Returns the member that should handle the event. For a `member-join` event, the joining members
   * rank last, because they see the other members join instead of receiving this event.
   */
  #firstMember(event: ClusterEvent): string | undefined {
    const names = this.owners() ?? [];
    const joining = new Set(event.type === 'member-join' ? event.members.map(nameOf) : []);
    return names.find((name) => !joining.has(name)) ?? names[0];
  }

  async #handleOnce(event: ClusterEvent): Promise<boolean> {
    const { name, journal } = this.#options;
    // Membership events have no stable ID, so they cannot be deduplicated.
    if (journal === undefined || 'members' in event) return this.#next(event);
    const key = eventKeyOf(event);
    if (journal.begin(key)) {
      const isFinished = await this.#next(event);
      journal.end(key, isFinished);
      return isFinished;
    }
    const text = `agent: Skipping ${eventText(event)} for '${name}', which has already handled it`;
    this.#host.log('INFO', text);
    return false;
  }
}

function nameOf({ name }: { readonly name: string }): string {
  return name;
}
