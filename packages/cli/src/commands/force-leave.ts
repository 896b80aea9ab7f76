import { bool, defineAgentCommand, showValue } from '@tserf/command';
import { countNodes } from '@tserf/command/experimental';

export const command = defineAgentCommand({
  usage: 'force-leave [options] [name]',
  description: [
    'Marks a failed member as left, so that the cluster stops trying to reach it. A member that has failed or shut down is then no longer reported as missing. A live member would rejoin immediately; to remove one, run "tserf leave" on that member instead.',
    'With a name, it prints nothing on success, even when there is no such member.',
  ],
  argument: 'node',
  flags: {
    prune: bool(
      'Remove the member from the list immediately, instead of listing it as left.',
      false,
    ),
    missing: bool(
      'Instead of one member, stop expecting every tserf agent that has failed or shut down and is not in maintenance. The member list stays as it is.',
      false,
    ),
  },
  examples: [['tserf force-leave -prune web-7', 'Remove a machine that will not come back.']],
  failure: 'Error force leaving',
  scope: 'cluster',
  check({ args, flags }) {
    if (!flags.missing) return args.length === 0 ? 'missing argument: name' : undefined;
    return args.length > 0 || flags.prune
      ? '-missing cannot be combined with a name or -prune'
      : undefined;
  },
  async run({ args: [node = ''], flags, io }, client) {
    if (flags.missing) {
      const { statusProtocol } = await import('@tserf/agent/experimental');
      const removed = await client.call(statusProtocol.requests.removeMissing, {});
      return { text: `Removed ${countNodes(removed)}`, json: { removed } };
    }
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
