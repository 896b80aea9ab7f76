import type { Check, CheckSummary } from '../../api/schemas.js';

/** Combines the checks of one service on several nodes. Undefined if there are none. */
export function summarizeChecks(checks: readonly Check[]): CheckSummary | undefined {
  if (checks.length === 0) return undefined;
  const known = (field: 'day' | 'week' | 'month' | 'responseMs') =>
    checks.flatMap((check) => check[field] ?? []);
  return {
    day: mean(known('day')),
    week: mean(known('week')),
    month: mean(known('month')),
    responseMs: median(known('responseMs')),
    lastHour: Array.from({ length: 60 }, (_, minute) => resultIn(minute, checks)).join(''),
  };
}

function resultIn(minute: number, checks: readonly Check[]): string {
  const hasPassed = checks.some(({ lastHour }) => lastHour[minute] === '1');
  const hasFailed = checks.some(({ lastHour }) => lastHour[minute] === '0');
  if (hasFailed) return hasPassed ? '~' : '0';
  return hasPassed ? '1' : '-';
}

function mean(values: readonly number[]): number | undefined {
  if (values.length === 0) return undefined;
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

function median(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)];
}
