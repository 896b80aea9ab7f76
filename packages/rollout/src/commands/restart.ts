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
  /** As in `RolloutCommandDefinition`. */
  readonly otherActions?: readonly string[] | undefined;
}

/**
 * Signs a restart, waits for its turn, and shows its progress until it ends. The command must have `restartFlags`.
 *
 * @returns What the command prints, with exit code 0 if every live target that has a version was restarted. After Ctrl-C, just 1.
 * @throws {NoReleaseError} If no live target has a version. Nothing was signed, and nothing appears in the history.
 * @throws {CommandError} If there is no signing key, or another rollout is ahead and the command has `-no-wait`.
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

/** What is wrong with the `restartFlags`, for the `check` of a command. */
export function restartProblem(flags: PlanFlags): string | undefined {
  return planProblem(restartPlan(flags));
}

/** The plan that the `restartFlags` ask for. */
export function restartPlan(flags: PlanFlags): Plan {
  const { canary, batch } = flags;
  return { canary, batch, maxFailures: 0, allowDowntime: flags['allow-downtime'] };
}
