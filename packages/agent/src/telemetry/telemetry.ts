import { hostname } from 'node:os';
import { type Metric, Metrics } from '@tserf/core/internal';
import { RareLog } from '../system/log/rare-log.js';
import type { Supervise } from '../system/supervisor.js';
import { agentMetrics, measureRuntime } from './agent-metrics.js';
import { MetricLines, metricText } from './metric-lines.js';
import { MetricsSink } from './metrics-sink.js';
import type { TelemetryConfig } from './settings.js';
import { dialTcp, dialUdp } from './wire.js';

/** How often metrics are sent. */
const sendMs = 1_000;

export interface TelemetryParts {
  readonly config: TelemetryConfig;
  /** Reads the metrics of the engine. */
  readonly readEngine: () => Promise<readonly Metric[]>;
  readonly log: ConstructorParameters<typeof RareLog>[0];
  readonly supervise: Supervise;
}

/**
 * Serf-compatible telemetry (protocol/agent §13). It sends metrics to statsd and statsite, and
 * prints them on SIGUSR1.
 */
export class Telemetry {
  /** The registry of this thread. */
  readonly metrics = new Metrics(agentMetrics);
  readonly #parts: TelemetryParts;
  readonly #lines = new MetricLines(nameOf);
  readonly #stopMeasuring = measureRuntime(this.metrics);
  readonly #sinks: readonly MetricsSink[];
  readonly #stopping = new AbortController();

  constructor(parts: TelemetryParts) {
    this.#parts = parts;
    this.#sinks = sinksOf(parts);
    const options = { wait: sendMs, waitsFirst: true, signal: this.#stopping.signal };
    if (this.#sinks.length > 0)
      void parts.supervise('sending metrics', () => this.#send(), options);
  }

  /**
   * Reads all agent and engine metrics, with totals since startup. Rejects if the engine has
   * stopped.
   */
  async read(): Promise<readonly Metric[]> {
    return [...(await this.#parts.readEngine()), ...this.metrics.read()];
  }

  /** Formats all metrics for humans, one per line, with totals since startup. */
  async dump(): Promise<string> {
    const lines = (await this.read()).map(metricText).sort();
    return `${lines.join('\n')}\n`;
  }

  /** Idempotent. */
  stop(): void {
    this.#stopping.abort();
    this.#stopMeasuring();
    for (const sink of this.#sinks) sink.stop();
  }

  async #send(): Promise<void> {
    // Reading fails if the engine has stopped. The agent stops next, and `closed` says why.
    const metrics = await this.read().catch(() => undefined);
    if (metrics === undefined) return;
    const lines = this.#lines.since(metrics);
    for (const sink of this.#sinks) sink.write(lines);
  }
}

/**
 * Gauge names include the host name, because machines would otherwise overwrite each other's
 * values.
 */
function nameOf({ type, name, label }: Metric): string {
  const machine = type === 'gauge' ? `.${hostname()}` : '';
  return `serf-agent${machine}.${name}${label === undefined ? '' : `.${label}`}`;
}

function sinksOf({ config, log, supervise }: TelemetryParts): MetricsSink[] {
  const rareLog = new RareLog(log);
  const { statsdAddr, statsiteAddr } = config;
  return [
    { name: 'statsd', address: statsdAddr, dial: dialUdp },
    { name: 'statsite', address: statsiteAddr, dial: dialTcp },
  ].flatMap(({ address, ...server }) =>
    address === undefined ? [] : [new MetricsSink({ ...server, address, rareLog, supervise })],
  );
}
