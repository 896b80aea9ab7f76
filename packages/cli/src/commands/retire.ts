import { defineAgentCommand, type RpcClient, showValue, signerFlags } from '@tserf/command';
import { docsLink, errorCode } from '@tserf/core/internal';
import { allowDowntimeFlag, resultOf, waitForMember } from '../maintenance/outcome.js';
import { awaitStop, offline } from '../maintenance/retirement.js';
import { submitIntent } from '../maintenance/submit.js';

const reminder = [
  'Power the machine off or wipe it: it still has the gossip key and its secrets.',
  'Before you wipe it, save what you need from the shared directories and volumes of its apps. tserf has not copied them to other nodes.',
  'If the machine leaves your control, run "tserf keys rotate", change those secrets, and remove the node from your recipients. For details, see:',
  docsLink('guides/runbooks.md#a-compromised-server'),
];

export const command = defineAgentCommand({
  usage: 'retire [options] node',
  description: [
    'Removes a node permanently, so that it no longer counts toward any service or triggers alerts. A live node is drained, stops the apps that tserf runs, and leaves the cluster, and its agent refuses to start again. A new machine can reuse the name.',
    'Waits for any running rollout to finish, and refuses to remove the last node serving a service. Requires the role retire.NODE@tserf.',
  ],
  argument: 'node',
  flags: { ...allowDowntimeFlag, ...signerFlags },
  examples: [['tserf retire web-3', 'Remove a server that will not come back.']],
  failure: 'Error retiring the node',
  scope: 'cluster',
  async run(context, client) {
    const [node = ''] = context.args;
    const isOwnAgent = (await client.stats())['agent']?.['name'] === node;
    const allowDowntime = context.flags['allow-downtime'];
    const delivery = await submitIntent(context, client, { verb: 'retire', node, allowDowntime });
    const stop =
      delivery.isDrained === undefined ? offline : await awaitStop(client, node, context.io);
    const isGone = await (isOwnAgent
      ? waitForExit(client, node)
      : waitForMember(client, node, (member) => member === undefined));
    const state = isGone
      ? 'and has been removed from the cluster'
      : 'but is still a member: stop its agent';
    return resultOf(delivery, {
      isComplete: isGone && (stop.state === 'finished' || stop.state === 'offline'),
      lines: [`${showValue(node)} is retired, ${state}.`, ...stop.lines, ...reminder],
      json: { node, removed: isGone, shutdown: stop.state, notes: stop.lines },
    });
  },
});

/** Resolves to whether the connected agent has left the cluster. */
function waitForExit(client: RpcClient, node: string): Promise<boolean> {
  return waitForMember(
    client,
    node,
    (member) => member === undefined || member.status === 'left',
  ).catch((error) => {
    if (errorCode(error) !== 'CLOSED') throw error;
    return true;
  });
}
