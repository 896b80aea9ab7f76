import type { NodeMetrics } from '../../swim/node-metrics.js';

/** How many request names and error codes get series of their own in each direction. */
export const labelLimits = { names: 100, codes: 30, length: 100 };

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
  readonly #codes = new Set<string>();

  constructor(metrics: NodeMetrics, direction: 'sent' | 'received') {
    this.#metrics = metrics;
    this.#durations = `tserf.requests.${direction}`;
  }

  /** @param name Undefined if it must not take up a label. */
  add(name: string | undefined, startMs: number, errorCode: string | undefined): void {
    const label = name === undefined ? otherLabel : labelOf(name, this.#names, labelLimits.names);
    this.#metrics.add(this.#durations, performance.now() - startMs, label);
    if (errorCode === undefined) return;
    const code = labelOf(errorCode, this.#codes, labelLimits.codes);
    this.#metrics.add(`${this.#durations}.errors`, 1, `${label}.${code}`);
  }
}

function labelOf(text: string, known: Set<string>, limit: number): string {
  if (known.has(text)) return text;
  if (known.size >= limit || text.length > labelLimits.length) return otherLabel;
  known.add(text);
  return text;
}
