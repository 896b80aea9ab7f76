import { defineAgentCommand, showValue } from '@tserf/command';
import { sortedEntries } from '@tserf/command/experimental';
import { trimSpace } from '../format/serf-columns.js';

type Sections = Readonly<Record<string, Readonly<Record<string, string>>>>;

export const command = defineAgentCommand({
  usage: 'info [options]',
  description: "Shows the agent's name, tags, counters, queues and runtime.",
  examples: [['tserf info -format=json | jq -r .serf.health_score', 'Read one value in a script.']],
  failure: 'Error querying agent',
  async run(_, client) {
    const stats = await client.stats();
    const sections = Object.entries(stats).map(
      ([section, values]) => [section, new Map(Object.entries(values))] as const,
    );
    return { text: formatText(stats), json: new Map(sections) };
  },
});

/**
 * Formats each section's name followed by its values. Like Serf, trims trailing whitespace from the
 * last tag.
 */
function formatText(stats: Sections): string {
  const lines: string[] = [];
  for (const [section, values] of sortedEntries(stats)) {
    lines.push(`${showValue(section)}:`);
    for (const [key, value] of sortedEntries(values))
      lines.push(`\t${showValue(key)} = ${showValue(value)}`);
  }
  return trimSpace(lines.join('\n'));
}
