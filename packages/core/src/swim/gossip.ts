import { LoopClock } from './loop-clock.js';
import type { Member } from './member.js';
import { isPresent } from './member-list.js';
import { choose } from './random.js';
import { retransmitLimit } from './scaling.js';
import type { SwimState } from './state.js';
import { checkForStall } from './suspect-rule.js';
import { collectForReceiver, sendParts, speaksChecksum } from './transmit.js';

/**
 * Sends the queued messages to a few random members at regular intervals (SWIM §4.1,
 * protocol/membership §14).
 */
export class Gossip {
  readonly #state: SwimState;
  readonly #clock: LoopClock;
  /**
   * The names of the most recent receivers, oldest first. The list's length is capped at the
   * retransmit limit.
   */
  #latest: string[] = [];

  constructor(state: SwimState) {
    this.#state = state;
    const { gossipIntervalMs, gossipNodes } = state.options;
    this.#clock = new LoopClock(state, 'gossipTick', gossipNodes > 0 ? gossipIntervalMs : 0);
  }

  start(): void {
    this.#clock.start();
  }

  tick(): void {
    checkForStall(this.#state, this.#clock.dueMs);
    this.#clock.advance();
    this.#round();
  }

  /**
   * Runs one gossip round. Messages are only taken from the queue if there is a receiver, because
   * taking them counts as a transmission.
   */
  #round(): void {
    for (const { name, endpoint } of this.#receivers()) {
      const parts = collectForReceiver(this.#state);
      if (parts.length === 0) return;
      sendParts(this.#state, endpoint, parts, speaksChecksum(this.#state, endpoint));
      this.#remember(name);
    }
  }

  #remember(receiver: string): void {
    const { members, options } = this.#state;
    const others = this.#latest.filter((name) => name !== receiver);
    const limit = retransmitLimit(options.retransmitMult, members.length);
    this.#latest = [...others, receiver].slice(-limit);
  }

  /**
   * Yields live members first, then one dead member so that it can refute if it is actually alive.
   * If both were drawn from one pool (protocol/membership §14), a dead half of the cluster would
   * absorb half of each message's few transmissions. The generator is lazy, so it only looks for a
   * dead member if messages remain.
   */
  *#receivers(): Generator<Member, void, void> {
    const { members, options } = this.#state;
    yield* this.#choose(options.gossipNodes, members.all, (member) => this.#isPresentOther(member));
    if (members.presentCount === members.length) return;
    const isDead = (member: Member) => this.#isRecentlyDead(member);
    yield* this.#choose(1, members.gone.filter(isDead), isDead);
  }

  /**
   * Chooses random members, preferring those that recent rounds skipped and then the least recently
   * used, so that a message doesn't go to the same members twice. With independent draws per round,
   * one message in thirteen missed a member of a nine-node cluster until the next push/pull.
   */
  #choose(count: number, among: readonly Member[], fits: (member: Member) => boolean): Member[] {
    const { members, random } = this.#state;
    const isFresh = (member: Member) => !this.#latest.includes(member.name) && fits(member);
    const fresh = choose(count, among, isFresh, random);
    if (fresh.length === count) return fresh;
    const again = this.#latest.flatMap((name) => members.get(name) ?? []).filter(fits);
    return [...fresh, ...again.slice(0, count - fresh.length)];
  }

  #isPresentOther(member: Member): boolean {
    return member.name !== this.#state.options.name && isPresent(member);
  }

  #isRecentlyDead(member: Member): boolean {
    const { nowMs, options } = this.#state;
    return member.state === 'dead' && nowMs - member.stateChangeMs <= options.gossipToTheDeadMs;
  }
}
