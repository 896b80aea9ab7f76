import type { NodeMetrics } from '../../swim/node-metrics.js';

/** How many names, and pairs of a name and an error code, get series of their own in each direction. */
export const labelLimits = { names: 100, errors: 500, length: 100 };

/** The label of all names or codes beyond the limits. */
const otherLabel = '(other)';

/** The requests that tserf makes for itself are neither measured nor traced. */
export function isOwnRequest(name: string): boolean {
  return name.startsWith('_tserf_');
}

/** Records the requests that a node has sent, or those that it has received. */
export class CallMetrics {
  readonly #metrics: NodeMetrics;
  readonly #durations: `tserf.requests.${'sent' | 'received'}`;
  readonly #names = new Set<string>();
  readonly #errors = new Set<string>();

  constructor(metrics: NodeMetrics, direction: 'sent' | 'received') {
    this.#metrics = metrics;
    this.#durations = `tserf.requests.${direction}`;
  }

  /** @param name Undefined if it must not take up a label. */
  add(name: string | undefined, startMs: number, errorCode: string | undefined): void {
    const isListed = name !== undefined && name.length <= labelLimits.length;
    const label = isListed && admits(this.#names, name, labelLimits.names) ? name : otherLabel;
    this.#metrics.add(this.#durations, performance.now() - startMs, label);
    if (errorCode === undefined) return;
    const pair = `${label}.${errorCode}`;
    const isAdmitted = admits(this.#errors, pair, labelLimits.errors);
    this.#metrics.add(`${this.#durations}.errors`, 1, isAdmitted ? pair : `${label}.${otherLabel}`);
  }
}

function admits(known: Set<string>, text: string, limit: number): boolean {
  if (known.size < limit) known.add(text);
  return known.has(text);
}
