import { AddressError, errorText, parsePort, splitHostPort } from '@tserf/core/internal';
import type { RareLog } from '../system/log/rare-log.js';
import type { Supervise } from '../system/supervisor.js';
import type { MetricsWire } from './wire.js';

/** Delay before reconnecting after an error, as in Serf. Metrics from this period are lost. */
const retryMs = 5_000;

/** Maximum number of lines per write. Additional lines are dropped. */
const lineLimit = 4_096;

/** Maximum number of bytes buffered for a slow server. */
const waitingLimitBytes = 1_048_576;

export interface SinkOptions {
  /** `statsd` or `statsite`. */
  readonly name: string;
  /** The configured `host:port`. An invalid address is logged and retried. */
  readonly address: string;
  readonly dial: (host: string, port: number) => Promise<MetricsWire>;
  readonly rareLog: RareLog;
  readonly supervise: Supervise;
}

/** Sends lines to one server, reconnecting if the connection is lost (protocol/agent §13.3). */
export class MetricsSink {
  readonly #options: SinkOptions;
  readonly #stopped = new AbortController();
  #wire: MetricsWire | undefined;

  constructor(options: SinkOptions) {
    this.#options = options;
    void options.supervise(`the connection to ${options.name}`, () => this.#connect(), {
      wait: retryMs,
      signal: this.#stopped.signal,
    });
  }

  write(lines: readonly string[]): void {
    const wire = this.#wire;
    if (wire === undefined || wire.waitingBytes > waitingLimitBytes || lines.length === 0) return;
    wire.write(lines.slice(0, lineLimit));
  }

  /** Idempotent. */
  stop(): void {
    this.#stopped.abort();
    this.#wire?.close();
    this.#wire = undefined;
  }

  async #connect(): Promise<void> {
    const { name, address, rareLog } = this.#options;
    const reason = await this.#use();
    this.#wire = undefined;
    if (this.#stopped.signal.aborted) return;
    rareLog.write('WARN', `agent: Failed to send metrics to ${name} at ${address}: ${reason}`);
  }

  /** Connects, and resolves to the reason once the connection closes. */
  async #use(): Promise<string> {
    const { address, dial } = this.#options;
    try {
      const { host, port } = splitHostPort(address);
      const wire = await dial(host, portOf(port));
      if (this.#stopped.signal.aborted) wire.close();
      else this.#wire = wire;
      return await wire.broken;
    } catch (error) {
      return errorText(error);
    }
  }
}

/** Rejects a missing port or port 0, which cannot be connected to. */
function portOf(text: string): number {
  const port = parsePort(text);
  if (port === 0) throw new AddressError(`address ${text}: invalid port`);
  return port;
}
