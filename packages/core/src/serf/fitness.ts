import type { SerfContext } from './context.js';
import type { ThreadState } from './input.js';
import type { Unfitness } from './member.js';
import type { OwnTags } from './own-tags.js';

/** How long a block or a lack of file descriptors must have been over before the node is fit again. */
const recoveryMs = 30_000;

/** A node is unfit after two outages within this time, until it has passed without another. */
const flapWindowMs = 300_000;

/** Members may disagree on the incarnation that failed, so reports this close are of one outage. */
const sameOutageMs = 10_000;

/** Decides whether this node is unfit to own keys, and says so in its tags (protocol/serf §26.4). */
export class Fitness {
  readonly #context: SerfContext;
  readonly #tags: OwnTags;
  #thread: ThreadState = 'running';
  #isStarved = false;
  #unfitness: Unfitness | undefined;
  #lastOutageMs = Number.NEGATIVE_INFINITY;
  readonly #untilMs = {
    blocked: Number.NEGATIVE_INFINITY,
    starved: Number.NEGATIVE_INFINITY,
    flapping: Number.NEGATIVE_INFINITY,
  };

  constructor(context: SerfContext, tags: OwnTags) {
    this.#context = context;
    this.#tags = tags;
  }

  threadChanged(thread: ThreadState): void {
    this.#thread = thread;
    if (thread === 'running') this.#stayUnfit('blocked', recoveryMs);
    this.reconcile();
  }

  descriptorsChanged(areExhausted: boolean): void {
    this.#isStarved = areExhausted;
    if (!areExhausted) this.#stayUnfit('starved', recoveryMs);
    this.reconcile();
  }

  /** Called when this node learns that it was declared failed while it was out of contact. */
  outageReported(): void {
    const { nowMs } = this.#context;
    const sinceMs = nowMs - this.#lastOutageMs;
    if (sinceMs < sameOutageMs) return;
    this.#lastOutageMs = nowMs;
    if (sinceMs < flapWindowMs) this.#stayUnfit('flapping', flapWindowMs);
    this.reconcile();
  }

  reconcile(): void {
    const unfitness = this.#current();
    if (unfitness === this.#unfitness || this.#context.state !== 'alive') return;
    const cause = causeOf(unfitness);
    const isNews = cause !== causeOf(this.#unfitness);
    this.#unfitness = unfitness;
    const isAnnounced = this.#tags.setUnfitness(unfitness);
    if (isNews) this.#context.emit({ type: 'report', code: 'fitness', cause, isAnnounced });
  }

  #stayUnfit(reason: Exclude<Unfitness, 'hung'>, forMs: number): void {
    this.#untilMs[reason] = this.#context.nowMs + forMs;
    this.#context.schedule({ type: 'fitness' }, forMs);
  }

  #current(): Unfitness | undefined {
    const { nowMs } = this.#context;
    if (this.#thread !== 'running') return this.#thread;
    if (this.#isStarved || nowMs < this.#untilMs.starved) return 'starved';
    if (nowMs < this.#untilMs.flapping) return 'flapping';
    return nowMs < this.#untilMs.blocked ? 'blocked' : undefined;
  }
}

/** A hang is only a long block. */
function causeOf(unfitness: Unfitness | undefined) {
  return unfitness === 'hung' ? 'blocked' : unfitness;
}
