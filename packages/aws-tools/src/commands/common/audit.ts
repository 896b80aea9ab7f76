import type { Result } from '@tserf/command';
import { bool, type FlagTable, type FlagValues, integer, showValue } from '@tserf/command';
import { exitCodeOf, failOnFlag, findingTable } from '@tserf/command/operations';
import type { Audit } from '../../network/audit.js';
import { vpcFlag } from './flags.js';

/** Flags shared by all audit commands. */
export const auditFlags = {
  ...vpcFlag,
  'gossip-port': integer('PORT', 'The gossip port of the cluster.', 7946),
  ...failOnFlag('high'),
  fix: bool(
    'Show the smallest set of changes that resolves all findings at or above -fail-on.',
    false,
  ),
  apply: bool('Apply the changes that -fix shows.', false),
} satisfies FlagTable;

/**
 * Formats an audit's findings. Adds the planned changes for -fix and -apply, and applies them for
 * -apply.
 */
export async function finishAudit(
  audit: Audit,
  flags: FlagValues<typeof auditFlags>,
): Promise<Result> {
  const limit = flags['fail-on'];
  const fix = flags.fix || flags.apply ? audit.planFix(limit) : undefined;
  if (flags.apply) await fix?.apply();

  const changes = fix?.changes.map(showValue) ?? [];
  const left = flags.apply ? (fix?.findings ?? []) : audit.findings;
  const exitCode = exitCodeOf(left, limit);
  const blocks = [findingTable(audit.findings)];
  if (changes.length > 0) {
    blocks.push([flags.apply ? 'Changed:' : 'Suggested changes:', ...changes].join('\n'));
  } else if (fix !== undefined && exitCode !== 0) {
    blocks.push('No rule change would fix this.');
  } else if (fix !== undefined && audit.findings.length > 0) {
    blocks.push(`Nothing to fix, because all findings are below -fail-on=${limit}.`);
  }
  const findings = audit.findings.map(({ severity, text, subjects }) => ({
    severity,
    text,
    subjects,
  }));
  return { text: blocks.join('\n\n'), json: { findings, changes, applied: flags.apply }, exitCode };
}
