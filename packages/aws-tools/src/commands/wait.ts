import { choice, duration, integer, toJson } from '@tserf/command';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import { doStep, OperationError } from '@tserf/core/internal';
import { defineAwsCommand } from './common/client.js';
import { checkSelection, clusterFlag, instanceTable, selectionOf } from './common/instances.js';

const goals = ['running', 'reachable', 'ssh', 'stopped', 'terminated'] as const;

export const command = defineAwsCommand({
  usage: 'aws wait [options] [instance ...]',
  description:
    'Waits until all instances have reached a state. Exits with 6 on timeout and reports the last observed states.',
  flags: {
    for: choice(
      'STATE',
      'running, reachable (both EC2 status checks have passed), ssh (an SSH server responds), stopped or terminated.',
      goals,
      'reachable',
    ),
    port: integer('PORT', 'The SSH port.', 22),
    timeout: duration('DURATION', 'How long to wait. Default: 10m.', 600_000),
    ...clusterFlag,
    ...progressFlag,
  },
  examples: [
    ['tserf aws wait -cluster=lab -for=ssh', 'Wait until you can log in to every instance.'],
  ],
  check: checkSelection,
  async run(context, { tools, aws, signal }) {
    const { args, flags, io } = context;
    const goal = flags.for;
    const found = await tools.findInstances(aws, selectionOf(context), signal);
    // An empty result is fine when waiting for termination, because the instances may already be
    // gone.
    if (found.length === 0 && goal !== 'terminated')
      throw new OperationError('NOT_FOUND', `there are no instances in "${flags.cluster}"`);
    const ids = found.map(({ id }) => id);
    const options = { signal, timeoutMs: flags.timeout, sshPort: flags.port };
    const onStep = stepPrinter(io, flags.progress);
    const instances = await doStep({ onStep }, goal, flags.cluster ?? args.join(', '), () =>
      tools.waitForInstances(aws, ids, goal, options),
    );
    return { text: instanceTable(instances), json: toJson(instances) };
  },
});
