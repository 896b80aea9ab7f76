import type { SerfMember } from '../serf/member.js';
import type { Metric } from '../swim/metrics.js';
import type { NodeFamily } from './node-families.js';
import type { Labels, MetricsPage } from './page.js';

type Page = Pick<MetricsPage<NodeFamily>, 'add' | 'histogram'>;

/** How a metric of the node's registry appears on the page. */
interface Row {
  /** Receives the value of a gauge, the sum of a counter, or the newest value of a sample. */
  readonly name: NodeFamily;
  /**
   * For duration samples, the family that receives the total time, while `name` receives the count.
   */
  readonly seconds?: NodeFamily;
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
  'tserf.requests.sent': { name: 'sent_request_seconds', label: 'request' },
  'tserf.requests.sent.errors': { name: 'sent_request_errors_total', label: 'request' },
  'tserf.requests.received': { name: 'received_request_seconds', label: 'request' },
  'tserf.requests.received.errors': { name: 'received_request_errors_total', label: 'request' },
  'memberlist.udp.sent': { name: 'sent_bytes_total', labels: { protocol: 'udp' } },
  'memberlist.tcp.sent': { name: 'sent_bytes_total', labels: { protocol: 'tcp' } },
  'memberlist.udp.received': { name: 'received_bytes_total' },
};

/** Counters such as `dropped_events` are grouped into families by their first word. */
const losses: Readonly<Record<string, NodeFamily>> = {
  dropped: 'dropped_total',
  refused: 'refused_total',
  failed: 'failed_total',
};

/** Adds what every node reports. It skips the metrics that it doesn't know. */
export function addNodeMetrics(
  page: Page,
  members: readonly SerfMember[],
  metrics: readonly Metric[],
): void {
  // Count members here, because the registry's Serf gauge drops a failed member after 30 seconds.
  for (const state of ['alive', 'leaving', 'left', 'failed'])
    page.add('members', members.filter(({ status }) => status === state).length, { state });
  for (const metric of metrics) addMetric(page, metric);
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
  const labels = labelsOf(row, label ?? '');
  if (type === 'gauge') page.add(row.name, metric.value, labels);
  else if (type === 'counter') page.add(row.name, metric.sum, labels);
  else if (metric.buckets !== undefined) page.histogram(row.name, metric, labels);
  else if (row.seconds === undefined) page.add(row.name, metric.newest.at(-1) ?? 0, labels);
  else {
    page.add(row.name, metric.count, labels);
    page.add(row.seconds, metric.sum / 1_000, labels);
  }
}

function labelsOf({ name, label, labels = {} }: Row, value: string): Labels {
  if (label === undefined) return labels;
  if (!name.endsWith('_errors_total')) return { [label]: value };
  // The registry has one label for each series, in which the code follows the last dot.
  const dot = value.lastIndexOf('.');
  return { [label]: value.slice(0, dot), code: value.slice(dot + 1) };
}
