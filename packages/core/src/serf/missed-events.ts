import type { Member } from '../swim/member.js';
import { choose } from '../swim/random.js';
import { retransmitLimit } from '../swim/scaling.js';
import type { SerfContext } from './context.js';
import { hasMarker } from './marker.js';
import type { UserEvents } from './user-events.js';

/** How long this node tries to fill a gap. After that, it is left to the regular push/pulls. */
const repairMs = 30_000;

/** While events arrive at more than this rate, a repair waits, so as not to add to the load. */
const busyPerSecond = 500;
const busyLimitMs = 10_000;

/** The delay doubles after this many attempts in a row, up to `maxBackoff` times the first. */
const quickAttempts = 3;
const maxBackoff = 8;

/** A push/pull costs more in a larger cluster, so the delay grows beyond this many members. */
const membersPerDelay = 500;

/**
 * Starts a push/pull when a gap in the Lamport times shows that gossip has missed this node
 * (protocol/serf §13.4).
 */
export class MissedEvents {
  readonly #context: SerfContext;
  readonly #events: UserEvents;
  /** The number of delivered events when the timer was set; undefined while there is none. */
  #deliveredBefore: number | undefined;
  /** Gaps that were found until then have been given up. */
  #idleSinceMs = Number.NEGATIVE_INFINITY;
  #checkedMs = 0;
  #attemptedMs = 0;
  #attempts = 0;

  constructor(context: SerfContext, events: UserEvents) {
    this.#context = context;
    this.#events = events;
  }

  /** Call this after every input. */
  watch(): void {
    const { seen } = this.#events;
    if (this.#deliveredBefore !== undefined || seen.lastGapMs <= this.#idleSinceMs) return;
    const { disableBursts, swim } = this.#context.options;
    if (disableBursts || swim.pushPullIntervalMs <= 0) return;
    this.#attempts = 0;
    this.#attemptedMs = this.#context.nowMs;
    this.#schedule(1);
  }

  /** Handles the `missedEvents` timer. */
  due(): void {
    const { nowMs, state } = this.#context;
    const { seen, delivered } = this.#events;
    const gaps = seen.gaps().filter(({ foundMs }) => nowMs - foundMs < repairMs);
    if (gaps.length === 0 || state !== 'alive') {
      this.#deliveredBefore = undefined;
      this.#idleSinceMs = seen.lastGapMs;
      return;
    }
    const arrived = delivered - (this.#deliveredBefore ?? delivered);
    const isBusy = arrived > (busyPerSecond * (nowMs - this.#checkedMs)) / 1_000;
    // Gossip is still retransmitting the messages of a newer gap.
    const isOverdue = gaps.some(({ foundMs }) => foundMs <= this.#checkedMs);
    if (!isOverdue || (isBusy && nowMs - this.#attemptedMs < busyLimitMs)) {
      this.#schedule(1);
      return;
    }
    this.#attempts += 1;
    this.#attemptedMs = nowMs;
    this.#pull();
    this.#schedule(Math.min(maxBackoff, 2 ** Math.max(0, this.#attempts - quickAttempts)));
  }

  #pull(): void {
    const { swim, random, self, emit } = this.#context;
    const isPartner = ({ name, state, meta }: Member) =>
      name !== self && state === 'alive' && hasMarker(meta);
    for (const { name: node, endpoint: to } of choose(1, swim.allMembers(), isPartner, random))
      emit({ type: 'pushPull', to, node, join: false });
  }

  /** The unit of the delay is the time for which gossip retransmits a message. */
  #schedule(units: number): void {
    const { options, swim, nowMs } = this.#context;
    const { retransmitMult, gossipIntervalMs } = options.swim;
    const gossipMs = retransmitLimit(retransmitMult, swim.memberCount) * gossipIntervalMs;
    const unitMs = Math.max(100, gossipMs) * Math.max(1, swim.memberCount / membersPerDelay);
    this.#deliveredBefore = this.#events.delivered;
    this.#checkedMs = nowMs;
    this.#context.schedule({ type: 'missedEvents' }, units * unitMs);
  }
}
