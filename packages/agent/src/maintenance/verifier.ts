// See docs/guides/maintenance.md, "Permissions".

import { type AuditEntry, featureRefusal, type Verdict } from '@tserf/signing';
import { actionOf, type NodeCommand } from './command.js';
import type { MaintenanceHost } from './host.js';
import { isPostdated, type StoredRecord } from './record-table.js';

/** A node's decision on a command. */
export interface Judgment {
  /** `tolerated` means that the command would have been refused without `signatures: log`. */
  readonly result: 'accepted' | 'tolerated' | 'refused';
  readonly reason?: string | undefined;
  readonly verdict: Verdict;
}

/**
 * Decides whether to accept a command, regardless of its age. A node without `operators` trusts all
 * members, as it does for `force-leave`.
 */
export async function judge(host: MaintenanceHost, command: NodeCommand): Promise<Judgment> {
  if (isPostdated(command, host.clock.clockMs())) {
    const reason =
      'the command is dated over five minutes in the future (check the clocks of this node and of the signer)';
    return { result: 'refused', reason, verdict: {} };
  }
  const lacking = featureRefusal(host.self, command.text, command);
  if (lacking !== undefined) return { result: 'refused', reason: lacking, verdict: {} };
  const operators = host.operators();
  if (operators === undefined) return { result: 'accepted', verdict: {} };
  const verdict = await operators.verify(command.text, subjectOf(command));
  const { refusal, signerExpiry } = verdict;
  // The owner of an expired key could backdate a command, so check against this node's clock.
  const isTooLate = host.clock.clockMs() >= (signerExpiry?.atMs ?? Infinity);
  const reason = refusal ?? (isTooLate ? signerExpiry?.message : undefined);
  if (reason === undefined) return { result: 'accepted', verdict };
  const isTolerated = operators.policy.signatures === 'log';
  return { result: isTolerated ? 'tolerated' : 'refused', reason, verdict };
}

/** Builds the record for a command that was not refused. */
export function recordOf(command: NodeCommand, { result, verdict }: Judgment): StoredRecord {
  const { signer, signerExpiry } = result === 'accepted' ? verdict : ({} as Verdict);
  return { command, by: signer ?? command.claimedBy, trustedUntilMs: signerExpiry?.atMs };
}

/**
 * Recomputes a stored record's `trustedUntilMs` against the current `operators` and `revoked_keys`.
 */
export async function trustedUntilMs(
  host: MaintenanceHost,
  record: StoredRecord,
): Promise<number | undefined> {
  const judgment = await judge(host, record.command);
  if (judgment.result !== 'refused') return recordOf(record.command, judgment).trustedUntilMs;
  // Keep the previous value if no key was identified. An unreadable file or a clock jump is no
  // evidence that the key was revoked.
  return judgment.verdict.key === undefined ? record.trustedUntilMs : 0;
}

export function auditEntry(
  command: NodeCommand,
  { result, reason, verdict }: Judgment,
): AuditEntry {
  const { signer, key } = verdict;
  return { ...subjectOf(command), text: command.text, signer, key, result, reason };
}

function subjectOf(command: NodeCommand) {
  return { action: actionOf(command), resource: command.node };
}
