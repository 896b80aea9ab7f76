import { bool, defineAgentCommand, showValue } from '@tserf/command';

export const command = defineAgentCommand({
  usage: 'force-leave [options] name',
  description: [
    'Marks a failed member as left, so that the cluster stops trying to reach it. A member that has failed or shut down is then no longer reported as missing. A live member would rejoin immediately; to remove one, run "tserf leave" on that member instead.',
    'Prints nothing on success, even when there is no such member.',
  ],
  argument: 'node',
  flags: {
    prune: bool(
      'Remove the member from the list immediately, instead of listing it as left.',
      false,
    ),
  },
  examples: [['tserf force-leave -prune web-7', 'Remove a machine that will not come back.']],
  failure: 'Error force leaving',
  async run({ args: [node = ''], flags, io }, client) {
    const { prune } = flags;
    const member = (await client.members()).find(({ name }) => name === node);
    await client.forceLeave(node, { prune });
    let note: string | undefined;
    if (member?.status === 'alive')
      note = `Note: ${showValue(node)} is alive and will rejoin unless it stops. To stop it, run "tserf leave" on that node.`;
    else if (member === undefined && io.stderr.isTTY === true)
      note = `Note: the cluster has no member "${showValue(node)}".`;
    return { json: { node, prune }, note };
  },
});
