import {
  alignColumns,
  countNodes,
  defineAgentCommand,
  isoTime,
  showDuration,
  showValue,
} from '@tserf/command';
import { unsetVersion } from '../../secrets/names.js';
import { askOverview, type SecretState } from './overview.js';

export const listCommand = defineAgentCommand({
  usage: 'secret list [options] app',
  description:
    'Lists the secrets of an app by name, showing who set each one, when, and which nodes are missing it. Values are never shown. Exits with 1 if any node is missing a secret.',
  examples: [['tserf secret list notes', 'Show the secrets of an app.']],
  failure: 'Error listing the secrets',
  async run({ args: [app = ''] }, client) {
    const { nodes, secrets: all } = await askOverview(client, app);
    const secrets = all.filter(({ version }) => version !== unsetVersion);
    return {
      text: tableOf(secrets, nodes.length) || showValue(`${app} has no secrets`),
      json: secrets.map(({ name, by, atMs, missingOn, warning }) => ({
        name,
        by,
        set_at: isoTime(atMs) ?? null,
        missing_on: missingOn.map(({ node, reason }) => ({ node, reason })),
        warning: warning ?? null,
      })),
      exitCode: secrets.every(({ missingOn }) => missingOn.length === 0) ? 0 : 1,
    };
  },
});

function tableOf(secrets: readonly SecretState[], nodeCount: number): string {
  if (secrets.length === 0) return '';
  const rows = secrets.map(({ name, by, atMs, missingOn }) => {
    const part = missingOn.length === 0 ? '' : `${nodeCount - missingOn.length} of `;
    const age = `${showDuration(Date.now() - atMs)} ago`;
    return [name, by, age, `on ${part}${countNodes(nodeCount)}`].map(showValue);
  });
  const lines = alignColumns(rows).split('\n');
  return secrets
    .flatMap(({ missingOn, warning }, index) => {
      const notes = missingOn.map(({ node, reason }) => `not on ${node}: ${reason}`);
      if (warning !== undefined) notes.push(warning);
      return [lines[index], ...notes.map((note) => `  ${showValue(note)}`)];
    })
    .join('\n');
}
