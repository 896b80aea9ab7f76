import { agentFlags, choice, defineCommand, duration, text, withAgent } from '@tserf/command';
import { printFailure } from '@tserf/command/experimental';
import { arrange, sortKeys, type TopRow } from './rows.js';
import { Sampler } from './sampler.js';
import { pluginHint, tableText } from './screen-text.js';
import { runTop } from './session.js';

export const command = defineCommand({
  usage: 'top [options]',
  description: [
    'Shows a live view of the cluster: the status, load, memory, disk, uptime and round-trip time of each member. Use the keyboard to sort and filter the list.',
    'Members report these metrics if their agents run the "@tserf/handlers/uptime" handler. When the output is piped, or with -format=json, the list is printed once.',
  ],
  flags: {
    sort: choice('COLUMN', `Column to sort by: ${sortKeys.join(', ')}.`, sortKeys, 'load'),
    filter: text('TEXT', 'Show only members with this text in their name, status or tags.', ''),
    interval: duration('DURATION', 'Refresh interval (minimum 500ms).', 2_000),
    ...agentFlags,
  },
  examples: [
    ['tserf top -filter role=web', 'Watch the web servers.'],
    ['tserf top -sort=disk | head -4', 'Print the three members with the fullest disks.'],
  ],
  async run(context) {
    const { flags, io } = context;
    const { interval: intervalMs, filter, sort } = flags;
    if (intervalMs < 500) return printFailure(context, 'Error', '-interval must be at least 500ms');

    return withAgent(
      context,
      'Error retrieving the cluster status',
      async (client) => {
        if (io.stdout.isTTY === true && io.onKey !== undefined && flags.format === 'text') {
          await runTop({ intervalMs, sort, filter }, client, io);
          return 0;
        }
        const sampler = new Sampler(client, () => undefined);
        await sampler.sampleOnce();
        const rows = arrange(sampler.rows, sort, filter);
        const note = sampler.isPluginMissing ? pluginHint : undefined;
        return { text: tableText(rows, sort), json: { members: rows.map(jsonOf) }, note };
      },
      { scope: 'cluster' },
    );
  },
});

function jsonOf({ member, machine, rttMs }: TopRow) {
  const { name, status, tags } = member;
  return { name, status, tags, rtt_ms: rttMs ?? null, machine: machine ? { ...machine } : null };
}
