import type { InstanceChange } from '@tserf/aws-tools';
import { type AwsWorld, defineAwsCommand } from '../../aws/client.js';
import { dryRunFlag } from '../../aws/flags.js';
import { checkSelection, clusterFlag, selectionOf } from '../../aws/instances.js';
import type { CommandContext, Outcome } from '../../command-types.js';
import type { FlagTable } from '../../flags.js';
import { isConfirmed, yesFlag } from '../../operations/confirm.js';
import { showValue } from '../../output.js';

/** The flags of `tserf aws start`, `stop` and `terminate`. */
const changeFlags = { ...clusterFlag, ...dryRunFlag } satisfies FlagTable;

const done = { start: 'Started', stop: 'Stopped', terminate: 'Terminated' } as const;

/** Instances in these states need no change. */
const settled: Readonly<Record<InstanceChange, readonly string[]>> = {
  start: ['pending', 'running'],
  stop: ['stopping', 'stopped', 'shutting-down', 'terminated'],
  terminate: ['shutting-down', 'terminated'],
};

/** Changes the selected instances. `isSure` gets their names, and may ask a person. */
async function changeSelected(
  context: CommandContext<typeof changeFlags>,
  { tools, aws, signal }: AwsWorld,
  change: InstanceChange,
  isSure: (names: string) => Promise<boolean> = async () => true,
): Promise<Outcome> {
  const selection = selectionOf(context);
  const found = await tools.findInstances(aws, selection, signal);
  // In a cluster, some may be ending. EC2 would refuse to start them, and the others with them.
  const isOver = (state: string) => 'cluster' in selection && state === 'shutting-down';
  const open = found.filter(({ state }) => !settled[change].includes(state) && !isOver(state));
  if (change === 'terminate') {
    for (const { id, name, tags } of open)
      tools.refuseForeign(`the instance "${name ?? id}"`, tags);
  }
  const ids = open.map(({ id }) => id);
  const names = open.map(({ name, id }) => showValue(name ?? id)).join(', ');
  if (open.length === 0) return { text: 'Nothing to do.', json: { changed: [] } };
  if (context.flags['dry-run']) {
    await tools.changeInstances(aws, change, open, { isDryRun: true });
    return { text: `AWS would ${change} ${names}.`, json: { would_change: ids } };
  }
  if (!(await isSure(names))) return 1;
  await tools.changeInstances(aws, change, open);
  return { text: `${done[change]} ${names}.`, json: { changed: ids } };
}

export const start = defineAwsCommand({
  usage: 'aws start [options] [instance ...]',
  description:
    'Starts stopped instances, by ID or name. They get other public addresses than before. "tserf aws wait" tells when they are up.',
  flags: changeFlags,
  examples: [['tserf aws start -cluster=lab', 'Start all instances of a cluster.']],
  check: checkSelection,
  run: (context, world) => changeSelected(context, world, 'start'),
});

export const stop = defineAwsCommand({
  usage: 'aws stop [options] [instance ...]',
  description:
    'Stops instances, by ID or name. Their disks remain, and still cost money; "tserf aws start" starts them again.',
  flags: changeFlags,
  examples: [['tserf aws stop lab-001', 'Stop one instance.']],
  check: checkSelection,
  run: (context, world) => changeSelected(context, world, 'stop'),
});

export const terminate = defineAwsCommand({
  usage: 'aws terminate [options] [instance ...]',
  description:
    'Ends instances for good, by ID or name, and deletes their disks. Refuses instances that tserf has not launched.',
  flags: { ...yesFlag, ...changeFlags },
  examples: [['tserf aws terminate lab-003 -yes', 'Terminate an instance in a script.']],
  check: checkSelection,
  run: (context, world) =>
    changeSelected(context, world, 'terminate', (names) =>
      isConfirmed(context.io, `Terminate ${names}?`, context.flags.yes),
    ),
});
