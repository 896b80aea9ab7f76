import { after, pause, type Timer } from '@tserf/agent/experimental';
import type { HandlerContext } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { RoutingWatch } from '../shared/pool/drain.js';
import { Losses } from '../shared/pool/losses.js';
import type { Options } from './options.js';

/**
 * If more than this fraction of the members with the same tag fail at once, they stay in the member
 * list that templates see. `load-balancer` has the same default.
 */
const maxLoss = 0.5;

/** How long a newly started agent waits to discover another member. */
const joinMs = 10_000;

/** Caps the debounce, so that templates are still rendered under constant churn. */
const maxQuietPeriods = 10;

/**
 * After startup, members appear one at a time while the files still reflect the full cluster, so
 * wait longer before rendering.
 */
const startQuietPeriods = 5;

type Context = Pick<HandlerContext<Pick<Options, 'quiet_period'>>, 'members' | 'options'>;

/**
 * The member list that templates see, which normally holds the live members. If most members with
 * the same tag fail at once, they stay in the list, because this node has probably lost its network
 * connection, and a load balancer with no servers is worse than one with dead servers.
 */
export class TemplateMembers {
  /** True until the first `refresh`. Files that were rendered earlier know the cluster better. */
  isStarting = true;
  readonly #context: Context;
  /** Renders the templates again. */
  readonly #refresh: () => void;
  readonly #sinceMs = performance.now();
  /** Keyed by tag, such as `role=web`, plus one entry for all members. */
  #losses = new Map<string, Losses<SerfMember>>();
  #last: readonly SerfMember[] = [];
  #timer: Timer | undefined;
  /** When this node first saw another member. */
  #firstPeerMs: number | undefined;
  #firstChangeMs: number | undefined;
  readonly #drains = new RoutingWatch();
  #hasDrainChanged = false;

  /**
   * `refresh` is debounced: it is called once membership has been stable for `quiet_period`. A
   * change in a member's drain state skips this delay.
   */
  constructor(context: Context, refresh: () => void) {
    this.#context = context;
    this.#refresh = refresh;
    this.changed();
  }

  changed(): void {
    if (this.#isAlone) return;
    const { quiet_period: quietMs } = this.#context.options;
    const nowMs = performance.now();
    this.#firstPeerMs ??= nowMs;
    this.#firstChangeMs ??= nowMs;
    if (this.#drains.hasChanged(this.#context.members())) this.#hasDrainChanged = true;
    const latestMs = this.#hasDrainChanged
      ? nowMs
      : this.#firstChangeMs + maxQuietPeriods * quietMs;
    const earliestMs = this.#firstPeerMs + startQuietPeriods * quietMs;
    const dueMs = Math.max(earliestMs, Math.min(latestMs, nowMs + quietMs));
    this.#timer?.cancel();
    this.#timer = after(dueMs - nowMs, () => {
      this.#firstChangeMs = undefined;
      this.#hasDrainChanged = false;
      this.isStarting = false;
      this.#refresh();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Resolves once this node has seen another member, or is probably alone. */
  async ready(signal: AbortSignal): Promise<void> {
    while (this.#isAlone && performance.now() - this.#sinceMs < joinMs && !signal.aborted)
      await pause(100, signal);
  }

  /**
   * Returns the members that templates see. Failed members that are still listed appear as they
   * were before they failed.
   */
  current(): readonly SerfMember[] {
    const members = this.#context.members();
    const failed = new Set(
      members.filter(({ status }) => status === 'failed').map(({ name }) => name),
    );
    const all = byTag(members);
    const before = byTag(this.#last);
    const losses = new Map<string, Losses<SerfMember>>();
    const current = new Map<string, SerfMember>();
    for (const [tag, group] of all) {
      // A single member failing is not a mass failure.
      if (group.length < 2) continue;
      const alive = group.filter(({ status }) => status === 'alive').length;
      const lost = this.#losses.get(tag) ?? new Losses(maxLoss);
      losses.set(tag, lost);
      for (const member of lost.update(before.get(tag) ?? [], alive, failed, performance.now()))
        current.set(member.name, member);
    }
    for (const member of members) if (member.status === 'alive') current.set(member.name, member);
    this.#losses = losses;
    this.#last = [...current.values()];
    return this.#last;
  }

  get #isAlone(): boolean {
    return this.#context.members().length < 2;
  }
}

function byTag(members: readonly SerfMember[]): Map<string, SerfMember[]> {
  const groups = new Map<string, SerfMember[]>();
  for (const member of members)
    for (const key of ['', ...Object.entries(member.tags).map((tag) => tag.join('='))]) {
      const group = groups.get(key);
      if (group === undefined) groups.set(key, [member]);
      else group.push(member);
    }
  return groups;
}
