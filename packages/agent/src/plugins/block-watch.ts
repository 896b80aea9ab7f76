import type { SerfMember } from '@tserf/core';
import {
  after,
  defaultMaxBlockedMs,
  type Timer,
  type Unfitness,
  unfitTag,
  Watchdog,
} from '@tserf/core/internal';
import type { Snapshot } from './thread-messages.js';

/** Once the main thread runs again, a snapshot with the engine's own tag arrives within this time. */
const catchUpMs = 3_000;

export interface BlockWatchHost {
  /** Resolves when the main thread has responded. */
  ping(): Promise<unknown>;
  changed(): void;
}

/**
 * Lets a plugin's thread give up its keys while the agent's main thread is blocked. The engine then
 * tells the other members that this node is unfit, but the news can't reach the thread. So the thread
 * applies the engine's rule itself.
 */
export class BlockWatch {
  readonly #host: BlockWatchHost;
  #unfitness: Unfitness | undefined;
  #recovery: Timer | undefined;
  #marked: { readonly from: Snapshot['all']; readonly all: Snapshot['all'] } | undefined;

  constructor(host: BlockWatchHost) {
    this.#host = host;
  }

  /** Watches for as long as the thread lives. */
  start(): void {
    const watchdog: Watchdog = new Watchdog(defaultMaxBlockedMs, {
      // A ping fails only when the thread is being closed.
      ping: () =>
        void this.#host.ping().then(
          () => watchdog.pong(),
          () => watchdog.stop(),
        ),
      changed: (state) => {
        this.#recovery?.cancel();
        if (state === 'running') this.#recovery = after(catchUpMs, () => this.#mark(undefined));
        else this.#mark(state);
      },
    });
  }

  /** The members as the others see them. It returns the same array until one changes. */
  membersFor({ all, self }: Pick<Snapshot, 'all' | 'self'>): readonly SerfMember[] {
    const unfitness = this.#unfitness;
    if (unfitness === undefined) return all;
    if (this.#marked?.from !== all) {
      const marked = all.map((member) =>
        member.name === self.name
          ? { ...member, tags: { ...member.tags, [unfitTag]: unfitness } }
          : member,
      );
      this.#marked = { from: all, all: marked };
    }
    return this.#marked.all;
  }

  #mark(unfitness: Unfitness | undefined): void {
    this.#unfitness = unfitness;
    this.#marked = undefined;
    this.#host.changed();
  }
}
