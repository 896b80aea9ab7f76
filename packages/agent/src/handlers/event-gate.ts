import type { ClusterEvent, IncomingRequest, SerfMember } from '@tserf/core';
import { handicapOf, type MemberMismatch, printable } from '@tserf/core/internal';
import { eventText } from '../node/events/event-pattern.js';
import type { Peers } from '../node/peers.js';
import { eventKeyOf } from '../plugins/handle-event.js';
import type { Log } from '../system/log/log-record.js';
import { RareLog } from '../system/log/rare-log.js';
import type { EventJournal } from './event-journal.js';

export interface GateHost {
  self(): Pick<SerfMember, 'name'>;
  members(): readonly Pick<SerfMember, 'name' | 'status' | 'tags'>[];
  readonly peers: Pick<Peers, 'ownersOf'>;
  /** Resolves once this node is online. Omitted by hosts that never start offline. */
  online?(): Promise<void>;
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
  readonly oneOf: { readonly where: MemberMismatch; readonly quorum: number } | undefined;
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

/** A member stops handling events when it begins to leave, and the others hear of it within this time. */
const leaveMs = 1_000;

const heldLimit = 1_000;

/** Filters one handler's events according to `from`, `single` and `once`. */
export class EventGate {
  readonly #options: GateOptions;
  readonly #next: Sink;
  readonly #host: GateHost;
  readonly #rareLog: RareLog;
  #held: Held[] = [];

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
    if (!this.isFromSender(event)) return false;
    if (this.#options.oneOf === undefined) return this.#handleOnce(event);
    // No other member gets the events of an offline node, which would have no owner.
    await this.#host.online?.();
    return this.#handleIfFirst(event, performance.now());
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
   * For `single` handlers, returns the members that match `where`, ranked by `ownersOf` for the
   * handler's name, or none without a quorum. The first is the owner. All members have the same
   * member list, so they agree without coordinating.
   */
  owners(): readonly string[] | undefined {
    const { oneOf } = this.#options;
    if (oneOf === undefined) return undefined;
    const candidates = this.#candidates(oneOf.where);
    return candidates.length < oneOf.quorum ? [] : candidates.map(nameOf);
  }

  /** Describes the members that a `single` handler lacks for its quorum, if any. */
  quorumProblem(): string | undefined {
    const { oneOf } = this.#options;
    if (oneOf === undefined || oneOf.quorum === 1) return undefined;
    const { length } = this.#candidates(oneOf.where);
    if (length >= oneOf.quorum) return undefined;
    return `it needs ${oneOf.quorum} live members that match 'where', and has ${length}`;
  }

  #candidates(mismatchOf: MemberMismatch): SerfMember[] {
    return this.#host.peers.ownersOf(this.#options.name).filter((member) => !mismatchOf(member));
  }

  /**
   * Reassigns the recent events of members that have failed, are leaving or are unfit. They may have
   * missed the events, so the member that is now first in line handles them. An event may therefore
   * be handled twice. Call it whenever the owners change.
   */
  takeOver(): void {
    if (this.#held.length === 0) return;
    const members = new Map(this.#host.members().map((member) => [member.name, member]));
    const nowMs = performance.now();
    for (const held of this.#held.splice(0)) {
      const missedMs = mayHaveMissedMs(members.get(held.member));
      if (missedMs === undefined) this.#held.push(held);
      else if (nowMs - held.atMs < missedMs) void this.#handleIfFirst(held.event, held.atMs);
    }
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
    if (first === this.#host.self().name) return this.#handleOnce(event);
    if (first === undefined) {
      const reason = this.quorumProblem() ?? 'no live member can handle it';
      const text = `agent: Ignoring ${eventText(event)} for '${this.#options.name}': ${reason}`;
      this.#rareLog.write('WARN', text);
      return false;
    }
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

/** For how long a member may have been missing its events. Undefined if it is working. */
function mayHaveMissedMs(
  member: Pick<SerfMember, 'status' | 'tags'> | undefined,
): number | undefined {
  if (member === undefined || member.status === 'failed' || handicapOf(member) > 0) return holdMs;
  return member.status === 'alive' ? undefined : leaveMs;
}

function nameOf({ name }: { readonly name: string }): string {
  return name;
}
