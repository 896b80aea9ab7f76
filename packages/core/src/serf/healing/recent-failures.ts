import type { Random } from '../../swim/random.js';

/** Roughly how many members of a partition send a ping in each round, however many there are. */
const pingersPerRound = 4;

const shortestRoundMs = 1_000;

/** A round lasts this fraction of the time since the latest failure: 5 s after ten minutes. */
const backoffRatio = 1 / 120;

/** By then, a round is as long as the interval at which Serf reconnects anyway. */
const recentMs = 3_600_000;

/** Members that failed this close to each other were probably cut off together. */
const togetherMs = 60_000;

/** For this many rounds after a return, every node pings those that are still missing. */
const followUpRounds = 3;

/**
 * The members that have failed lately, and the pace at which to ping them, so that the end of a
 * partition is noticed within seconds (protocol/serf §26.7). It is bounded by the member list.
 */
export class RecentFailures {
  readonly #failedAtMs = new Map<string, number>();
  #latestMs = 0;
  #followUp = { failedAtMs: 0, rounds: 0 };

  add(name: string, nowMs: number): void {
    this.#failedAtMs.set(name, nowMs);
    this.#latestMs = nowMs;
  }

  forget(name: string): void {
    this.#failedAtMs.delete(name);
  }

  /**
   * Called when a member joins. If it is back from a partition, so are those that failed with it,
   * and a node that misses the gossip about one of them must not wait for its turn.
   */
  returned(name: string): boolean {
    const failedAtMs = this.#failedAtMs.get(name);
    if (failedAtMs === undefined) return false;
    this.forget(name);
    this.#followUp = { failedAtMs, rounds: followUpRounds };
    return true;
  }

  /** The time until the next round, or `undefined` if there is nobody to ping. */
  roundMs(nowMs: number): number | undefined {
    if (this.#failedAtMs.size === 0 || nowMs - this.#latestMs >= recentMs) return undefined;
    if (this.#followUp.rounds > 0) return shortestRoundMs;
    return Math.max(shortestRoundMs, (nowMs - this.#latestMs) * backoffRatio);
  }

  /** Chooses the member that this node pings in this round, if any. */
  choose(presentMembers: number, nowMs: number, random: Random): string | undefined {
    if (this.#followUp.rounds > 0) {
      this.#followUp.rounds -= 1;
      const { failedAtMs } = this.#followUp;
      const together = [...this.#failedAtMs].filter(
        ([, atMs]) => Math.abs(atMs - failedAtMs) <= togetherMs,
      );
      if (together.length > 0) return together[Math.floor(random() * together.length)]?.[0];
    }
    if (random() > pingersPerRound / presentMembers) return undefined;
    for (const [name, atMs] of this.#failedAtMs) if (nowMs - atMs >= recentMs) this.forget(name);
    const names = [...this.#failedAtMs.keys()];
    return names[Math.floor(random() * names.length)];
  }
}
