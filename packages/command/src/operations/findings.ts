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

/**
 * Exit code of an audit that has findings, so that scripts can distinguish findings from errors.
 */
export const foundSomething = 7;

/** Declares the `-fail-on` flag that all audit commands share. */
export const failOnFlag = (fallback: Severity) =>
  ({
    'fail-on': choice(
      'SEVERITY',
      `Exit with ${foundSomething} if a finding has at least this severity: ${severities.join(', ')}.`,
      severities,
      fallback,
    ),
  }) satisfies FlagTable;

/**
 * Returns {@link foundSomething} if any finding is at least as severe as `limit`, and 0 otherwise.
 */
export function exitCodeOf(findings: readonly Finding[], limit: Severity): number {
  return findings.some(({ severity }) => isAtLeast(severity, limit)) ? foundSomething : 0;
}

/** Formats findings as a table of severities and descriptions. */
export function findingTable(findings: readonly Finding[]): string {
  const rows = findings.map(({ severity, text }) => [severity, showValue(text)]);
  return alignColumns(rows) || 'Nothing found.';
}

/** Builds the result of a `doctor` command. The exit code is 1 if any check failed. */
export function checksResult(checks: readonly Check[]): Result {
  const lines = checks.flatMap(({ isOk, text, remedy }) => [
    `${isOk ? 'ok     ' : 'problem'}  ${showValue(text)}`,
    ...(remedy === undefined ? [] : [`         What to do: ${showValue(remedy)}`]),
  ]);
  const json = checks.map(({ isOk, text, remedy = null }) => ({ ok: isOk, text, hint: remedy }));
  return { text: lines.join('\n'), json, exitCode: checks.every(({ isOk }) => isOk) ? 0 : 1 };
}
