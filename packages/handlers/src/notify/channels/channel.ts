import { TserfError } from '@tserf/agent/plugin';

/** The content of one delivery. */
export interface Report {
  /** Human-readable lines, most important first. */
  readonly lines: readonly string[];
  /** The name of the cluster, which precedes the text. */
  readonly cluster?: string | undefined;
  /** The same information, for services that track open incidents. */
  readonly incidents: readonly IncidentChange[];
}

export interface IncidentChange {
  /** Identifies the incident, whichever node sends the change. */
  readonly key: string;
  /** Keeps the incident apart from those of other clusters that use the same service. */
  readonly cluster?: string | undefined;
  readonly action: 'trigger' | 'resolve';
  readonly severity: 'critical' | 'warning';
  readonly summary: string;
}

/** A destination for messages. */
export interface Channel {
  /** The name of its option, such as `slack`. */
  readonly type: string;
  /** A name for the log. It contains no secrets. */
  readonly name: string;
  /** Whether it receives a report's incidents instead of its lines. */
  readonly isIncident: boolean;
  /**
   * Distinguishes this destination from others with the same `name`. It contains no secrets, and is
   * undefined if only a secret would distinguish them.
   */
  readonly publicId: string | undefined;
  /**
   * Sends a report. Rejects with the code `DENIED` if retrying the same message is pointless,
   * although a short version may still succeed.
   *
   * @returns The problem, if the report has reached only some of the channel's recipients.
   */
  send(
    report: Report,
    how: { isShort?: boolean; signal: AbortSignal },
  ): Promise<string | undefined>;
}

/** Thrown when a service says how long to wait before the next attempt. */
export class RetryLaterError extends TserfError {
  readonly waitMs: number;

  constructor(reason: string, waitMs: number) {
    super('FAILED', `${reason} (asked to wait ${Math.ceil(waitMs / 1_000)} s)`);
    this.waitMs = waitMs;
  }
}

/** The size of a short message, which every service accepts. */
export const shortBytes = 500;

/** The timeout for one delivery. */
export const sendLimitMs = 20_000;
