import type { LogLevel } from '@tserf/core';
import { errorCode, errorText, pause } from '@tserf/core/internal';
import type { Log, LogRecord } from '../log/log-record.js';
import { AgentStartError } from '../start-error.js';
import { type Channel, openChannel } from './channel.js';
import { facilities } from './check-settings.js';

/** The sockets of syslog daemons, in the order in which they are tried (protocol/agent §12.5). */
const socketPaths = ['/dev/log', '/var/run/syslog', '/var/run/log'];

/** Time between attempts to reach a daemon that has stopped. */
const retryMs = 5_000;

/**
 * Maximum number of bytes buffered for a stalled daemon. Additional records are dropped and
 * counted.
 */
const waitingLimitBytes = 1_048_576;

export interface SyslogOptions {
  /** The syslog facility name, in uppercase. */
  readonly facility: string;
  /** Default: the usual sockets of syslog daemons. */
  readonly paths?: readonly string[];
  /**
   * Called when records are lost. It is safe for this function to call `write` with the warning.
   */
  readonly log: Log;
}

/** Writes log records to the syslog daemon of this machine, without waiting for the daemon. */
export class Syslog {
  readonly #options: SyslogOptions;
  readonly #closed = new AbortController();
  #channel: Channel | undefined;
  #lost = 0;

  /** @throws {AgentStartError} If no daemon is listening, as in Serf. */
  static async open(options: SyslogOptions): Promise<Syslog> {
    const errors: unknown[] = [];
    const channel = await firstChannel(options.paths ?? socketPaths, errors);
    if (channel === undefined) {
      const cause = errors.find((error) => !isNotListening(error));
      const remedy =
        cause === undefined
          ? 'no daemon is listening at /dev/log, /var/run/syslog or /var/run/log: start one, or remove -syslog'
          : errorText(cause);
      const text = 'Syslog setup failed: Unix syslog delivery error';
      throw new AgentStartError('SYSLOG_FAILED', text, { cause, remedy });
    }
    const syslog = new Syslog(options);
    void syslog.#keepOpen(channel);
    return syslog;
  }

  private constructor(options: SyslogOptions) {
    this.#options = options;
  }

  write({ level, text }: LogRecord): void {
    const channel = this.#channel;
    if (channel === undefined || channel.waitingBytes > waitingLimitBytes) {
      this.#lost += 1;
      return;
    }
    if (this.#lost > 0) {
      const lost = `agent: ${this.#lost} log records were lost because the syslog daemon did not accept them`;
      this.#lost = 0;
      channel.write(priority(this.#options.facility, 'WARN'), lost);
    }
    channel.write(priority(this.#options.facility, level), text);
  }

  /** Flushes for up to a second, then closes. Idempotent. */
  async close(): Promise<void> {
    this.#closed.abort();
    const channel = this.#channel;
    this.#channel = undefined;
    await channel?.close();
  }

  async #keepOpen(first: Channel): Promise<void> {
    const { signal } = this.#closed;
    for (let channel: Channel | undefined = first; !signal.aborted;) {
      this.#channel = channel;
      const reason = await channel?.closed;
      if (signal.aborted) break;
      this.#channel = undefined;
      if (reason !== undefined) {
        this.#options.log('WARN', `agent: syslog is unavailable, dropping records: ${reason}`);
      }
      await pause(retryMs, signal);
      channel = signal.aborted
        ? undefined
        : await firstChannel(this.#options.paths ?? socketPaths, []);
      if (signal.aborted) await channel?.close();
    }
  }
}

/** Whether the error means that no daemon is listening. */
function isNotListening(error: unknown): boolean {
  return ['ENOENT', 'ECONNREFUSED'].includes(errorCode(error) ?? '');
}

async function firstChannel(
  paths: readonly string[],
  errors: unknown[],
): Promise<Channel | undefined> {
  for (const path of paths) {
    try {
      return await openChannel(path);
    } catch (error) {
      errors.push(error);
    }
  }
  return undefined;
}

/** Serf's severity mapping, in which INFO is logged as NOTICE (protocol/agent §12.5). */
const severities: { readonly [level in LogLevel]: number } = {
  TRACE: 7,
  DEBUG: 6,
  INFO: 5,
  WARN: 4,
  ERR: 3,
};

/** Computes a record's priority. `facility` is a key of `facilities`. */
export function priority(facility: string, level: LogLevel): number {
  return (facilities[facility] ?? 0) * 8 + severities[level];
}
