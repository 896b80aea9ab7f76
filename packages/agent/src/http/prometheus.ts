import type { Metric } from '@tserf/core/internal';
import { Counter, collectDefaultMetrics, Gauge, Registry } from 'prom-client';
import type { Agent } from '../node/agent.js';
import { type ClusterStatus, statusProtocol } from '../status/protocol.js';
import { nodeStates, serviceStates } from '../status/states.js';

type Labels = Readonly<Record<string, string>>;

interface Row {
  readonly name: string;
  readonly help: string;
  readonly labels?: Labels;
  /** What the label of the registry means. Series without a label are left out: they are sums of the others. */
  readonly label?: string;
  /** The newest value counts, not the sum of all. */
  readonly isLevel?: boolean;
}

const changes = 'Changes of members.';
const queued = 'Messages that wait to be sent by gossip.';
const sent = 'Bytes that were sent to other members.';

/** The metrics of the registry that have another name here. Names follow Prometheus' conventions. */
const rows: Readonly<Record<string, Row>> = {
  'memberlist.health.score': { name: 'health_score', help: 'Above 0, this node is too slow.' },
  'serf.member.join': { name: 'member_changes', help: changes, labels: { change: 'join' } },
  'serf.member.left': { name: 'member_changes', help: changes, labels: { change: 'leave' } },
  'serf.member.failed': { name: 'member_changes', help: changes, labels: { change: 'fail' } },
  'serf.member.update': { name: 'member_changes', help: changes, labels: { change: 'update' } },
  'serf.member.flap': { name: 'member_changes', help: changes, labels: { change: 'flap' } },
  'serf.events': { name: 'events', help: 'Events that have arrived.', label: 'event' },
  'serf.queries': { name: 'queries', help: 'Queries that have arrived.', label: 'query' },
  'memberlist.queue.broadcasts': {
    name: 'queue',
    help: queued,
    labels: { queue: 'membership' },
    isLevel: true,
  },
  'serf.queue.Intent': { name: 'queue', help: queued, labels: { queue: 'intent' }, isLevel: true },
  'serf.queue.Event': { name: 'queue', help: queued, labels: { queue: 'event' }, isLevel: true },
  'serf.queue.Query': { name: 'queue', help: queued, labels: { queue: 'query' }, isLevel: true },
  'memberlist.probeNode': { name: 'probe', help: 'Probes: questions whether a member is alive.' },
  'tserf.rtt': { name: 'round_trip', help: 'Probes that were answered directly and in time.' },
  'memberlist.pushPullNode': { name: 'state_exchange', help: 'Exchanges of the member list.' },
  'agent.invoke': { name: 'handler_run', help: 'Runs of handlers.', label: 'handler' },
  'memberlist.udp.sent': { name: 'sent_bytes', help: sent, labels: { protocol: 'udp' } },
  'memberlist.tcp.sent': { name: 'sent_bytes', help: sent, labels: { protocol: 'tcp' } },
  'memberlist.udp.received': { name: 'received_bytes', help: 'Bytes that arrived by UDP.' },
};

const losses: Readonly<Record<string, string>> = {
  dropped: 'What was dropped because a queue was full or a limit was reached.',
  refused: 'Invalid or forbidden input of other members, by reason.',
  failed: 'What has failed.',
};

/** Figures of Node.js, such as the delay of the event loop. They are measured from the first request on. */
let runtime: Registry | undefined;

/** All metrics of an agent in the text format of Prometheus. */
export async function metricsText(agent: Agent): Promise<string> {
  if (runtime === undefined) {
    runtime = new Registry();
    collectDefaultMetrics({ register: runtime, eventLoopMonitoringPrecision: 100 });
    // Their names say that they are counters, which they are not.
    for (const what of ['handles', 'requests', 'resources'])
      runtime.removeSingleMetric(`nodejs_active_${what}_total`);
  }
  const page = new Page();
  // The gauge of the registry is Serf's, which forgets a failed member after half a minute.
  for (const state of ['alive', 'leaving', 'left', 'failed']) {
    const { length } = agent.members().filter(({ status }) => status === state);
    page.set('members', 'Members by state.', length, { state });
  }
  addStatus(page, await agent.call(statusProtocol.requests.status, {}));
  for (const metric of await agent.telemetry.read()) addMetric(page, metric);
  for (const handler of agent.handlers()) {
    const labels = { handler: handler.name };
    const runs = 'Runs of handlers, by result.';
    const { succeeded, failed, timedOut, retried, dropped } = handler;
    for (const [result, count] of Object.entries({ succeeded, failed, timed_out: timedOut }))
      page.count('handler_results', runs, count, { ...labels, result });
    page.count('handler_retries', 'Runs after a failure.', retried, labels);
    page.count('handler_dropped', 'Events without a place in the queue.', dropped, labels);
    page.set('handler_waiting', 'Events that wait for the handler.', handler.waiting, labels);
    const hasProblem = handler.problem === undefined ? 0 : 1;
    page.set('handler_problem', 'Whether the handler reports a problem.', hasProblem, labels);
    const counted = 'What a plugin counts itself.';
    for (const [what, count] of Object.entries(handler.counters))
      page.count('handler_counts', counted, count, { ...labels, what });
  }
  const own = new Set(page.registry.getMetricsAsArray().map(({ name }) => name));
  const gauges = agent.gauges().filter(({ name }) => !own.has(`tserf_${name}`));
  const labelNames = [...new Set(gauges.flatMap(({ labels }) => Object.keys(labels)))];
  for (const { name, value, labels } of gauges)
    page.set(name, 'Reported by a plugin.', value, labels, labelNames);
  return Registry.merge([page.registry, runtime]).metrics();
}

function addStatus(page: Page, { services, nodes }: ClusterStatus): void {
  for (const { name: service, state: current, serving, total } of services) {
    for (const state of serviceStates) {
      const help = 'Whether a service is in this state, across the cluster.';
      page.set('cluster_service_state', help, Number(state === current), { service, state });
    }
    page.set('cluster_service_serving', 'Nodes that serve a service.', serving, { service });
    page.set('cluster_service_nodes', 'Nodes that should serve a service.', total, { service });
  }
  for (const state of nodeStates) {
    const { length } = nodes.filter((node) => node.state === state);
    page.set('cluster_nodes', 'Nodes by state, without those that were removed.', length, {
      state,
    });
  }
  const overdue = nodes.filter(({ isOverdue }) => isOverdue).length;
  page.set('cluster_nodes_overdue', 'Nodes that have shut down and are not back in time.', overdue);
}

function addMetric(page: Page, metric: Metric): void {
  const { name, label, type } = metric;
  const [kind = '', ...what] = name.split('_');
  const loss = losses[kind];
  const row = rows[name];
  if (row === undefined) {
    if (loss !== undefined && type === 'counter')
      page.count(kind, loss, metric.sum, {
        what: what.join('_'),
        ...(kind === 'refused' && { reason: label ?? '' }),
      });
    return;
  }
  if ((row.label === undefined) !== (label === undefined)) return;
  const labels = { ...row.labels, ...(row.label !== undefined && { [row.label]: label ?? '' }) };
  if (type === 'gauge') page.set(row.name, row.help, metric.value, labels);
  else if (type === 'counter') page.count(row.name, row.help, metric.sum, labels);
  else if (row.isLevel) page.set(row.name, row.help, metric.newest.at(-1) ?? 0, labels);
  else {
    page.count(`${row.name}s`, row.help, metric.count, labels);
    page.count(`${row.name}_seconds`, `${row.help} Their duration.`, metric.sum / 1_000, labels);
  }
}

/** The figures of one request. */
class Page {
  readonly registry = new Registry();

  /** `labelNames`: those of all series with this name. */
  set(
    name: string,
    help: string,
    value: number,
    labels: Labels = {},
    labelNames = Object.keys(labels),
  ): void {
    const gauge = this.registry.getSingleMetric(`tserf_${name}`) as Gauge | undefined;
    (gauge ?? new Gauge(this.#options(name, help, labelNames))).set(labels, value);
  }

  /** The total of something since the start. */
  count(name: string, help: string, total: number, labels: Labels = {}): void {
    const full = `${name}_total`;
    const counter = this.registry.getSingleMetric(`tserf_${full}`) as Counter | undefined;
    (counter ?? new Counter(this.#options(full, help, Object.keys(labels)))).inc(labels, total);
  }

  #options(name: string, help: string, labelNames: string[]) {
    return { name: `tserf_${name}`, help, labelNames, registers: [this.registry] };
  }
}
