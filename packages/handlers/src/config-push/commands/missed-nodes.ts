import { memberSelector, readInventory } from '@tserf/agent/experimental';
import type { RpcClient } from '@tserf/command';
import { askAllOperators } from '@tserf/command/signing';
import type { Progress } from '@tserf/rollout/protocol';
import { isInEffect } from '@tserf/rollout/protocol';
import { parseCommand } from '@tserf/signing';
import { adminAction } from '../protocol.js';

/**
 * Extends the result of a trust file push with the nodes that still have the old file. The rollout
 * does not see nodes that lack the plugin or use a different path, and a key that was just removed
 * would still be accepted on those nodes.
 */
export async function withMissedNodes(progress: Progress, client: RpcClient): Promise<Progress> {
  const { spec, end, resource } = progress;
  const signed = parseCommand(spec.envelope.spec.command);
  if (signed?.action !== adminAction || end === undefined || !isInEffect(end.result))
    return progress;
  const isSelected = await memberSelector(signed.to);
  const members = (await client.members()).filter(isSelected);
  const nodes = new Map(progress.nodes.map((node) => [node.name, node]));
  const isDone = (name: string) => ['done', 'unchanged'].includes(nodes.get(name)?.state ?? '');
  const reports = await askAllOperators(client, readInventory);
  const pushed = reports.find(({ node, report }) => isDone(node) && report?.texts)?.report;
  const file = pushed?.files.revokedKeys?.endsWith(resource) ? 'revokedKeys' : 'operators';
  for (const { node: name, report, problem } of reports) {
    const member = members.find((each) => each.name === name);
    const hasIt =
      pushed && report?.texts && rulesOf(report.texts[file]) === rulesOf(pushed.texts?.[file]);
    if (!member || nodes.has(name) || hasIt || !(report ?? problem)) continue;
    if (member.status === 'alive') {
      const reason = problem ?? whyMissed(resource, Object.values(report?.files ?? {}));
      nodes.set(name, { name, state: 'rejected', reason });
    } else if (!progress.unknown.names.includes(name))
      nodes.set(name, { name, state: 'skipped', reason: downReason });
  }
  const extended = { ...progress, nodes: [...nodes.values()], nodeCount: nodes.size };
  const missed = extended.nodes.find(({ state }) => state === 'rejected');
  if (missed === undefined || end.result === 'incomplete') return extended;
  const reason = `${missed.name}: ${missed.reason}`;
  return { ...extended, end: { ...end, result: 'incomplete', code: 'nodes-left-out', reason } };
}

const downReason = 'it is down (check it with "tserf operators" once it is back)';

/** Strips comments, because every push adds a comment with its timestamp. */
const rulesOf = (text = '') => text.replace(/^#.*\n?/gm, '').trim();

function whyMissed(path: string, own: readonly string[]): string {
  return own.includes(path)
    ? 'its config-push plugin did not respond'
    : `it uses ${own.join(' and ')} instead (connect to that node's agent and push to that path)`;
}
