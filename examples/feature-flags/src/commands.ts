import {
  askTargets,
  commandTable,
  defineAgentCommand,
  signerFlags,
  summarizeTargets,
  toFlag,
  toJson,
} from '@tserf/command';
import { defineRolloutCommand } from '@tserf/rollout/commands';
import { kind, protocol } from './protocol.ts';

const kill = defineAgentCommand({
  usage: 'flag kill [options] flag',
  description:
    'Turns a feature off on all nodes immediately, without batches or health checks. The next rollout of the flag turns it on again.',
  flags: { ...toFlag, ...signerFlags },
  examples: [['tserf flag kill new-checkout', 'Turn the new checkout off.']],
  failure: 'Error killing the flag',
  scope: 'cluster',
  async run(context, client) {
    const [flag = ''] = context.args;
    const results = await askTargets(context, client, protocol.queries.kill, { flag });
    return summarizeTargets(
      results,
      ({ previousPercent }) => `off (was ${previousPercent}%)`,
      toJson,
    );
  },
});

export const command = defineRolloutCommand(kind, {
  arguments: 'flag percent',
  description: 'Turns a feature on for a percentage of users, a few nodes at a time.',
  examples: [['tserf flag new-checkout 25', 'Give a quarter of the users the new checkout.']],
  exampleResource: 'new-checkout',
  commands: commandTable({ kill: ['Turns a feature off immediately', async () => kill] }),
  check: ({ args: [, percent = ''] }) =>
    /^(100|[1-9]?\d)$/.test(percent) ? undefined : 'percent must be a whole number from 0 to 100',
  update: ({ args: [, percent] }) => ({
    version: `${percent}%`,
    content: { percent: Number(percent) },
  }),
});
