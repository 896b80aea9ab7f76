import { agentFlags, defineCommand, withAgent } from '@tserf/command';

export const command = defineCommand({
  usage: 'leave [options]',
  description:
    'Makes the agent leave the cluster and exit. The other members see it as left, not as failed, and do not report it or its services as missing. Leaving takes one to ten seconds. This command never uses the cluster that "tserf setup" remembers.',
  flags: agentFlags,
  examples: [['tserf leave -rpc-addr=10.0.0.5:7373', 'Stop the agent at this address.']],
  explainExtra: (_, node) =>
    `"tserf leave" stops the agent on this machine. Did you mean "tserf force-leave ${node}"?`,
  run({ flags, io, connect }) {
    // Repeating this command after the local agent has gone must not stop a server's agent.
    const env = { ...io.env, TSERF_CLUSTER_FILE: 'none' };
    return withAgent({ flags, connect, io: { ...io, env } }, 'Error leaving', async (client) => {
      await client.leave();
      return { text: 'Graceful leave complete', json: { left: true } };
    });
  },
});
