import type { Metric } from '@tserf/core/internal';
import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import { redactScriptName } from '../auth/redaction.js';
import { healthGauges } from '../health/gauges.js';
import { serviceStates } from '../health/vocabulary.js';
import type { Agent } from '../node/agent.js';
import { nodeStates } from '../status/node-states.js';
import { type ClusterStatus, statusProtocol } from '../status/protocol.js';
import { type FamilyName, families } from './prometheus-families.js';

type Labels = Readonly<Record<string, string>>;

/** How a metric of the agent's registry appears in `/metrics`. */
interface Row {
  /** Receives the value of a gauge, the sum of a counter, or the newest value of a sample. */
  readonly name: FamilyName;
  /**
   * For duration samples, the family that receives the total time, while `name` receives the count.
   */
  readonly seconds?: FamilyName;
  readonly labels?: Labels;
  /**
   * The Prometheus name for the metric's label in the registry. If set, unlabeled series are
   * skipped, because they are sums of the labeled ones.
   */
  readonly label?: string;
}

const rows: Readonly<Record<string, Row>> = {
  'memberlist.health.score': { name: 'health_score' },
  'serf.member.join': { name: 'member_changes_total', labels: { change: 'join' } },
  'serf.member.left': { name: 'member_changes_total', labels: { change: 'leave' } },
  'serf.member.failed': { name: 'member_changes_total', labels: { change: 'fail' } },
  'serf.member.update': { name: 'member_changes_total', labels: { change: 'update' } },
  'serf.member.flap': { name: 'member_changes_total', labels: { change: 'flap' } },
  'serf.events': { name: 'events_total', label: 'event' },
  'serf.queries': { name: 'queries_total', label: 'query' },
  'memberlist.queue.broadcasts': { name: 'queue', labels: { queue: 'membership' } },
  'serf.queue.Intent': { name: 'queue', labels: { queue: 'intent' } },
  'serf.queue.Event': { name: 'queue', labels: { queue: 'event' } },
  'serf.queue.Query': { name: 'queue', labels: { queue: 'query' } },
  'memberlist.probeNode': { name: 'probes_total', seconds: 'probe_seconds_total' },
  'tserf.rtt': { name: 'round_trips_total', seconds: 'round_trip_seconds_total' },
  'memberlist.pushPullNode': {
    name: 'state_exchanges_total',
    seconds: 'state_exchange_seconds_total',
  },
  'agent.invoke': {
    name: 'handler_runs_total',
    seconds: 'handler_run_seconds_total',
    label: 'handler',
  },
  'memberlist.udp.sent': { name: 'sent_bytes_total', labels: { protocol: 'udp' } },
  'memberlist.tcp.sent': { name: 'sent_bytes_total', labels: { protocol: 'tcp' } },
  'memberlist.udp.received': { name: 'received_bytes_total' },
};

/** Counters such as `dropped_events` are grouped into families by their first word. */
const losses: Readonly<Record<string, FamilyName>> = {
  dropped: 'dropped_total',
  refused: 'refused_total',
  failed: 'failed_total',
};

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
  const page = new Page();
  // Count members here, because the registry's Serf gauge drops a failed member after 30 seconds.
  for (const state of ['alive', 'leaving', 'left', 'failed']) {
    const { length } = agent.members().filter(({ status }) => status === state);
    page.add('members', length, { state });
  }
  addStatus(page, await agent.call(statusProtocol.requests.status, {}));
  const handlers = agent.handlers();
  // The metrics of a script outlast its entry, so every name but a plugin's may be a command line.
  const plugins = new Set(handlers.flatMap(({ kind, name }) => (kind === 'plugin' ? name : [])));
  const labelOf = (name: string) =>
    isRedacted && !plugins.has(name) ? redactScriptName(name) : name;
  for (const metric of await agent.telemetry.read()) {
    const { name, label } = metric;
    const isOfHandler = rows[name]?.label === 'handler' && label !== undefined;
    addMetric(page, isOfHandler ? { ...metric, label: labelOf(label) } : metric);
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
  const own = new Set(page.registry.getMetricsAsArray().map(({ name }) => name));
  const gauges = agent.gauges().filter(({ name }) => !own.has(`tserf_${name}`));
  const labelNames = [...new Set(gauges.flatMap(({ labels }) => Object.keys(labels)))];
  for (const { name, value, labels } of gauges) {
    const help = gaugeHelp.get(name) ?? 'Reported by a plugin.';
    page.gauge(name, { help, labels: labelNames }).set(labels, value);
  }
  return Registry.merge([page.registry, runtime]).metrics();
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

function addMetric(page: Page, metric: Metric): void {
  const { name, label, type } = metric;
  const [kind = '', ...what] = name.split('_');
  const loss = losses[kind];
  const row = rows[name];
  if (row === undefined) {
    if (loss !== undefined && type === 'counter')
      page.add(loss, metric.sum, {
        what: what.join('_'),
        ...(kind === 'refused' && { reason: label ?? '' }),
      });
    return;
  }
  if ((row.label === undefined) !== (label === undefined)) return;
  const labels = { ...row.labels, ...(row.label !== undefined && { [row.label]: label ?? '' }) };
  if (type === 'gauge') page.add(row.name, metric.value, labels);
  else if (type === 'counter') page.add(row.name, metric.sum, labels);
  else if (row.seconds === undefined) page.add(row.name, metric.newest.at(-1) ?? 0, labels);
  else {
    page.add(row.name, metric.count, labels);
    page.add(row.seconds, metric.sum / 1_000, labels);
  }
}

interface Family {
  readonly help: string;
  readonly labels: readonly string[];
}

/** The metrics of one scrape. */
class Page {
  readonly registry = new Registry();

  /** Adds a series with the current value of a gauge, or the total of a counter since startup. */
  add(name: FamilyName, value: number, labels: Labels = {}): void {
    if (name.endsWith('_total')) this.#counter(name, families[name]).inc(labels, value);
    else this.gauge(name, families[name]).set(labels, value);
  }

  gauge(name: string, family: Family): Gauge {
    const known = this.registry.getSingleMetric(`tserf_${name}`) as Gauge | undefined;
    return known ?? new Gauge(this.#options(name, family));
  }

  #counter(name: string, family: Family): Counter {
    const known = this.registry.getSingleMetric(`tserf_${name}`) as Counter | undefined;
    return known ?? new Counter(this.#options(name, family));
  }

  #options(name: string, { help, labels }: Family) {
    return { name: `tserf_${name}`, help, labelNames: labels, registers: [this.registry] };
  }
}
