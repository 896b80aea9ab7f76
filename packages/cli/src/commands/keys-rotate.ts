import { randomBytes } from 'node:crypto';
import {
  bool,
  CommandError,
  defineAgentCommand,
  printLine,
  printText,
  toJson,
} from '@tserf/command';
import { docsLink } from '@tserf/core/internal';
import { askKeyStorage } from '../keys/key-storage.js';
import { findRisks, type Risk, requirementOf, riskText } from '../keys/risks.js';
import { rotateKey } from '../keys/rotation.js';

export const command = defineAgentCommand({
  usage: 'keys rotate [options]',
  description: [
    'Replaces the gossip key: installs a new key on all members, switches to it, and removes all other keys. Lists the members that would miss the new key or lose it on restart, and stops if a member does not confirm a step. The command is safe to interrupt and to rerun.',
    "The new key is sent encrypted with the old one. If the old key was stolen, block the attacker's network access first.",
  ],
  flags: {
    force: bool('Rotate even if members have failed or have no keyring file.', false),
  },
  examples: [
    ['tserf keys rotate', 'Replace the key. Earlier invitations stop working.'],
    [
      'tserf keys rotate -force',
      'Rotate anyway, locking out the members that are listed as failed.',
    ],
  ],
  failure: 'Error rotating the key',
  scope: 'cluster',
  async run(context, client) {
    const members = await client.members();
    const risks = findRisks(members, await askKeyStorage(client, members));
    refuseRisks(risks, context.flags.force);
    // Warn before the first step, so the warnings appear even if the rotation is interrupted.
    for (const risk of risks) printLine(context.io.stderr, `Warning: ${riskText(risk)}`);

    const nodes = members.filter(({ status }) => status === 'alive').map(({ name }) => name);
    const progress = (line: string) => printText(context, line);
    const key = randomBytes(32).toString('base64');
    const removedKeys = await rotateKey({ client, nodes, progress }, key);
    return {
      text: 'New members need the new key. If "tserf init" has set up this node, run it again for a new invitation.',
      note: `Note: every member has received the new key. If the old one has leaked, block the intruder and rotate again. See ${docsLink('guides/runbooks.md#runbooks')}`,
      json: toJson({ nodes: nodes.sort(), removedKeys, warnings: risks }),
    };
  },
});

function refuseRisks(risks: readonly Risk[], isForced: boolean): void {
  const needsRepair = risks.some((risk) => requirementOf(risk) === 'repair');
  const needsForce = risks.some((risk) => requirementOf(risk) === 'force');
  if (!needsRepair && (isForced || !needsForce)) return;
  const lines = [
    'these members would miss or lose the new key:',
    ...risks.map((risk) => `  ${riskText(risk)}`),
    `Nothing was changed.${needsRepair ? '' : ' To rotate anyway, add -force.'}`,
  ];
  throw new CommandError(lines.join('\n'));
}
