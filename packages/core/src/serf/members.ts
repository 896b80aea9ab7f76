import { CopyOnWriteMap } from '../swim/copy-on-write-map.js';
import type { Member } from '../swim/member.js';
import { memberNameProblem } from '../wire/member-name.js';
import type { JoinIntent, LeaveIntent } from '../wire/serf-messages.js';
import type { MemberEventType, MemberStatus, SerfMember } from './member.js';
import {
  describeMember,
  isSameMember,
  type MemberRecord,
  type MemberRecords,
} from './member-record.js';
import type { SerfOutput } from './output.js';
import { RecentIntents } from './recent-intents.js';

export interface MembersOptions {
  /** This node's name. Its record is never removed. */
  readonly self: string;
  readonly flapTimeoutMs: number;
  readonly reconnectTimeoutMs: number;
  readonly tombstoneTimeoutMs: number;
  readonly recentIntentTimeoutMs: number;
  /**
   * Maximum number of members of any status. At the limit, the oldest left or failed member is
   * evicted.
   */
  readonly memberLimit: number;
  /** Maximum number of unknown nodes whose latest intent is buffered. */
  readonly recentIntentLimit: number;
}

/**
 * The Serf layer's member list. A member's status is derived from the membership layer's notices
 * and from intents (see the table in protocol/serf §7.2). Each change is emitted before the event
 * that it causes.
 */
export class Members {
  readonly #options: MembersOptions;
  readonly #emit: (output: SerfOutput) => void;
  readonly #onNonMemberLeft: (name: string) => void;
  #byName = new CopyOnWriteMap<string, MemberRecord>();
  /** Member names, in order of departure. */
  readonly #failed = new Set<string>();
  readonly #left = new Set<string>();
  readonly #recent: RecentIntents;
  #flaps = 0;

  /** `onNonMemberLeft` is called when a leave intent names a node that is not a member. */
  constructor(
    options: MembersOptions,
    emit: (output: SerfOutput) => void,
    onNonMemberLeft: (name: string) => void,
  ) {
    this.#options = options;
    this.#emit = emit;
    this.#onNonMemberLeft = onNonMemberLeft;
    this.#recent = new RecentIntents(options.recentIntentLimit);
  }

  get size(): number {
    return this.#byName.size;
  }

  get failedCount(): number {
    return this.#failed.size;
  }

  get leftCount(): number {
    return this.#left.size;
  }

  /** Number of times a failed member came back within the flap timeout. */
  get flaps(): number {
    return this.#flaps;
  }

  /** Number of intents for unknown names that were dropped because the buffer was full. */
  get intentsRefused(): number {
    return this.#recent.refused;
  }

  get(name: string): SerfMember | undefined {
    return this.#byName.get(name)?.member;
  }

  get records(): MemberRecords {
    return { byName: this.#byName, failed: this.#failed, left: this.#left };
  }

  /** Adopts another node's records, sharing their memory copy-on-write. */
  adopt({ byName, failed, left }: MemberRecords): void {
    this.#byName = byName.copy();
    for (const name of failed) this.#failed.add(name);
    for (const name of left) this.#left.add(name);
  }

  /**
   * Lamport time of the last intent that was applied to a member; `undefined` for an unknown name.
   */
  statusLTime(name: string): number | undefined {
    return this.#byName.get(name)?.statusLTime;
  }

  statusLTimes(): Map<string, number> {
    const times = new Map<string, number>();
    for (const { member, statusLTime } of this.#byName.values())
      times.set(member.name, statusLTime);
    return times;
  }

  all(): SerfMember[] {
    return Array.from(this.#byName.values(), (record) => record.member);
  }

  failed(): SerfMember[] {
    return this.#membersOf(this.#failed);
  }

  /** Returns `undefined` unless the member's status is failed. */
  failureOf(name: string): { member: SerfMember; incarnation: number } | undefined {
    const record = this.#byName.get(name);
    if (record?.member.status !== 'failed') return undefined;
    return { member: record.member, incarnation: record.departedIncarnation };
  }

  left(): SerfMember[] {
    return this.#membersOf(this.#left);
  }

  /** Whether a member is alive, and came back later than `sinceMs`. */
  hasReturned(name: string, sinceMs: number): boolean {
    const { member, returnedMs } = this.#byName.get(name) ?? {};
    return member?.status === 'alive' && returnedMs !== undefined && returnedMs > sinceMs;
  }

  /** Whether a member other than this node has one of these statuses. */
  hasOther(...statuses: readonly MemberStatus[]): boolean {
    for (const { member } of this.#byName.values()) {
      if (member.name !== this.#options.self && statuses.includes(member.status)) return true;
    }
    return false;
  }

  /** Called when a node joins in the membership layer (protocol/serf §7.3). */
  joined(from: Member, nowMs: number): void {
    const record = this.#byName.get(from.name);
    if (record === undefined) this.#create(from, nowMs);
    else this.#revive(record, from, nowMs);
  }

  /**
   * Called when a member leaves or dies in the membership layer (protocol/serf §7.4). It counts as
   * failed unless it is leaving. A member that announced its leave in the membership layer also
   * counts as left, because its leave intent is merely late (protocol/serf §24, 3).
   *
   * A member that was pruned while alive isn't removed until this point. Serf removes it
   * immediately, and so omits it from the list while it is still alive.
   */
  departed(from: Member, nowMs: number): void {
    const record = this.#byName.get(from.name);
    const status = record?.member.status;
    if (record === undefined || (status !== 'alive' && status !== 'leaving')) return;
    const { tombstoneTimeoutMs } = this.#options;
    const isPruned = nowMs - (record.prunedMs ?? Number.NEGATIVE_INFINITY) < tombstoneTimeoutMs;
    const hasLeft = status === 'leaving' || from.state === 'left' || isPruned;
    const changes = { leaveTimeMs: nowMs, departedIncarnation: from.incarnation };
    const { member } = this.#setStatus(record, hasLeft ? 'left' : 'failed', changes);
    this.#emitEvent(hasLeft ? 'member-leave' : 'member-failed', member);
    if (isPruned) this.#remove(from.name);
  }

  /** Called when a member's metadata changes (protocol/serf §7.5). */
  updated(from: Member): void {
    const record = this.#byName.get(from.name);
    if (record === undefined) return;
    const member = describeMember(from, record.member.status);
    this.#emitEvent('member-update', this.#change(record, { member }).member);
  }

  /**
   * Applies a join intent. Returns whether it is new and should be rebroadcast (protocol/serf
   * §8.2).
   */
  applyJoin(intent: Pick<JoinIntent, 'node' | 'ltime'>, nowMs: number): boolean {
    const record = this.#byName.get(intent.node);
    if (record === undefined) return this.#keepIntent(intent.node, 'join', intent.ltime, nowMs);
    const { ltime: statusLTime } = intent;
    if (statusLTime <= record.statusLTime) return false;
    if (record.member.status === 'leaving') this.#setStatus(record, 'alive', { statusLTime });
    else this.#change(record, { statusLTime });
    return true;
  }

  /**
   * Applies a leave intent. Returns whether it is new and should be rebroadcast (protocol/serf
   * §8.3). The caller is responsible for refuting intents about this node.
   */
  applyLeave(intent: Omit<LeaveIntent, 'type'>, nowMs: number): boolean {
    const record = this.#byName.get(intent.node);
    if (record === undefined) {
      this.#onNonMemberLeft(intent.node);
      return this.#keepIntent(intent.node, 'leave', intent.ltime, nowMs);
    }
    if (intent.ltime <= record.statusLTime) return false;
    const { status } = record.member;
    const isGone = status === 'failed' || status === 'left';
    // The time is updated regardless of status. Otherwise two leave intents for one member would
    // keep replacing each other forever.
    const changes = {
      statusLTime: intent.ltime,
      prunedMs: intent.prune ? nowMs : record.prunedMs,
    };
    if (!isGone) this.#setStatus(record, 'leaving', { ...changes, leavingSinceMs: nowMs });
    else if (status === 'left') this.#change(record, changes);
    else this.#emitEvent('member-leave', this.#setStatus(record, 'left', changes).member);
    if (intent.prune && isGone) this.#remove(intent.node);
    return true;
  }

  /** Other members that have been leaving since before `beforeMs`. */
  overdue(beforeMs: number): string[] {
    const names: string[] = [];
    for (const { member, leavingSinceMs } of this.#byName.values()) {
      if (leavingSinceMs === undefined || member.name === this.#options.self) continue;
      if (leavingSinceMs < beforeMs) names.push(member.name);
    }
    return names;
  }

  /**
   * Removes departed members and buffered intents whose timeouts have expired (protocol/serf
   * §11.2).
   */
  reap(nowMs: number): void {
    this.#reapList(this.#failed, nowMs - this.#options.reconnectTimeoutMs);
    this.#reapList(this.#left, nowMs - this.#options.tombstoneTimeoutMs);
    this.#recent.expire(nowMs, this.#options.recentIntentTimeoutMs);
  }

  #create(from: Member, nowMs: number): void {
    this.#makeRoom();
    const intent = this.#recent.find(from.name);
    const status = intent?.kind === 'leave' ? 'leaving' : 'alive';
    const record: MemberRecord = {
      member: describeMember(from, status),
      statusLTime: intent?.ltime ?? 0,
      leaveTimeMs: undefined,
      returnedMs: undefined,
      departedIncarnation: 0,
      leavingSinceMs: status === 'leaving' ? nowMs : undefined,
      prunedMs: undefined,
    };
    this.#byName.set(from.name, record);
    this.#emit({ type: 'memberChanged', member: record.member });
    this.#emitEvent('member-join', record.member);
  }

  /**
   * Evicts a departed member if the list is full. The membership layer forgets departed members
   * within a minute, but this list keeps them for a day. Without a limit, an attacker could exhaust
   * memory by cycling through names.
   */
  #makeRoom(): void {
    if (this.#byName.size < this.#options.memberLimit) return;
    const [left] = this.#left;
    const [failed] = this.#failed;
    const gone = left ?? failed;
    if (gone !== undefined) this.#remove(gone);
  }

  #revive(record: MemberRecord, from: Member, nowMs: number): void {
    const { leaveTimeMs } = record;
    const isFlap =
      record.member.status === 'failed' &&
      leaveTimeMs !== undefined &&
      nowMs - leaveTimeMs < this.#options.flapTimeoutMs;
    if (isFlap) this.#flaps += 1;
    const changes = { member: describeMember(from, 'alive'), returnedMs: nowMs };
    this.#emitEvent('member-join', this.#setStatus(record, 'alive', changes).member);
  }

  #keepIntent(name: string, kind: 'join' | 'leave', ltime: number, nowMs: number): boolean {
    // No member can have this name, so the intent would only waste buffer space.
    if (memberNameProblem(name) !== undefined) return false;
    return this.#recent.upsert(name, kind, ltime, nowMs);
  }

  #reapList(names: ReadonlySet<string>, goneBeforeMs: number): void {
    for (const name of names) {
      const leaveTimeMs = this.#byName.get(name)?.leaveTimeMs;
      if (leaveTimeMs !== undefined && leaveTimeMs < goneBeforeMs) this.#remove(name);
    }
  }

  #remove(name: string): void {
    const member = this.get(name);
    if (member === undefined || name === this.#options.self) return;
    this.#byName.delete(name);
    this.#failed.delete(name);
    this.#left.delete(name);
    this.#emit({ type: 'memberForgotten', name });
    this.#emitEvent('member-reap', member);
  }

  /**
   * Changes a member's status, and updates the failed and left sets and the timestamps to match.
   */
  #setStatus(
    record: MemberRecord,
    status: MemberStatus,
    changes: Partial<MemberRecord>,
  ): MemberRecord {
    const { name } = record.member;
    this.#failed.delete(name);
    this.#left.delete(name);
    if (status === 'failed') this.#failed.add(name);
    if (status === 'left') this.#left.add(name);
    return this.#change(record, {
      member: { ...record.member, status },
      leaveTimeMs: status === 'alive' ? undefined : record.leaveTimeMs,
      leavingSinceMs: status === 'leaving' ? record.leavingSinceMs : undefined,
      ...changes,
    });
  }

  /**
   * Replaces a record and returns the new one. The member object is reused if nothing visible to
   * the application changed.
   */
  #change(before: MemberRecord, changes: Partial<MemberRecord>): MemberRecord {
    const { member = before.member } = changes;
    const isSame = member === before.member || isSameMember(before.member, member);
    const record = { ...before, ...changes, member: isSame ? before.member : member };
    this.#byName.set(member.name, record);
    if (!isSame) this.#emit({ type: 'memberChanged', member });
    return record;
  }

  #membersOf(names: ReadonlySet<string>): SerfMember[] {
    return Array.from(names, (name) => (this.#byName.get(name) as MemberRecord).member);
  }

  #emitEvent(type: MemberEventType, member: SerfMember): void {
    const { name: node, address: host } = member;
    this.#emit({ type: 'report', code: 'memberEvent', event: type, node, host });
    this.#emit({ type: 'event', event: { type, members: [member] } });
  }
}
