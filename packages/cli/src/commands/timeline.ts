import { readStatus } from '@tserf/agent/experimental';
import { CommandError, defineAgentCommand, duration, list, showValue } from '@tserf/command';
import { isoTime, showLocalTime } from '@tserf/command/experimental';
import { type Entry, entryText, readTimeline } from '@tserf/dashboard/timeline';

const dayMs = 86_400_000;

/** Equal entries of several nodes' plugins are shown as one if they are this close. */
const sameMs = 10_000;

/** The other details are only in the JSON. */
const shownFacts = ['Reason', 'Lasted'];

export const command = defineAgentCommand({
  usage: 'timeline [options]',
  description: [
    'Shows what has happened in the cluster, oldest first: failures and returns of nodes, failed checks and outages with their reasons, warnings, rollouts, maintenance, runs of "tserf exec", and what plugins have added.',
    'Failures, outages and warnings are those that the agent has seen, so ask one that was running. Exits with 1 if entries may be missing, for example because an agent is down.',
  ],
  flags: {
    since: duration('DURATION', 'Only include entries from this period.', dayMs),
    node: list('NODE', 'Only include entries that concern this node.'),
  },
  examples: [
    ['tserf timeline -since=12h', 'Show what happened overnight.'],
    ['tserf timeline -node=db-1 -format=json', 'List the entries for one node, with all details.'],
  ],
  failure: 'Error retrieving the timeline',
  scope: 'cluster',
  check: ({ flags }) => (flags.since > 0 ? undefined : '-since must be greater than 0'),
  async run({ flags }, client) {
    if ((await readStatus(client)).isSerfAgent)
      throw new CommandError('this is a Serf agent, which records no timeline');
    const { entries, gaps } = await readTimeline(client, Date.now() - flags.since);
    const selected = entries.filter(
      ({ nodes }) => flags.node.length === 0 || nodes.some((node) => flags.node.includes(node)),
    );
    const known = [
      ...(await client.members()).map(({ name }) => name),
      ...selected.flatMap(({ nodes }) => nodes),
    ];
    const unknown = flags.node.find((node) => !known.includes(node));
    if (unknown !== undefined)
      throw new CommandError(`'${unknown}' is no member, and has no entry in this period`);
    const lines = merged(selected.filter(({ type }) => type !== 'tags')).map(lineOf);
    const text = lines.join('\n') || 'Nothing was recorded in this period';
    const result = { text, json: selected.map(jsonOf) };
    if (gaps.length === 0) return result;
    return {
      ...result,
      note: showValue(`Entries may be missing: ${gaps.join('; ')}`),
      exitCode: 1,
    };
  },
});

function merged(entries: readonly Entry[]): Entry[] {
  const all: Entry[] = [];
  const latest = new Map<string, Entry>();
  for (const entry of entries) {
    const { kind, name, title, by, nodes, at } = entry;
    const key = JSON.stringify([name, title, by]);
    const first = kind === 'plugin' ? latest.get(key) : undefined;
    if (first && at - first.at < sameMs && !nodes.some((node) => first.nodes.includes(node))) {
      first.nodes = [...first.nodes, ...nodes].sort();
      continue;
    }
    const copy = { ...entry };
    all.push(copy);
    if (kind === 'plugin') latest.set(key, copy);
  }
  return all;
}

function lineOf(entry: Entry): string {
  const { at, by, facts } = entry;
  const details = shownFacts.flatMap((label) => facts[label] ?? []).join(', ');
  const lead = entry.type === 'outage-ended' ? ' after ' : ': ';
  const story = `${entryText(entry)}${by ? `, by ${by}` : ''}${details && lead + details}`;
  return `${showLocalTime(at)}  ${showValue(story)}`;
}

function jsonOf(entry: Entry) {
  const { at, kind, type, name = null, nodes, by = null, facts } = entry;
  const details = new Map(Object.entries(facts));
  return { at: isoTime(at) ?? null, kind, type, name, nodes, by, text: entryText(entry), details };
}
