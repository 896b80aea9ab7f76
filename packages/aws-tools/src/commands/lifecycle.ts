import type { Command } from '@tserf/command';
import { isConfirmed, showValue, yesFlag } from '@tserf/command';
import type { CommandText } from '@tserf/command/experimental';
import type { InstanceChange } from '../instances/change.js';
import { defineAwsCommand } from './common/client.js';
import { dryRunFlag } from './common/flags.js';
import { checkSelection, clusterFlag, selectionOf } from './common/instances.js';

const done = { start: 'Started', stop: 'Stopped', terminate: 'Terminated' } as const;

/** Instances in these states need no change. */
const settled: Readonly<Record<InstanceChange, readonly string[]>> = {
  start: ['pending', 'running'],
  stop: ['stopping', 'stopped', 'shutting-down', 'terminated'],
  terminate: ['shutting-down', 'terminated'],
};

/** Defines a command that starts, stops or terminates the selected instances. */
function defineChange(change: InstanceChange, help: Omit<CommandText, 'usage'>): Command {
  const isFinal = change === 'terminate';
  return defineAwsCommand({
    usage: `aws ${change} [options] [instance ...]`,
    ...help,
    flags: { ...(isFinal && yesFlag), ...clusterFlag, ...dryRunFlag },
    check: checkSelection,
    async run(context, { tools, aws, nameAccount, signal }) {
      const { flags, io } = context;
      if (change !== 'start') await nameAccount();
      const selection = selectionOf(context);
      const found = await tools.findInstances(aws, selection, signal);
      // Skip instances of the cluster that are shutting down. Otherwise, EC2 would reject the whole
      // start request.
      const isShuttingDown = (state: string) => 'cluster' in selection && state === 'shutting-down';
      const affected = found.filter(
        ({ state }) => !settled[change].includes(state) && !isShuttingDown(state),
      );
      if (isFinal) {
        for (const { id, name, tags } of affected)
          tools.requireManaged(`the instance "${name ?? id}"`, tags);
      }
      const ids = affected.map(({ id }) => id);
      const names = affected.map(({ name, id }) => showValue(name ?? id)).join(', ');
      if (affected.length === 0) return { text: 'Nothing to do.', json: { changed: [] } };
      if (flags['dry-run']) {
        await tools.changeInstances(aws, change, affected, { isDryRun: true });
        return { text: `AWS would ${change} ${names}.`, json: { would_change: ids } };
      }
      if (isFinal && !(await isConfirmed(io, `Terminate ${names}?`, flags.yes === true))) return 1;
      await tools.changeInstances(aws, change, affected);
      return { text: `${done[change]} ${names}.`, json: { changed: ids } };
    },
  });
}

export const start = defineChange('start', {
  description:
    'Starts stopped instances, by ID or name. They get new public addresses. Use "tserf aws wait" to wait until they are up.',
  examples: [['tserf aws start -cluster=lab', 'Start all instances in a cluster.']],
});

export const stop = defineChange('stop', {
  description:
    'Stops instances, by ID or name. Their volumes are kept and still cost money. Use "tserf aws start" to restart them.',
  examples: [['tserf aws stop lab-001', 'Stop one instance.']],
});

export const terminate = defineChange('terminate', {
  description:
    'Terminates instances, by ID or name, and deletes their volumes. Refuses to terminate instances that tserf did not launch.',
  examples: [['tserf aws terminate lab-003 -yes', 'Terminate an instance in a script.']],
});
