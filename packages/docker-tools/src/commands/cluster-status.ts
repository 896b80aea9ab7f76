import { bool } from '@tserf/command';
import { watch } from '@tserf/command/terminal';
import type { ClusterStatus } from '../cluster/status.js';
import { clusterStatus } from '../cluster/status.js';
import { statusJson, statusTable } from './common/cluster-text.js';
import { defineEngineCommand } from './common/engine.js';
import { renderStatus } from './common/watch-status.js';

export const command = defineEngineCommand({
  usage: 'docker cluster status [options] name',
  description:
    'Shows each container of a cluster with its health, its host interface, and the number of other agents that see it alive. Exits with 1 unless all agents see all members alive.',
  flags: {
    watch: bool(
      'Keep watching until Ctrl-C. On a terminal, shows a live view with packet rates. Otherwise, prints a new table after each change.',
      false,
    ),
  },
  examples: [['tserf docker cluster status lab -watch', 'See what happens when a node fails.']],
  async run(context, { engine, signal }) {
    const { args, flags } = context;
    const [name = ''] = args;
    const read = (end: AbortSignal) => clusterStatus(engine, name, { signal: end });
    const text = ({ nodes }: ClusterStatus) => statusTable(nodes);
    if (!flags.watch) {
      const status = await read(signal);
      return { text: text(status), json: statusJson(status), exitCode: status.isComplete ? 0 : 1 };
    }
    await watch(context, signal, { read, render: renderStatus, text, json: statusJson });
    return 0;
  },
});
