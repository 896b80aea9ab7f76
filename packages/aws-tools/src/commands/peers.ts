import { defineCommand, formatFlag, printLine } from '@tserf/command';
import { runOperation } from '@tserf/command/operations';

export const command = defineCommand({
  usage: 'aws peers [options] address ...',
  description:
    'Resolves a -retry-join address as an agent would, and prints the results, one per line.',
  flags: formatFlag,
  examples: [
    [
      "tserf aws peers 'provider=aws tag_key=tserf:cluster tag_value=lab'",
      'Find the running instances in the cluster "lab".',
    ],
  ],
  async run(context) {
    // Rejoin the arguments, because the shell splits an unquoted address at its spaces.
    const address = context.args.join(' ');
    return runOperation(context, 'nothing needs to be cleaned up.', async (signal) => {
      const { findAddresses } = await import('@tserf/agent');
      const found = await findAddresses(address, { signal });
      if (found.length === 0) printLine(context.io.stderr, 'No members found.');
      return { text: found.join('\n') || undefined, json: found };
    });
  },
});
