import { defineAgentCommand } from '@tserf/command';

export const command = defineAgentCommand({
  usage: 'leave [options]',
  description:
    'Makes the agent leave the cluster and exit. The other members see it as left, not as failed, and do not report it or its services as missing. Leaving takes one to ten seconds.',
  examples: [['tserf leave -rpc-addr=10.0.0.5:7373', 'Stop the agent at this address.']],
  explainExtra: (_, node) =>
    `"tserf leave" stops the agent on this machine. Did you mean "tserf force-leave ${node}"?`,
  failure: 'Error leaving',
  async run(_, client) {
    await client.leave();
    return { text: 'Graceful leave complete', json: { left: true } };
  },
});
