/** What one delivery says. */
export interface Report {
  /** For people, the most important line first. */
  readonly lines: readonly string[];
  /** The same news for a service that keeps a list of open incidents. */
  readonly incidents: readonly IncidentChange[];
}

export interface IncidentChange {
  /** Identifies the incident, whichever node sends the change. */
  readonly key: string;
  readonly action: 'trigger' | 'resolve';
  readonly severity: 'critical' | 'warning';
  readonly summary: string;
}

/** Where messages go. */
export interface Channel {
  /** The name of its option, such as `slack`. */
  readonly type: string;
  /** For the log, without secrets. */
  readonly name: string;
  /** Whether it gets the incidents of a report instead of its lines. */
  readonly isIncident: boolean;
  /** Equal on the nodes that send to the same destination. It contains secrets. */
  readonly identity: string;
  /** Rejects with a `RefusedError` when another attempt makes no sense, except with a short message. */
  send(report: Report, how: { isShort?: boolean; signal: AbortSignal }): Promise<void>;
}

/** The size of a short message, which fits everywhere. */
export const shortBytes = 500;

/** The time limit of one delivery. */
export const sendLimitMs = 20_000;

/** The channel will not accept this message, however often it is sent. */
export class RefusedError extends Error {}
