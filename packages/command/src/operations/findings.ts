import {
  type Check,
  type Finding,
  isAtLeast,
  type Severity,
  severities,
} from '@tserf/core/internal';
import type { Result } from '../definition/command-types.js';
import { choice, type FlagTable } from '../definition/flags.js';
import { alignColumns } from '../output/columns.js';
import { showValue } from '../output/output.js';

/** Exit code of a command that has found something. It tells findings from errors. */
export const foundSomething = 7;

/** The flag of all audits. */
export const failOnFlag = (fallback: Severity) =>
  ({
    'fail-on': choice(
      'SEVERITY',
      `Exit with ${foundSomething} if something is at least this bad: ${severities.join(', ')}.`,
      severities,
      fallback,
    ),
  }) satisfies FlagTable;

/** The exit code of an audit that has found this. */
export function exitCodeOf(findings: readonly Finding[], limit: Severity): number {
  return findings.some(({ severity }) => isAtLeast(severity, limit)) ? foundSomething : 0;
}

export function findingTable(findings: readonly Finding[]): string {
  const rows = findings.map(({ severity, text }) => [severity, showValue(text)]);
  return alignColumns(rows) || 'Nothing found.';
}

/** The result of a `doctor`. */
export function checksResult(checks: readonly Check[]): Result {
  const lines = checks.flatMap(({ isOk, text, remedy }) => [
    `${isOk ? 'ok     ' : 'problem'}  ${showValue(text)}`,
    ...(remedy === undefined ? [] : [`         What to do: ${showValue(remedy)}`]),
  ]);
  const json = checks.map(({ isOk, text, remedy = null }) => ({ ok: isOk, text, hint: remedy }));
  return { text: lines.join('\n'), json, exitCode: checks.every(({ isOk }) => isOk) ? 0 : 1 };
}
