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

/** Takes an event, and resolves to whether the handler has finished with it: false when it was dropped or interrupted. */
type Sink = (event: ClusterEvent) => Promise<boolean>;

export interface GateOptions {
  /** The name of the handler. */
  readonly name: string;
  /** The senders whose user events and queries it gets. Undefined: all. */
  readonly from: MemberMismatch | undefined;
  /** One of these members handles each event. Undefined: every member with the handler. */
  readonly oneOf: MemberMismatch | undefined;
  /** Remembers the user events and queries that it has finished with, so that it gets each only once. */
  readonly journal: EventJournal | undefined;
}

/** An event that another member should handle. */
interface Held {
  readonly event: ClusterEvent;
  readonly member: string;
  readonly atMs: number;
}

/** A member that has failed is usually noticed within this time. */
const holdMs = 30_000;
const heldLimit = 1_000;

/** Decides by `from`, `single` and `once` which events one handler gets. */
export class EventGate {
  readonly #options: GateOptions;
  readonly #next: Sink;
  readonly #host: GateHost;
  readonly #rareLog: RareLog;
  #held: Held[] = [];
  /** The result of `owners`, until the member list changes. */
  #ranked: { readonly members: unknown; readonly names: readonly string[] } | undefined;

  constructor(options: GateOptions, next: Sink, host: GateHost) {
    this.#options = options;
    this.#next = next;
    this.#host = host;
    this.#rareLog = new RareLog(host.log);
  }

  /** Resolves to whether the handler has finished with the event, as the sink does; false when it does not get the event now. */
  async take(event: ClusterEvent): Promise<boolean> {
    return this.isFromSender(event) && this.#handleIfFirst(event, performance.now());
  }

  /** Whether `from` selects the sender of a user event, query or request. Changes of members have no sender. */
  isFromSender(event: ClusterEvent | IncomingRequest): boolean {
    const { name, from } = this.#options;
    const reason = from === undefined ? undefined : this.#refusal(event, from);
    if (reason === undefined) return true;
    const subject = 'type' in event ? eventText(event) : `request: ${printable(event.name)}`;
    this.#rareLog.write('INFO', `agent: Ignoring ${subject} for '${name}': ${reason}`);
    return false;
  }

  /**
   * With `single`: the live members that `where` selects, ranked as `ownersOf` ranks them for the handler's name. The first one is in
   * charge. All members know the same list, so they agree without a message.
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
   * These members have failed. Until now they counted as alive, so the events that they should have handled since are handled by
   * the next member, perhaps for the second time.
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
    // Members with a Serf older than 0.9.0 do not name themselves.
    if (!from) return 'it does not name its sender (tserf event -to does)';
    const sender = this.#host.members().find((member) => member.name === from);
    if (sender === undefined) return `its sender '${printable(from)}' is not a known member`;
    const mismatch = mismatchOf(sender);
    return mismatch && `its sender '${printable(from)}' is not selected (${printable(mismatch)})`;
  }

  async #handleIfFirst(event: ClusterEvent, atMs: number): Promise<boolean> {
    const first = this.#firstMember(event);
    if (first === undefined || first === this.#host.self().name) return this.#handleOnce(event);
    // The answer to a query would be too late.
    if (event.type !== 'query') this.#held.push({ event, member: first, atMs });
    if (this.#held.length > heldLimit) this.#held.shift();
    return false;
  }

  /** Members that join with this event come last: to them, all others seem to join. */
  #firstMember(event: ClusterEvent): string | undefined {
    const names = this.owners() ?? [];
    const joining = new Set(event.type === 'member-join' ? event.members.map(nameOf) : []);
    return names.find((name) => !joining.has(name)) ?? names[0];
  }

  async #handleOnce(event: ClusterEvent): Promise<boolean> {
    const { name, journal } = this.#options;
    // The same change of a member has another id each time.
    if (journal === undefined || 'members' in event) return this.#next(event);
    const key = eventKeyOf(event);
    if (journal.begin(key)) {
      const isFinished = await this.#next(event);
      journal.end(key, isFinished);
      return isFinished;
    }
    const text = `agent: Skipping ${eventText(event)} for '${name}', which has handled it before`;
    this.#host.log('INFO', text);
    return false;
  }
}

function nameOf({ name }: { readonly name: string }): string {
  return name;
}
