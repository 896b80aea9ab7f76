import { healthGauges } from '../../../packages/agent/src/health/gauges.ts';
import { agentFamilies } from '../../../packages/agent/src/http/prometheus-families.ts';
import { agentMetrics } from '../../../packages/agent/src/telemetry/agent-metrics.ts';
import { nodeFamilies } from '../../../packages/core/src/prometheus/node-families.ts';
import { nodeMetrics } from '../../../packages/core/src/swim/node-metrics.ts';
import { code, type Sections, table } from './markdown.ts';
import { commentOf } from './sources.ts';

/**
 * Renders the tables of Prometheus metrics, `tserf info` metrics, and the metrics that are only
 * sent to statsd and statsite.
 */
export function metricSections(): Sections {
  const internal = Object.entries({ nodeMetrics, agentMetrics }).flatMap(([declaration, metrics]) =>
    Object.entries(metrics).map(([name, type]) => ({
      isInInfo: !name.includes('.'),
      row: [code(name), type, commentOf(declaration, name)],
    })),
  );
  const header = ['Name', 'Type', 'Description'];
  const inInfo = internal.filter(({ isInInfo }) => isInInfo).map(({ row }) => row);
  const others = internal.filter(({ isInInfo }) => !isInInfo).map(({ row }) => row);
  return {
    prometheus: prometheusTable(nodeFamilies),
    agent: prometheusTable(agentFamilies),
    health: prometheusTable(healthGauges),
    info: table(header, inInfo),
    statsd: table(header, others),
  };
}

function prometheusTable(
  metrics: Readonly<Record<string, { readonly labels: readonly string[]; readonly help: string }>>,
): string {
  const rows = Object.entries(metrics).map(([name, { labels, help }]) => [
    code(`tserf_${name}`),
    labels.map(code).join(', '),
    help,
  ]);
  return table(['Metric', 'Labels', 'Description'], rows);
}
