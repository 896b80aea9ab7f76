const units = [
  { unit: 'd', ms: 86_400_000, fromMs: 172_800_000 },
  { unit: 'h', ms: 3_600_000, fromMs: 7_200_000 },
  { unit: 'min', ms: 60_000, fromMs: 120_000 },
  { unit: 's', ms: 1_000, fromMs: 1_000 },
  { unit: 'ms', ms: 1, fromMs: 0 },
] as const;

/**
 * Formats a human-readable duration, such as `0.55 ms`, `8.1 s`, `90 s`, `12 min`, `30 h` or `3 d`.
 * Negative values are treated as 0.
 */
export function showDuration(ms: number): string {
  const { unit, ms: unitMs } = units.find(({ fromMs }) => ms >= fromMs) ?? units[4];
  const value = Math.max(0, ms) / unitMs;
  return `${value >= 10 ? Math.round(value) : Number(value.toPrecision(2))} ${unit}`;
}

/**
 * Formats milliseconds since the epoch as ISO 8601. Returns undefined if the time is missing or out
 * of range, which can happen with timestamps from other nodes.
 */
export function isoTime(atMs: number | undefined): string | undefined {
  const date = new Date(atMs ?? Number.NaN);
  return Number.isNaN(date.getTime()) ? undefined : date.toISOString();
}

/** Formats a timestamp in local time, such as `Dec 24 02:10`. */
export function showLocalTime(ms: number): string {
  const month = { month: 'short' } as const;
  const day = { day: '2-digit' } as const;
  const time = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const;
  return new Date(ms).toLocaleString('en-US', { ...month, ...day, ...time }).replace(',', '');
}
