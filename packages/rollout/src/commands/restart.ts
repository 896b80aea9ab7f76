import type { AgentContext, FlagValues, Outcome, RpcClient } from '@tserf/command';
import type { RolloutKind } from '../protocol/kind.js';
import type { Plan } from '../protocol/spec.js';
import { planProblem, type restartFlags } from './flags.js';
import { followRollout } from './follow.js';
import { Submitter } from './submit.js';

type PlanFlags = Pick<FlagValues<typeof restartFlags>, 'canary' | 'batch' | 'allow-downtime'>;

interface RestartOptions {
  readonly client: RpcClient;
  readonly kind: RolloutKind;
  readonly resource: string;
  /** See `RolloutCommandDefinition.otherActions`. */
  readonly otherActions?: readonly string[] | undefined;
}

/**
 * Signs a restart, waits for its turn, and shows its progress until it finishes. The command's
 * flags must include `restartFlags`.
 *
 * @returns The command's result, with exit code 0 if every live target that has a version was
 *   restarted. If interrupted by Ctrl-C, returns the exit code 1 instead of a result.
 * @throws {NoReleaseError} If no live target has a version. Nothing is signed or recorded in the
 *   history.
 * @throws {CommandError} If there is no signing key, or if another rollout is ahead and `-no-wait`
 *   is set.
 */
export async function runRestart(
  context: AgentContext<typeof restartFlags>,
  { client, kind, resource, otherActions = [] }: RestartOptions,
): Promise<Outcome> {
  const { flags } = context;
  const submitter = await Submitter.open({ context, client, kind, resource, otherActions });
  const rollout = await submitter.restart(flags.to, {
    plan: restartPlan(flags),
    waits: !flags['no-wait'],
  });
  return followRollout(context, rollout, { client, kind, resource });
}

/**
 * Validates {@link restartFlags}, for use in a command's `check`. Returns an error message if they
 * are invalid.
 */
export function restartProblem(flags: PlanFlags): string | undefined {
  return planProblem(restartPlan(flags));
}

/** Builds a plan from the values of {@link restartFlags}. */
export function restartPlan(flags: PlanFlags): Plan {
  const { canary, batch } = flags;
  return { canary, batch, maxFailures: 0, allowDowntime: flags['allow-downtime'] };
}
