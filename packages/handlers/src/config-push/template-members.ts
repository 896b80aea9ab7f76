import { after, type HandlerContext, pause, type Timer } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { DrainWatch } from '../shared/pool/drain.js';
import { Losses } from '../shared/pool/losses.js';
import type { Options } from './options.js';

/** When a larger share of the members with the same tag fails at once, they stay. The default of `load-balancer`, too. */
const maxLoss = 0.5;

/** How long an agent that has just started may take to meet another member. */
const joinMs = 10_000;

/** Templates do not wait longer for members that change all the time. */
const longestQuietPeriods = 10;

/** After a start, members appear one after another. The files are still as they were when all were there, so templates wait longer. */
const startQuietPeriods = 5;

type Context = Pick<HandlerContext<Pick<Options, 'quiet_period'>>, 'members' | 'options'>;

/**
 * The members that templates contain: the live ones. If most of those with the same tag fail at once, they stay, because this node has
 * probably lost its network, and a load balancer without servers would be worse than one with dead servers.
 */
export class TemplateMembers {
  readonly #context: Context;
  /** Renders the templates again. */
  readonly #refresh: () => void;
  readonly #sinceMs = performance.now();
  /** By tag, such as `role=web`, and one for all members. */
  #losses = new Map<string, Losses<SerfMember>>();
  #last: readonly SerfMember[] = [];
  #timer: Timer | undefined;
  /** When this node met another member. */
  #metMs: number | undefined;
  #firstChangeMs: number | undefined;
  readonly #drains = new DrainWatch();
  #hasDrainChanged = false;

  /** `refresh` is called when members have changed, and no other change has followed for the `quiet_period`. A drain doesn't wait. */
  constructor(context: Context, refresh: () => void) {
    this.#context = context;
    this.#refresh = refresh;
    this.changed();
  }

  changed(): void {
    if (this.#isAlone) return;
    const { quiet_period: quietMs } = this.#context.options;
    const nowMs = performance.now();
    this.#metMs ??= nowMs;
    this.#firstChangeMs ??= nowMs;
    if (this.#drains.hasChanged(this.#context.members())) this.#hasDrainChanged = true;
    const latestMs = this.#hasDrainChanged
      ? nowMs
      : this.#firstChangeMs + longestQuietPeriods * quietMs;
    const earliestMs = this.#metMs + startQuietPeriods * quietMs;
    const dueMs = Math.max(earliestMs, Math.min(latestMs, nowMs + quietMs));
    this.#timer?.cancel();
    this.#timer = after(dueMs - nowMs, () => {
      this.#firstChangeMs = undefined;
      this.#hasDrainChanged = false;
      this.#refresh();
    });
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Resolves when this node has met another member, or is probably alone. */
  async ready(signal: AbortSignal): Promise<void> {
    while (this.#isAlone && performance.now() - this.#sinceMs < joinMs && !signal.aborted)
      await pause(100, signal);
  }

  /** Those that stay are as they were before they failed. */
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
      // One member is not "most of them".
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
