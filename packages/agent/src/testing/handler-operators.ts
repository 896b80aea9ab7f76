import { join } from 'node:path';
import type { SerfMember } from '@tserf/core';
import { type AuditRecord, Operators } from '@tserf/signing';
import { AuditLog } from '../auth/operators/audit-log.js';
import { ReplayLog } from '../auth/operators/replay-log.js';
import { readAuditLog, type TestOperator, trustDomain, writeOperators } from './test-operator.js';

/** The agent's verifier of signed commands, for a `TestHandler`. */
export interface HandlerOperators {
  readonly verifier: Operators;
  auditLog(): AuditRecord[];
}

/** @param dir Directory for the operators file, the replay log and the audit log. */
export async function openHandlerOperators(
  dir: string,
  operators: readonly TestOperator[],
  self: () => SerfMember,
): Promise<HandlerOperators> {
  const files = { operators: writeOperators(dir, operators) };
  const path = join(dir, 'audit.jsonl');
  const verifier = new Operators({
    policy: () => ({ trustDomain, signatures: 'require', files }),
    self,
    used: await ReplayLog.open(join(dir, 'replay-log')),
    audit: new AuditLog({ path, node: self().name, log() {} }),
  });
  return { verifier, auditLog: () => readAuditLog(path) };
}
