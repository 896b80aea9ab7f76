import { defineCommand, printLine } from '@tserf/command';
import { formatJson } from '@tserf/command/experimental';
import { runOperation } from '@tserf/command/operations';
import { OperationError } from '@tserf/core/internal';
import { policyCommands, policyFor } from '../account/policy.js';

export const command = defineCommand({
  usage: 'aws policy [options] [command ...]',
  description:
    'Prints the least-privilege IAM policy for the given "tserf aws" commands, as JSON. Without arguments, the policy covers all commands.',
  flags: {},
  examples: [
    ['tserf aws policy ls ips > policy.json', 'Allow read-only access.'],
    ['tserf aws policy "sg audit"', 'Quote two-word commands.'],
  ],
  async run({ args, io }) {
    return runOperation({ io, flags: { format: 'text' } }, '', async () => {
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
