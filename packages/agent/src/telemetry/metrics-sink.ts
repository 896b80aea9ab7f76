import { AddressError, errorText, parsePort, pause, splitHostPort } from '@tserf/core/internal';
import type { RareLog } from '../system/log/rare-log.js';
import type { MetricsWire } from './wire.js';

/** The pause after an error, as in Serf. Metrics of this time are not sent later. */
const retryMs = 5_000;

/** Lines that are sent at once. Further ones are dropped. */
const lineLimit = 4_096;

/** Bytes that may wait for a slow server. */
const waitingLimitBytes = 1_048_576;

export interface SinkOptions {
  /** `statsd` or `statsite`. */
  readonly name: string;
  /** `host:port` as configured. A wrong address is logged, and retried. */
  readonly address: string;
  readonly dial: (host: string, port: number) => Promise<MetricsWire>;
  readonly troubles: RareLog;
}

/** Sends lines to one server, and connects again when the connection is lost (protocol/agent §13.3). */
export class MetricsSink {
  readonly #options: SinkOptions;
  readonly #ended = new AbortController();
  #wire: MetricsWire | undefined;

  constructor(options: SinkOptions) {
    this.#options = options;
    void this.#keepOpen();
  }

  write(lines: readonly string[]): void {
    const wire = this.#wire;
    if (wire === undefined || wire.waitingBytes > waitingLimitBytes || lines.length === 0) return;
    wire.write(lines.slice(0, lineLimit));
  }

  /** Stopping twice is harmless. */
  stop(): void {
    this.#ended.abort();
    this.#wire?.close();
    this.#wire = undefined;
  }

  async #keepOpen(): Promise<void> {
    const { signal } = this.#ended;
    const { name, address, troubles } = this.#options;
    while (!signal.aborted) {
      const reason = await this.#use();
      this.#wire = undefined;
      if (signal.aborted) break;
      troubles.write('WARN', `agent: Failed to send metrics to ${name} at ${address}: ${reason}`);
      await pause(retryMs, signal);
    }
  }

  /** Connects, and resolves to the reason when the connection has ended. */
  async #use(): Promise<string> {
    const { address, dial } = this.#options;
    try {
      const { host, port } = splitHostPort(address);
      const wire = await dial(host, portOf(port));
      if (this.#ended.signal.aborted) wire.close();
      else this.#wire = wire;
      return await wire.broken;
    } catch (error) {
      return errorText(error);
    }
  }
}

/** Port 0, or no port, cannot be reached. */
function portOf(text: string): number {
  const port = parsePort(text);
  if (port === 0) throw new AddressError(`address ${text}: invalid port`);
  return port;
}
