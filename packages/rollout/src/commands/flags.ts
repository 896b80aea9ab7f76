import { bool, duration, type FlagTable, integer, signerFlags, text, toFlag } from '@tserf/command';
import { type Plan, planSchema } from '../protocol/spec.js';

/** The flags of every command that changes nodes. */
export const paceFlags = {
  batch: text('N', 'How many nodes change at the same time: a number, or a percentage.', '25%'),
  'allow-downtime': bool('Also change the last node that serves a service.', false),
  'no-wait': bool('Fail instead of waiting for another rollout of the same service.', false),
} satisfies FlagTable;

const canaryFlag = {
  canary: integer('N', 'How many nodes go first. If one of them fails, no other node changes.', 1),
} satisfies FlagTable;

/** The flags of every command that restarts a resource. */
export const restartFlags = {
  ...toFlag,
  ...canaryFlag,
  ...paceFlags,
  ...signerFlags,
} satisfies FlagTable;

/** How long a paused rollout waits by default. */
export const defaultPauseMs = 30 * 60_000;

/** The flags of every command that rolls out a version. */
export const updateFlags = {
  ...toFlag,
  'dry-run': bool(
    'Show the targets, the batches and what would change, and change nothing.',
    false,
  ),
  ...canaryFlag,
  'pause-after-canary': bool(
    'Hold the rollout after the canaries, until promote or cancel.',
    false,
  ),
  'pause-timeout': duration(
    'DURATION',
    'Cancel a paused rollout that was not promoted within this time. Default: 30m.',
  ),
  ...paceFlags,
  'max-failures': integer('N', 'With more failed nodes, all changed nodes roll back.', 0),
  ...signerFlags,
} satisfies FlagTable;

/** What is wrong with the flags behind a plan. The agent would only say that it cannot read the spec. */
export function planProblem(plan: Plan): string | undefined {
  const [issue] = planSchema.safeParse(plan).error?.issues ?? [];
  const flagNames = {
    canary: 'canary',
    batch: 'batch',
    maxFailures: 'max-failures',
    pauseMs: 'pause-timeout',
  };
  return issue && `-${flagNames[issue.path[0] as keyof typeof flagNames]} ${issue.message}`;
}
