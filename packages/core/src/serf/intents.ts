import type { BroadcastQueue } from '../swim/broadcast-queue.js';
import { encodeSerfMessage } from '../wire/serf-codec.js';
import type { JoinIntent, LeaveIntent } from '../wire/serf-messages.js';
import type { SerfContext } from './context.js';
import { LamportClock } from './lamport-clock.js';
import type { Members } from './members.js';

/**
 * The minimum amount by which this node's join announcement advances the Lamport time, compared
 * with its previous announcement or with an intent from a push/pull. Members that list this node as
 * left increment its status time on every push/pull among themselves. The announcement only takes
 * effect on a member if its time is strictly greater, so it needs a safety margin.
 */
const announcementLeap = 64;

/** Join and leave intents of all members, and their Lamport clock (protocol/serf §8). */
export class Intents {
  readonly clock = new LamportClock();
  readonly #context: SerfContext;
  readonly #members: Members;
  readonly #queue: BroadcastQueue;
  /**
   * Lamport time of the last announcement. Undefined before the first one, which uses the same time
   * as Serf would.
   */
  #announced: number | undefined;

  constructor(context: SerfContext, members: Members, queue: BroadcastQueue) {
    this.#context = context;
    this.#members = members;
    this.#queue = queue;
  }

  /**
   * Applies a join intent and returns whether it is new. Its time is always witnessed first
   * (protocol/serf §6).
   */
  applyJoin(intent: Pick<JoinIntent, 'node' | 'ltime'>): boolean {
    return this.#witness(intent.ltime) && this.#members.applyJoin(intent, this.#context.nowMs);
  }

  /**
   * Applies a leave intent and returns whether it is new. An intent about this node is refuted
   * unless the node is leaving.
   */
  applyLeave(intent: Omit<LeaveIntent, 'type'>): boolean {
    const { self, state, nowMs, emit } = this.#context;
    if (!this.#witness(intent.ltime)) return false;
    if (intent.node !== self || state !== 'alive') return this.#members.applyLeave(intent, nowMs);
    if (intent.ltime > (this.#members.statusLTime(self) ?? 0)) {
      emit({ type: 'report', code: 'refutingLeave' });
      this.announceJoin();
    }
    return false;
  }

  /**
   * Announces this node again because a push/pull carried a later status time for it, either from a
   * leave intent that never arrived here or from before a restart. Serf treats such a time as a
   * join, so other members would keep listing the node as "leaving".
   */
  supersede(ltime: number): void {
    const current = this.#members.statusLTime(this.#context.self) ?? 0;
    if (!this.#witness(ltime) || ltime <= current) return;
    this.#leap(ltime);
    this.announceJoin();
  }

  /** Refutes a push/pull that lists this node as left. */
  refuteLeft(ltime: number): void {
    this.#leap(ltime);
    this.applyLeave({ node: this.#context.self, ltime, prune: false });
  }

  /**
   * Broadcasts a join intent with a later time than any this node has seen (protocol/serf §10.2).
   */
  announceJoin(): void {
    const { self, state } = this.#context;
    if (state !== 'alive') return;
    if (this.#announced !== undefined) this.#leap(this.#announced - 1);
    const intent: JoinIntent = { type: 'join', ltime: this.clock.time, node: self };
    this.#announced = intent.ltime;
    this.applyJoin(intent);
    this.#queue.add(encodeSerfMessage(intent));
  }

  /**
   * Applies this node's own leave and returns the intent for the caller to queue. A repeated intent
   * advances the clock by one extra tick, because members that learned of the first intent through
   * a push/pull stored that intent's time plus one.
   */
  announceOwnLeave(isRepeated: boolean): LeaveIntent {
    const { self } = this.#context;
    if (isRepeated) this.clock.witness((this.#members.statusLTime(self) ?? 0) + 1);
    return this.announceLeave(self, false);
  }

  /** Applies a leave intent for any member and returns it. The caller queues it. */
  announceLeave(node: string, prune: boolean): LeaveIntent {
    const intent: LeaveIntent = { type: 'leave', ltime: this.clock.time, node, prune };
    this.clock.increment();
    this.applyLeave(intent);
    return intent;
  }

  #leap(ltime: number): void {
    if (this.#context.state === 'alive') this.clock.witness(ltime + announcementLeap);
  }

  #witness(ltime: number): boolean {
    if (this.clock.witness(ltime)) return true;
    this.#context.refuse(`the Lamport time ${ltime} is out of range`);
    return false;
  }
}
