import type { Io } from '../output/io.js';

/**
 * Builds the functions for all styles. `style` receives the ANSI codes that turn each one on and
 * off.
 */
const paintWith = (style: (on: number, off: number) => (text: string) => string) => ({
  bold: style(1, 22),
  dim: style(2, 22),
  green: style(32, 39),
  yellow: style(33, 39),
  red: style(31, 39),
  cyan: style(36, 39),
});

/** Functions that style text. They are no-ops when colors are disabled. */
export type Paint = Readonly<ReturnType<typeof paintWith>>;

/** Styles text with ANSI escape sequences. */
export const colors: Paint = paintWith((on, off) => (text) => `\x1b[${on}m${text}\x1b[${off}m`);
/** Leaves text unstyled. */
export const noColors: Paint = paintWith(() => (text) => text);

/**
 * Enables colors if stdout is a terminal, unless `TERM` is `dumb` or `NO_COLOR` is set
 * (https://no-color.org).
 */
export function choosePaint({ stdout, env }: Pick<Io, 'stdout' | 'env'>): Paint {
  const wanted = stdout.isTTY === true && !env['NO_COLOR'] && env['TERM'] !== 'dumb';
  return wanted ? colors : noColors;
}

/** Colors `text` according to a member status, or a service status such as `web down`. */
export function paintStatus(status: string, text: string, paint: Paint): string {
  if (status === 'alive') return paint.green(text);
  if (status === 'failed' || status.endsWith(' down')) return paint.red(text);
  return status === 'leaving' ? paint.yellow(text) : paint.dim(text);
}
