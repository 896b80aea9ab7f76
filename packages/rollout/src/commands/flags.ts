import {
  bool,
  duration,
  type FlagTable,
  type FlagValues,
  integer,
  signerFlags,
  text,
  toFlag,
} from '@tserf/command';
import { type Plan, planSchema } from '../protocol/plan.js';

/** Flags shared by all commands that change nodes. */
export const paceFlags = {
  batch: text(
    'N',
    'How many nodes to update at a time, as a number or a percentage. A node that goes down after its update is rolled back at once, in addition to these.',
    '25%',
  ),
  'allow-downtime': bool(
    'Allow updating a node even if it is the last one running the service.',
    false,
  ),
  'no-queue': bool(
    'Fail if another rollout of the same service is running, instead of waiting.',
    false,
  ),
} satisfies FlagTable;

const canaryFlag = {
  canary: integer(
    'N',
    'How many nodes to update first. If any of them fails, no other node is changed.',
    1,
  ),
} satisfies FlagTable;

/** Flags shared by all commands that restart a resource. */
export const restartFlags = {
  ...toFlag,
  ...canaryFlag,
  ...paceFlags,
  ...signerFlags,
} satisfies FlagTable;

/** The default for `-pause-timeout`. */
const defaultPauseMs = 30 * 60_000;

/** Flags shared by all commands that roll out a version. */
export const updateFlags = {
  ...toFlag,
  'dry-run': bool('Show the targets, batches and changes without applying anything.', false),
  ...canaryFlag,
  'pause-after-canary': bool(
    'Pause the rollout after the canaries, until it is promoted or canceled.',
    false,
  ),
  'pause-timeout': duration(
    'DURATION',
    'Cancel a paused rollout that was not promoted within this time. Default: 30m.',
  ),
  ...paceFlags,
  'max-failures': integer(
    'N',
    'Roll back all changed nodes if more than this many nodes fail or reject the change. Any such node makes the exit code 1.',
    0,
  ),
  ...signerFlags,
} satisfies FlagTable;

/** The flag of the kinds whose resources have a `migrate` step. */
export const migrateFlag = {
  'migrate-on': text(
    'NODE',
    'Run the migration on this target, even if the version has already been migrated.',
  ),
} satisfies FlagTable;

/** The flag of the kinds whose resources can be stopped. */
export const startFlag = {
  start: bool(
    'If it is stopped, start it on all nodes. Without this flag, a stop makes the command fail.',
    false,
  ),
} satisfies FlagTable;

/** Whether `-start` is set. Not every kind has that flag. */
export function hasStart(flags: object): boolean {
  return 'start' in flags && flags.start === true;
}

export function startProblem(flags: FlagValues<typeof toFlag>): string | undefined {
  if (!hasStart(flags) || Object.keys(flags.to).length === 0) return undefined;
  return "-start can't be combined with -to, because a stop applies to all nodes";
}

type PlanFlags = Pick<FlagValues<typeof updateFlags>, 'canary' | 'batch'> &
  Partial<FlagValues<typeof updateFlags>>;

/** Builds the plan of an update or a restart from its flags. */
export function planOf(flags: PlanFlags): Plan {
  return {
    canary: flags.canary,
    batch: flags.batch,
    maxFailures: flags['max-failures'] ?? 0,
    allowDowntime: flags['allow-downtime'],
    pauseMs: flags['pause-after-canary']
      ? Math.ceil(flags['pause-timeout'] ?? defaultPauseMs)
      : undefined,
  };
}

/**
 * Validates a plan and returns an error message that names the offending flag. Without this check,
 * the agent would only report that the spec is malformed.
 */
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
