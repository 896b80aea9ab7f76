import { addNodeMetrics, MetricsPage, nodeFamilies } from '@tserf/core/internal';
import { collectDefaultMetrics, Registry } from 'prom-client';
import { redactScriptName } from '../auth/redaction.js';
import { healthGauges } from '../health/gauges.js';
import { serviceStates } from '../health/vocabulary.js';
import type { Agent } from '../node/agent.js';
import { nodeStates } from '../status/node-states.js';
import { type ClusterStatus, statusProtocol } from '../status/protocol.js';
import { agentFamilies } from './prometheus-families.js';

const families = { ...nodeFamilies, ...agentFamilies };

type Page = MetricsPage<keyof typeof families>;

const gaugeHelp = new Map(Object.entries(healthGauges).map(([name, { help }]) => [name, help]));

/** Node.js runtime metrics, such as event loop delay. Collection starts with the first request. */
let runtime: Registry | undefined;

/** Renders all of an agent's metrics in the Prometheus text format. */
export async function metricsText(
  agent: Agent,
  { isRedacted }: { readonly isRedacted: boolean },
): Promise<string> {
  if (runtime === undefined) {
    runtime = new Registry();
    collectDefaultMetrics({ register: runtime, eventLoopMonitoringPrecision: 100 });
    // Remove these gauges, because their `_total` suffix is reserved for counters.
    for (const what of ['handles', 'requests', 'resources'])
      runtime.removeSingleMetric(`nodejs_active_${what}_total`);
  }
  const page = new MetricsPage(families);
  const metrics = await agent.telemetry.read();
  addNodeMetrics(page, agent.members(), metrics);
  addStatus(page, await agent.call(statusProtocol.requests.status, {}));
  const handlers = agent.handlers();
  // The metrics of a script outlast its entry, so every name but a plugin's may be a command line.
  const plugins = new Set(handlers.flatMap(({ kind, name }) => (kind === 'plugin' ? name : [])));
  const labelOf = (name: string) =>
    isRedacted && !plugins.has(name) ? redactScriptName(name) : name;
  for (const metric of metrics) {
    const { name, label, type } = metric;
    if (name !== 'agent.invoke' || label === undefined || type === 'gauge') continue;
    const labels = { handler: labelOf(label) };
    page.add('handler_runs_total', metric.count, labels);
    page.add('handler_run_seconds_total', metric.sum / 1_000, labels);
  }
  for (const handler of handlers) {
    const labels = { handler: labelOf(handler.name) };
    const { succeeded, failed, timedOut, retried, dropped } = handler;
    for (const [result, count] of Object.entries({ succeeded, failed, timed_out: timedOut }))
      page.add('handler_results_total', count, { ...labels, result });
    page.add('handler_retries_total', retried, labels);
    page.add('handler_dropped_total', dropped, labels);
    page.add('handler_waiting', handler.waiting, labels);
    page.add('handler_problem', handler.problem === undefined ? 0 : 1, labels);
    for (const [what, count] of Object.entries(handler.counters))
      page.add('handler_counts_total', count, { ...labels, what });
  }
  for (const { name, value, labels } of agent.gauges()) {
    // A plugin's gauge must not clash with a family, or with the series of a histogram.
    if (Object.hasOwn(families, name.replace(/(?<=_seconds)_(bucket|sum|count)$/, ''))) continue;
    page.gauge(name, gaugeHelp.get(name) ?? 'Reported by a plugin.', value, labels);
  }
  return page.text() + (await runtime.metrics());
}

function addStatus(page: Page, { services, nodes }: ClusterStatus): void {
  for (const { name: service, state: current, serving, total, warnings } of services) {
    for (const state of serviceStates)
      page.add('cluster_service_state', Number(state === current), { service, state });
    page.add('cluster_service_serving', serving, { service });
    page.add('cluster_service_nodes', total, { service });
    for (const { name } of warnings) page.add('cluster_service_warning', 1, { service, name });
  }
  for (const { name: node, warnings } of nodes)
    for (const { name } of warnings) page.add('cluster_node_warning', 1, { node, name });
  for (const state of nodeStates)
    page.add('cluster_nodes', nodes.filter((node) => node.state === state).length, { state });
  page.add('cluster_nodes_overdue', nodes.filter(({ isOverdue }) => isOverdue).length);
}
