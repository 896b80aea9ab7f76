import { defineCommand, formatJson, printLine } from '@tserf/command';
import { runOperation } from '@tserf/command/operations';
import { OperationError } from '@tserf/core/internal';
import { loadAwsTools } from './common/client.js';

export const command = defineCommand({
  usage: 'aws policy [options] [command ...]',
  description:
    'Prints the smallest IAM policy, as JSON, with which these commands of "tserf aws" work. Without a command, the policy for all of them.',
  flags: {},
  examples: [
    ['tserf aws policy ls ips > policy.json', 'Allow only reading.'],
    ['tserf aws policy "sg audit"', 'Write commands of two words in quotes.'],
  ],
  async run({ args, io }) {
    return runOperation({ io, flags: { format: 'text' } }, '', async () => {
      const { policyCommands, policyFor } = await loadAwsTools();
      const unknown = args.find((command) => !policyCommands.includes(command));
      if (unknown !== undefined) {
        const remedy = `choose from ${policyCommands.join(', ')}`;
        throw new OperationError('INVALID', `no command "${unknown}" needs permissions`, {
          remedy,
        });
      }
      printLine(io.stdout, formatJson(policyFor(args.length === 0 ? policyCommands : args)));
      return 0;
    });
  },
});
