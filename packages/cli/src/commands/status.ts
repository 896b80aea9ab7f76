import { leasesQuery, readStatus } from '@tserf/agent/experimental';
import { askMembers, type ClusterStatus, outputsOf } from '@tserf/agent/plugin';
import type { RpcClient } from '@tserf/command';
import { bool, defineAgentCommand, toJson } from '@tserf/command';
import { onStopSignal, printResult } from '@tserf/command/experimental';
import { choosePaint, watch } from '@tserf/command/terminal';
import { abortable } from '@tserf/core/internal';
import { type RunningRollout, type StatusReport, statusLines } from '../format/status-text.js';

const exitCodes = { ok: 0, notice: 0, warning: 1, critical: 2 } as const;

/** How long an unresponsive node may delay the output. */
const queryTimeoutMs = 1_500;

/** Up to this many nodes are queried directly, which is faster than gossip. */
const directLimit = 50;

export const command = defineAgentCommand({
  usage: 'status [options]',
  description: [
    'Shows the health of the cluster: each service with its version and the number of nodes serving it, the nodes that need attention, and any running rollouts. For details on each node, run "tserf uptime".',
    'Exits with 2 when a service is down on all its nodes. Exits with 1 when a service is degraded, starting, down for maintenance or in an unknown state, a node has failed or shut down, there is a warning, or the agent is unreachable or has not joined. Nodes in maintenance and services without a health check do not affect the exit code by themselves.',
  ],
  flags: {
    watch: bool(
      'Keep running until Ctrl-C. On a terminal, the output is updated in place; otherwise it is printed again after each change.',
      false,
    ),
  },
  examples: [
    ['tserf status -watch', 'Follow a reboot or a deploy.'],
    [
      `tserf status -format=json | jq -r '.services[] | select(.state == "outage") | .name'`,
      'List the services that are down.',
    ],
  ],
  failure: 'Error retrieving status',
  scope: 'cluster',
  async run(context, client) {
    const { flags, io } = context;
    let exitCode = 1;
    const read = async (signal?: AbortSignal) => {
      const report = await abortable(signal, () => readReport(client));
      exitCode = exitCodes[report.status.headline.level];
      return report;
    };
    const text = (report: StatusReport) =>
      statusLines(report, io.stdout.columns, choosePaint(io)).join('\n');
    if (!flags.watch) {
      const report = await read();
      printResult(context, text(report), jsonOf(report));
      return exitCode;
    }
    const stopping = new AbortController();
    onStopSignal(io, () => stopping.abort());
    await watch(context, stopping.signal, {
      read,
      render: ({ sample, clock }, { columns, rows }, paint) => [
        ...statusLines(sample.status, columns, paint).slice(0, rows - 1),
        paint.dim(clock),
      ],
      text,
      json: jsonOf,
      keyOf: (report) =>
        JSON.stringify(report, (key, value) => (key === 'atMs' || key === 'sinceMs' ? 0 : value)),
    });
    return exitCode;
  },
});

async function readReport(client: RpcClient): Promise<StatusReport> {
  const { status, isSerfAgent } = await readStatus(client);
  if (isSerfAgent) return { status, isSerfAgent, rollouts: [], silent: [] };
  return { status, isSerfAgent, ...(await readRollouts(client, status)) };
}

/**
 * Finds the running rollouts by listing leases. Every kind of rollout holds leases on its targets,
 * so there is no need to query each plugin.
 */
async function readRollouts(client: RpcClient, status: ClusterStatus) {
  const live = status.nodes.filter(({ isAlive }) => isAlive).map(({ name }) => name);
  const isBroadcast = live.length > directLimit;
  const ask = (nodes: readonly string[]) =>
    client.ask(
      leasesQuery,
      {},
      { nodes: isBroadcast ? undefined : nodes, timeoutMs: queryTimeoutMs },
    );
  const asked = await askMembers(live, ask, { tries: 1, isBroadcast });
  const { outputs, unknown } = outputsOf(asked);
  const [mismatch] = [...asked.replies.values()].flatMap((reply) =>
    reply.status === 'error' && reply.code === 'INCOMPATIBLE' ? reply.message : [],
  );
  const byId = new Map<string, RunningRollout>();
  for (const { holder, services } of [...outputs.values()].flat()) {
    // A preemptible lease belongs to a single reconciling node, not to a rollout.
    if (holder.isPreemptible) continue;
    const { id, description, coordinator, sinceMs, isPaused = false, cancel } = holder;
    const all = new Set([...(byId.get(id)?.services ?? []), ...services]);
    byId.set(id, {
      description,
      coordinator,
      sinceMs,
      isPaused,
      cancel,
      services: [...all].sort(),
    });
  }
  // A member without services may run Serf, which never replies.
  const servers = new Set(
    status.services.flatMap((service) => service.nodes.map(({ node }) => node)),
  );
  return {
    rollouts: [...byId.values()].sort((a, b) => a.sinceMs - b.sinceMs),
    silent: [...unknown.keys()].filter((name) => servers.has(name)).sort(),
    mismatch,
  };
}

function jsonOf({ status, rollouts, silent }: StatusReport) {
  const { atMs, headline, services, nodes } = status;
  const running = rollouts.map(({ cancel: _, ...rollout }) => rollout);
  return toJson({ atMs, headline, services, nodes, rollouts: running, silent });
}
