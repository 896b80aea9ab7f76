import { cpus, loadavg } from 'node:os';
import { defineProtocol, type HandlerRecord } from '@tserf/client';
import { checkReplaceable } from '@tserf/core/internal';
import type { Handlers } from '../handlers/handlers.js';
import {
  handlerSummariesQuery,
  logQuery,
  type NodeReport,
  nodeReportQuery,
  reportLimits,
} from '../handlers/report-protocol.js';
import type { NodePools } from '../health/pools/node-pools.js';
import { poolsQuery } from '../health/pools/protocol.js';
import { serviceLimit, servicesQuery, warningsQuery } from '../health/protocol.js';
import type { LeaseTable } from '../leases/lease-table.js';
import { leaseProtocol, leasesQuery } from '../leases/protocol.js';
import type { Agent } from '../node/agent.js';
import { agentPlugin } from '../node/declared-queries.js';
import { keyringQuery } from '../node/keyring-protocol.js';
import { timelineQuery } from '../node/timeline-protocol.js';
import { builtInTarget } from '../plugins/answer-query.js';
import { clockQuery } from '../status/clock-check.js';
import { inventoryQueries } from '../status/inventory/inventory.js';
import { inventoryProtocol } from '../status/inventory/protocol.js';
import type { NodeStatus } from '../status/node-status.js';
import { statusProtocol } from '../status/protocol.js';
import { dataDirOf } from '../system/data-dir.js';
import { TserfError } from '../system/tserf-error.js';
import { UsageSampler } from '../system/usage-sampler.js';
import { timelineRequest } from '../timeline/protocol.js';
import { readTimeline } from '../timeline/read-timeline.js';
import type { Recording } from '../timeline/recording.js';

export const agentProtocol = defineProtocol({
  plugin: agentPlugin,
  // These are requests, because a large cluster's status exceeds the size limit of a query.
  requests: { ...statusProtocol.requests, timeline: timelineRequest },
  queries: {
    services: servicesQuery,
    warnings: warningsQuery,
    clock: clockQuery,
    timeline: timelineQuery,
    report: nodeReportQuery,
    handlers: handlerSummariesQuery,
    log: logQuery,
    keyring: keyringQuery,
    leases: leasesQuery,
    pools: poolsQuery,
    ...leaseProtocol.queries,
    ...inventoryProtocol.queries,
  },
});

const logNotShared =
  '[WARN] This node does not share its log. Open the dashboard of that node, run "tserf monitor" there, or let all members read it with "disable_log_sharing: false".';

/** Serves the declared requests and queries that are addressed to the agent itself. */
export function agentTarget(
  agent: Agent,
  handlers: Handlers,
  leases: LeaseTable,
  pools: NodePools,
  status: NodeStatus,
  startedAtMs: number,
  recording: () => Recording | undefined,
) {
  const notes = async () => (await recording()?.notes()) ?? [];
  const cores = cpus().length;
  const usage = new UsageSampler(dataDirOf(agent.config));
  return builtInTarget(agentProtocol, {
    requests: {
      status: () => status.read(),
      inventory: () => status.nodes(),
      removeMissing: () => status.removeMissing(),
      timeline({ sinceMs }: { sinceMs: number }) {
        const records = recording();
        if (records !== undefined) return readTimeline(agent, records, sinceMs);
        throw new TserfError(
          'NOT_FOUND',
          "this agent records no timeline (ask one that has 'handlers', 'operators' or 'http_addr')",
        );
      },
    },
    queries: {
      ...leases.queries,
      ...inventoryQueries(() => status.inventory()),
      leases: () => leases.list(),
      pools: ({ service }: { service: string }, { from }: { readonly from: string }) =>
        pools.answer(service, from),
      services: () => handlers.plugins.services().slice(0, serviceLimit),
      warnings: async () => (await status.warnings()).slice(0, serviceLimit),
      clock: () => Date.now(),
      timeline: async ({ sinceMs }: { sinceMs: number }) =>
        (await notes()).filter(({ atMs }) => atMs >= sinceMs),
      async report(): Promise<NodeReport> {
        const { memory, disk } = await usage.sample();
        const records = handlers.states();
        return {
          startedAtMs,
          load: loadavg(),
          cores,
          memory,
          disk,
          plugins: records.flatMap(traitsOf).slice(0, reportLimits.plugins),
          queries: handlers
            .queryNames()
            .filter(({ length }) => length <= reportLimits.characters)
            .slice(0, reportLimits.queries),
          newestTimelineId: (await notes()).at(-1)?.id,
        };
      },
      handlers: () => handlers.states(),
      log: () => (agent.config.disableLogSharing ? [logNotShared] : agent.logs.recentLines()),
      async keyring() {
        const { keyringFile } = agent.config;
        if (!keyringFile) return { file: 'none' };
        return checkReplaceable(keyringFile).then(
          () => ({ file: 'writable' }),
          () => ({ file: 'read-only' }),
        );
      },
    },
  });
}

function traitsOf({ plugin, traits, mismatch }: HandlerRecord): NodeReport['plugins'] {
  if (plugin === undefined || traits.length === 0 || mismatch !== undefined) return [];
  return [{ name: plugin, traits: traits.slice(0, reportLimits.traits) }];
}
