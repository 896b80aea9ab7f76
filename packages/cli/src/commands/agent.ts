import { defineCommand } from '@tserf/command';
import { agentFlags, agentFlagTable } from './agent-flags.js';

export const command = defineCommand({
  usage: 'agent [options]',
  description: [
    'Runs an agent until "tserf leave" or Ctrl-C. The agent is a member of the cluster, and the other commands talk to it over RPC.',
    'Serf configuration files are supported. Flags override files.',
  ],
  flags: agentFlagTable,
  explainExtra({ given }, word) {
    const remedy = 'put values with spaces in quotes, and write -replay=false, not -replay false';
    // Don't echo the argument: it may be part of a secret.
    if (given.some(({ name }) => name === 'rpc-auth' || name === 'encrypt'))
      return `unexpected argument (${remedy})`;
    const problem = `unexpected argument "${word}"`;
    if (given.length > 0) return `${problem} (${remedy})`;
    const flag = /\.(json|ya?ml)$/.test(word) ? 'config-file' : 'node';
    return `${problem}. Did you mean "-${flag}=${word}"?`;
  },
  examples: [
    ['tserf agent -node=web-1 -tag role=web', 'Start the first node, on the default ports.'],
    ['tserf agent -node=web-2 -tag role=web -join=10.0.0.5', 'Add a node on another machine.'],
    [
      'tserf agent -node=b -bind=127.0.0.1:7947 -rpc-addr=127.0.0.1:7374 -join=127.0.0.1:7946',
      'Add a node on the same machine, with different ports.',
    ],
  ],
  async run(context) {
    // Avoid importing '@tserf/agent', which takes ten times as long to load, because RPC clients
    // may already be waiting.
    const { runAgent } = await import('@tserf/agent/run');
    const { stdout, stderr } = context.io;
    context.io.outliveOutput();
    return runAgent({
      flags: agentFlags(context),
      stdout,
      stderr,
      httpApp: async (host) => (await import('@tserf/dashboard')).startDashboard(host),
    });
  },
});
