import { defineAwsCommand } from './common/client.js';
import { sshFlags } from './common/flags.js';

export const command = defineAwsCommand({
  usage: 'aws ssh [options] instance [command ...]',
  description: [
    'Opens a shell on an instance, by ID or name, or runs a command there and exits with its exit code. Requires ssh.',
    'The host key is stored in ~/.ssh/tserf_known_hosts under the instance ID, because AWS reuses addresses.',
  ],
  flags: { ...sshFlags },
  startsProgram: true,
  examples: [
    ['tserf aws ssh lab-001', 'Open a shell.'],
    ['tserf aws ssh lab-001 -user=admin df -h /', 'Run a command as another user.'],
  ],
  async run({ args: [word = '', ...command], flags }, { tools, aws, signal }) {
    const [instance] = await tools.findInstances(aws, { instances: [word] }, signal);
    if (instance === undefined) return 1;
    const { user, 'identity-file': identityFile, port } = flags;
    return tools.openSsh(instance, { user, port, identityFile, command });
  },
});
