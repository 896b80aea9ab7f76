import type { TextSink } from '../output/io.js';

const redrawMs = 100;
const barCells = 24;

/** A single-line progress bar. Prints nothing if the output is not a terminal. */
export interface ProgressBar {
  /**
   * Redraws the bar, at most ten times per second. `fraction` ranges from 0 to 1. If it is omitted,
   * only the label is shown.
   */
  show(label: string, fraction?: number): void;
  /** Erases the line. Call it before printing anything else. */
  clear(): void;
}

/** Creates a progress bar that draws to `output`. */
export function progressBar(output: TextSink): ProgressBar {
  let drawnMs: number | undefined;
  return {
    show(label, fraction) {
      const nowMs = performance.now();
      if (output.isTTY !== true || (drawnMs !== undefined && nowMs - drawnMs < redrawMs)) return;
      drawnMs = nowMs;
      const line = fraction === undefined ? label : `${barOf(fraction)} ${label}`;
      output.write(`\r${line.slice(0, (output.columns || 80) - 1)}\x1b[K`);
    },
    clear() {
      if (drawnMs !== undefined) output.write('\r\x1b[K');
      drawnMs = undefined;
    },
  };
}

function barOf(fraction: number): string {
  const done = Math.min(1, Math.max(0, fraction));
  const cells = '█'.repeat(Math.round(done * barCells)).padEnd(barCells, '░');
  return `${cells} ${`${Math.floor(100 * done)}`.padStart(3)} %`;
}
