import { type Endpoint, formatEndpoint } from '../../wire/endpoint.js';
import type { SerfContext } from '../context.js';
import type { SerfInput } from '../input.js';
import type { JoinOutcome, JoinState } from '../join-state.js';
import { FirstJoin } from './first-join.js';
import { type Presence, Seeds, searchDelayMs } from './seeds.js';

/** The part of the first attempt that contacts the members in the snapshot. */
const rejoinPart = 'the snapshot';

/** Looks for the seeds, and reports how far the node has come with that (protocol/serf §26.6). */
export class SeedSearch {
  readonly #context: SerfContext;
  readonly #presence: () => Presence;
  readonly #seeds: Seeds;
  readonly #firstJoin = new FirstJoin();
  #state: JoinState = 'joining';
  #stateDueMs: number | undefined;
  /**
   * Whether this node has ever seen another member, including before a restart. If so, reaching a
   * seed heals a partition, and the other side's events should be replayed. Otherwise it is the
   * first join, and the `replaySeeds` option decides.
   */
  #hadMembers = false;

  constructor(context: SerfContext, presence: () => Presence) {
    this.#context = context;
    this.#presence = presence;
    const { seeds, healIntervalMs } = context.options;
    this.#seeds = new Seeds(seeds, context.random, healIntervalMs);
  }

  /** Whether the first attempt to join has ended, and no seed is refusing this node. */
  get isSettled(): boolean {
    return this.#state === 'settled';
  }

  /** Takes over from the application, whose own attempt to join has ended. */
  begin(input: Extract<SerfInput, { type: 'seekSeeds' }>): void {
    const { nowMs, random, options } = this.#context;
    const hasSeeds = this.#seeds.size > 0;
    this.#firstJoin.begin(hasSeeds || input.discovers || this.#hadMembers, nowMs);
    if (input.isRejoining) this.#firstJoin.waitFor(rejoinPart);
    if (hasSeeds && options.healIntervalMs > 0) {
      if (input.hasTriedSeeds) this.#wakeIn(searchDelayMs(1, options.healIntervalMs, random));
      else for (const address of this.lookUpDue()) this.#firstJoin.waitFor(lookupPart(address));
    }
    this.#report();
  }

  /** Called if the snapshot has other members. */
  knewMembers(): void {
    this.#hadMembers = true;
  }

  /** Called when another member joins. */
  met(): void {
    if (this.#firstJoin.hasMet) return;
    this.#hadMembers = true;
    this.#firstJoin.met();
    this.#report();
  }

  /** Called when a member leaves or fails. */
  missed(endpoint: Endpoint): void {
    this.#seeds.missed(endpoint, this.#context.nowMs);
  }

  /** Handles the `seedSearch` timer. */
  wake(): void {
    if (this.#context.options.healIntervalMs > 0) this.lookUpDue();
    this.#report();
  }

  /** Looks up the seeds that are due, and returns them. */
  lookUpDue(): string[] {
    const { state, nowMs, emit } = this.#context;
    const due = state === 'alive' ? this.#seeds.due(this.#presence(), nowMs) : [];
    for (const address of due) emit({ type: 'lookUp', address });
    return due;
  }

  /**
   * Contacts each of a seed's addresses at which no live member is known. `endpoints` is
   * `undefined` if the lookup failed.
   */
  found(address: string, endpoints: readonly Endpoint[] | undefined): void {
    const { nowMs, options, emit } = this.#context;
    const isFirst = this.#firstJoin.ended(lookupPart(address));
    for (const to of this.#seeds.found(address, endpoints, this.#presence(), nowMs)) {
      const where = formatEndpoint(to);
      if (isFirst) this.#firstJoin.waitFor(where);
      emit({ type: 'report', code: 'contactingSeed', seed: address, address: where });
      emit({ type: 'contact', to, replay: this.#hadMembers || options.replaySeeds });
    }
    // Longer waits end with a regular round of healing.
    const waitMs = this.#seeds.nextMs(address) - nowMs;
    if (waitMs <= options.healIntervalMs) this.#wakeIn(waitMs);
    this.#report();
  }

  answered(from: Endpoint, outcome: JoinOutcome): void {
    this.#firstJoin.answered(from, outcome, this.#context.nowMs);
    this.#report();
  }

  rejoinEnded(): void {
    this.#firstJoin.ended(rejoinPart);
    this.#report();
  }

  /** The extra millisecond keeps rounding from waking the search just before it is due. */
  #wakeIn(delayMs: number): void {
    this.#context.schedule({ type: 'seedSearch' }, delayMs + 1);
  }

  #report(): void {
    const { nowMs, emit } = this.#context;
    const { state, untilMs } = this.#firstJoin.stateAt(nowMs);
    if (untilMs !== undefined && untilMs !== this.#stateDueMs) this.#wakeIn(untilMs - nowMs);
    this.#stateDueMs = untilMs;
    if (state === this.#state) return;
    this.#state = state;
    emit({ type: 'joinState', state });
  }
}

function lookupPart(address: string): string {
  return `the lookup of ${address}`;
}
