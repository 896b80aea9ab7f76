import { abortable } from '@tserf/agent/experimental';
import { bool, defineAgentCommand, toJson } from '@tserf/command';
import { onStopSignal, printResult } from '@tserf/command/experimental';
import { choosePaint, watch } from '@tserf/command/terminal';
import { type Row, readUptime } from './rows.js';
import { uptimeLines } from './table.js';

export const command = defineAgentCommand({
  usage: 'uptime [options] [node ...]',
  argument: 'node',
  description: [
    'Shows the services that plugins such as uptime and deploy monitor, on all nodes or the given ones: whether each is up and for how long, its last failure, and its uptime over the last day, week and month.',
    'Warnings, such as a full disk or a certificate that expires soon, are listed after the services.',
    'Exits with 1 when a service or a node is down, or a load balancer rejects a service. With no arguments, it also exits with 1 whenever "tserf status" would fail, as for a warning. A node in maintenance does not change the exit code by itself.',
  ],
  flags: {
    watch: bool(
      'Keep running until Ctrl-C. Updates in place on a terminal; otherwise prints a new table after each change.',
      false,
    ),
  },
  examples: [
    ['tserf uptime -watch', 'See what happens when a service fails.'],
    ['tserf uptime > /dev/null || tserf event help', 'Act when something is down.'],
  ],
  failure: 'Error retrieving services',
  scope: 'cluster',
  async run(context, client) {
    const { args, flags, io } = context;
    let exitCode = 0;
    const read = async (signal?: AbortSignal) => {
      const { rows, hasProblem } = await abortable(signal, () => readUptime(client, args));
      exitCode = hasProblem ? 1 : 0;
      return rows;
    };
    const text = (all: readonly Row[]) =>
      uptimeLines(all, io.stdout.columns, choosePaint(io)).join('\n');
    if (!flags.watch) {
      const rows = await read();
      printResult(context, text(rows), toJson(rows));
    } else {
      const stopping = new AbortController();
      onStopSignal(io, () => stopping.abort());
      await watch<readonly Row[]>(context, stopping.signal, {
        read,
        render: ({ sample, clock }, { columns, rows }, paint) => [
          ...uptimeLines(sample.status, columns, paint).slice(0, rows - 1),
          clock,
        ],
        text,
        json: toJson,
        keyOf: (all) =>
          JSON.stringify(
            all.map(({ node, service, warning, state }) => [node, service, warning, state]),
          ),
      });
    }
    return exitCode;
  },
});
