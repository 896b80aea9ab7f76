import { leaseTtlMs, pause } from '@tserf/agent/experimental';
import {
  CommandError,
  type Outcome,
  printLine,
  type Result,
  type RpcClient,
  showValue,
} from '@tserf/command';
import { failureText, rpcTarget } from '@tserf/command/experimental';
import { readProgress } from '../client/requests.js';
import type { Progress } from '../protocol/progress.js';
import type { RolloutRef } from '../protocol/status.js';
import { rolloutJson } from './json.js';
import {
  cancelText,
  countInState,
  downtimeText,
  fallbackText,
  openRolloutView,
  pauseText,
  resultText,
  unknownNote,
} from './progress-text.js';
import { requestsVia, type Submitter } from './submit.js';

/**
 * Many rollouts are short, so the polling interval starts small and doubles. It also grows with the
 * number of nodes.
 */
const pollMs = { first: 30, longest: 250, perNode: 0.5 };

interface WatchOptions {
  readonly review?: ((progress: Progress, client: RpcClient) => Promise<Progress>) | undefined;
  /** Suppresses progress output. */
  readonly isQuiet?: boolean;
  /** Whether the user asked to cancel, in which case undoing the rollout counts as success. */
  readonly isCanceling?: boolean;
}

/** Shows the progress of a rollout, and resolves to the command's final result. */
export async function followRollout(
  submitter: Submitter,
  rollout: RolloutRef,
  options: WatchOptions = {},
): Promise<Outcome> {
  const progress = await watchRollout(submitter, rollout, options);
  return progress === undefined ? 1 : rolloutResult(progress, options.isCanceling);
}

/**
 * Shows the progress of a rollout until it finishes. The rollout continues if the command exits
 * early. The submitter's client is left open unless the connection fails.
 *
 * @returns The finished rollout, or undefined after Ctrl-C.
 * @throws {CommandError} If the result cannot be determined.
 */
export async function watchRollout(
  submitter: Submitter,
  rollout: RolloutRef,
  { review, isQuiet = false, isCanceling = false }: WatchOptions = {},
): Promise<Progress | undefined> {
  const { context, client, kind, resource } = submitter.options;
  const { flags, io, connect } = context;
  const commandFor = (verb: string) => `tserf ${kind.command} ${verb} ${showValue(resource)}`;
  const show = flags.format === 'text' && !isQuiet ? openRolloutView(io) : undefined;
  const stopping = new AbortController();
  const ignoreSignal = io.onSignal('SIGINT', () => stopping.abort());
  let agent = client;
  let heardMs = Date.now();
  let fallback = 'the change does not take effect';
  let migration: Progress['migration'];
  /**
   * Returns a note about the running migration, to append to errors that leave the rollout's result
   * unknown.
   */
  const migrationNote = () =>
    migration?.state === 'running'
      ? `. The outcome of the migration on ${migration.node} is unknown`
      : '';

  /**
   * Fetches the rollout's progress. Resolves to undefined while the agent or the coordinator is
   * unreachable, since the rollout itself may be restarting either of them.
   */
  async function poll(): Promise<Progress | undefined> {
    let progress: Progress | undefined;
    try {
      progress = await readProgress(requestsVia(agent, kind), rollout);
    } catch (error) {
      if (Date.now() - heardMs > leaseTtlMs)
        throw new CommandError(
          `${failureText(error)}. If the coordinator went down before it finished, ${fallback}: see "${commandFor('status')}" on any agent, or repeat the command there${migrationNote()}`,
        );
      await agent.close();
      agent = await connect(rpcTarget(flags, io.env)).catch(() => agent);
      return undefined;
    }
    if (progress === undefined)
      throw new CommandError(
        `${rollout.coordinator} was restarted, so the result is unknown: see "${commandFor('status')}"${migrationNote()}`,
      );
    heardMs = Date.now();
    migration = progress.migration;
    fallback = fallbackText(progress);
    return progress;
  }

  try {
    let hasHinted = false;
    let hasWarned = isCanceling;
    for (
      let waitMs = pollMs.first;
      !stopping.signal.aborted;
      waitMs = Math.min(pollMs.longest, 2 * waitMs)
    ) {
      const progress = await poll();
      const hint = progress && (isCanceling ? cancelText(progress) : pauseText(progress, kind));
      const downtime: string | undefined = hasWarned ? undefined : progress?.downtime;
      const notice = downtime && downtimeText(downtime);
      hasWarned ||= downtime !== undefined;
      if (progress !== undefined) show?.(progress, hint, notice);
      if (show === undefined && notice !== undefined) printLine(io.stderr, notice);
      if (show === undefined && hint !== undefined && !hasHinted) printLine(io.stderr, hint);
      hasHinted ||= hint !== undefined;
      if (progress?.end !== undefined) return (await review?.(progress, agent)) ?? progress;
      await pause(waitMs + pollMs.perNode * (progress?.nodeCount ?? 0), stopping.signal);
    }
    const choices = `see "${commandFor('status')}", or undo it with "${commandFor('cancel')}"`;
    if (!isQuiet) printLine(io.stderr, `The rollout continues in the background: ${choices}`);
    return undefined;
  } finally {
    ignoreSignal();
    if (agent !== client) await agent.close();
  }
}

/** Returns the text, JSON and exit code for a finished rollout. */
export function rolloutResult(progress: Progress, isCanceling = false): Result {
  const ok = isCanceling ? isUndone(progress) : progress.end?.result === 'succeeded';
  const note = unknownNote(progress);
  return {
    text: resultText(progress),
    json: rolloutJson(progress, ok),
    ...(note !== undefined && { note }),
    exitCode: ok ? 0 : 1,
  };
}

function isUndone(progress: Progress): boolean {
  const result = progress.end?.result;
  const hasEnded = result === 'canceled' || result === 'failed';
  const isKept =
    countInState(progress.nodes, 'undo-failed') > 0 ||
    (progress.action !== 'restart' && countInState(progress.nodes, 'done', 'unhealthy') > 0);
  return hasEnded && !isKept && progress.migration?.state !== 'unknown';
}
