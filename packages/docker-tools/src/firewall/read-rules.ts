import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { OperationError } from '@tserf/core/internal';
import { parseRules, type RuleTable } from './rules.js';

/** An address family. The firewall has separate rules for each. */
export type AddressKind = 'ipv4' | 'ipv6';

const programs = { ipv4: 'iptables-save', ipv6: 'ip6tables-save' } as const;

/** Maximum output size. Some machines have tens of thousands of rules. */
const maxBuffer = 64 * 1_024 * 1_024;

/** A table's rules, plus any warning from `iptables-save`. */
export interface RulesRead extends RuleTable {
  /** A warning, such as that legacy iptables rules exist, which also apply but aren't listed. */
  readonly warning: string | undefined;
}

/**
 * Reads one of the host's iptables tables. Requires root and iptables. Rejects with
 * `OperationError`.
 */
export async function readRules(
  table: 'filter' | 'nat',
  kind: AddressKind = 'ipv4',
): Promise<RulesRead> {
  try {
    const args = ['-c', '-t', table];
    const { stdout, stderr } = await promisify(execFile)(programs[kind], args, { maxBuffer });
    const warning = stderr.replace(/^# Warning: /, '').trim();
    return { ...parseRules(stdout), warning: warning || undefined };
  } catch (error) {
    const { message } = error as Error;
    throw new OperationError('UNREACHABLE', `cannot read the firewall rules: ${message}`, {
      cause: error,
      remedy: 'run this as root, with iptables installed',
    });
  }
}
