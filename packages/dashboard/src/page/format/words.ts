import { capitalize, count, figure } from '../../api/phrases.js';

export { capitalize, count, figure, listParts } from '../../api/phrases.js';

export const minuteMs = 60_000;
export const hourMs = 60 * minuteMs;
export const dayMs = 24 * hourMs;

/** Sorts `web-2` before `web-10`. */
export const naturalOrder = new Intl.Collator('en', { numeric: true }).compare;

/** Formats a number, such as `1,000`, `1,234.57` or `0.00123`. */
export function decimal(value: number): string {
  const rounded = Math.abs(value) < 1 ? value.toPrecision(3) : value.toFixed(2);
  return String(Number(rounded)).replace(/\d+/, (whole) => figure(Number(whole)));
}

/** Formats a fraction of nodes, such as `2 of 3 nodes` or `all 3 nodes`. */
export const share = (part: number, whole: number) =>
  part === whole && whole > 1 ? `all ${count(whole)}` : `${figure(part)} of ${count(whole)}`;

/** Turns an agent message into a sentence. A leading address or name isn't capitalized. */
export const sentence = (text: string) =>
  `${text.replace(/^[a-z]+ /, capitalize).replace(/\.$/, '')}.`;

const second = { ms: 1_000, name: 'second', symbol: 's' };
const units = [
  { ms: dayMs, name: 'day', symbol: 'd' },
  { ms: hourMs, name: 'hour', symbol: 'h' },
  { ms: minuteMs, name: 'minute', symbol: 'min' },
];

/** Formats a duration, such as `4 minutes` or `4 min`. */
export function duration(ms: number, isShort = false): string {
  const unit = units.find((each) => ms >= each.ms) ?? second;
  const value = Math.max(0, Math.floor(ms / unit.ms));
  return isShort ? `${value} ${unit.symbol}` : count(value, unit.name);
}

/** Formats a latency, such as `1.3 ms`, `25 ms` or `1.4 s`, or a dash if it is unknown. */
export function latency(ms: number | undefined): string {
  if (ms === undefined) return '–';
  return ms >= 1_000
    ? `${(ms / 1_000).toFixed(1)}\u00a0s`
    : `${ms.toFixed(ms < 9.95 ? 1 : 0)}\u00a0ms`;
}

/** Formats 0.9999 as `99.9 %`. Rounds down, so that 100% means no failures at all. */
export const percent = (share: number) => `${Math.floor(share * 1_000) / 10}\u00a0%`;

/** Formats usage, such as `1.8 of 23.5 GiB`. */
export function usageText({ used, total }: { used: number; total: number }): string {
  const gibibytes = (bytes: number) => (bytes / 2 ** 30).toFixed(1);
  return `${gibibytes(used)} of ${gibibytes(total)} GiB`;
}

/** Formats a time of day in the browser's time zone, such as `03:02`. */
export const clock = (at: number) => new Date(at).toTimeString().slice(0, 5);

/** Formats a date, such as `Mon Nov 23`. */
export const date = (at: number) => new Date(at).toDateString().slice(0, -5);

/**
 * Formats a time as `03:02` if it is on the same day as `today`, and as `Nov 23, 03:02` otherwise.
 */
export const shortTime = (at: number, today: number) =>
  date(at) === date(today) ? clock(at) : `${date(at).slice(4)}, ${clock(at)}`;

/** Formats a timestamp, such as `Mon Nov 23, 03:02:41`. */
export const exactTime = (at: number) => `${date(at)}, ${new Date(at).toTimeString().slice(0, 8)}`;

/** Formats each tag or pattern as `key=value`. */
export const pairs = (table: Readonly<Record<string, string>>) =>
  Object.entries(table).map((pair) => pair.join('='));
