import { nameDigest } from '../auth/redaction.js';
import type { Warning } from '../health/protocol.js';
import { serviceNamePattern } from '../node/tags/down-tag.js';
import type { PluginRunner } from '../plugins/plugin-runner.js';
import type { FailedRuns } from './handler-queue.js';

/** The state of a handler that is active on this node. */
export interface HandlerFacts {
  readonly name: string;
  readonly plugin?: Pick<PluginRunner, 'trouble' | 'problem'> | undefined;
  readonly failedRuns?: FailedRuns | undefined;
  readonly isHung?: boolean;
  /** What keeps work from being done, such as a full queue or a run that doesn't end. */
  readonly losses?: readonly (string | undefined)[];
}

interface Trouble {
  readonly message: string;
  /** How long it may last during an ordinary start, reload or deploy. */
  readonly graceMs: number;
}

/** A single failure of a scheduled run is left to the next run. */
const failedRunLimit = 2;

/** Matches the limit of a warning's message. */
const messageLimit = 500;

/** Turns the lasting troubles of handlers into warnings. */
export class HandlerWarnings {
  #troubled = new Map<string, { readonly sinceMs: number; readonly isRaised: boolean }>();

  /** Returns the current warnings. A trouble's age counts from the first call that sees it. */
  update(handlers: readonly HandlerFacts[], nowMs: number): Warning[] {
    const before = this.#troubled;
    this.#troubled = new Map();
    return handlers.flatMap((handler) => {
      const trouble = withLosses(troubleOf(handler), handler);
      if (trouble === undefined) return [];
      const name = warningName(handler.name);
      const { sinceMs = nowMs, isRaised: wasRaised } = before.get(name) ?? {};
      const forMs = Math.round(nowMs - sinceMs);
      const isRaised = wasRaised || forMs >= trouble.graceMs;
      this.#troubled.set(name, { sinceMs, isRaised });
      return isRaised ? { name, message: trouble.message.slice(0, messageLimit), forMs } : [];
    });
  }
}

function troubleOf({ plugin, failedRuns, isHung }: HandlerFacts): Trouble | undefined {
  const { trouble, problem } = plugin ?? {};
  if (problem !== undefined) {
    if (trouble === 'setup failed') return { message: `its setup failed: ${problem}`, graceMs: 0 };
    return { message: problem, graceMs: trouble === 'thread exited' ? 0 : 15_000 };
  }
  if (trouble === 'starting') return { message: 'its setup has not finished', graceMs: 60_000 };
  if (failedRuns !== undefined && failedRuns.count >= failedRunLimit) {
    const message = `its scheduled runs keep failing: ${failedRuns.reason} (see "tserf handlers")`;
    return { message, graceMs: 0 };
  }
  return isHung ? { message: 'it hangs (see "tserf handlers")', graceMs: 300_000 } : undefined;
}

function withLosses(trouble: Trouble | undefined, { losses = [] }: HandlerFacts) {
  if (losses.every((loss) => loss === undefined)) return trouble;
  return { message: [trouble?.message, ...losses].filter(Boolean).join('; '), graceMs: 0 };
}

/** A script without a `name` goes by its command line, which may contain secrets. */
function warningName(handler: string): string {
  const name = `handler.${handler}`;
  if (serviceNamePattern.test(name)) return name;
  return `handler.${nameDigest(handler)}`;
}
