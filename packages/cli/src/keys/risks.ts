import type { MemberRecord } from '@tserf/client';
import { showValue } from '@tserf/command';
import type { KeyStorage } from './key-storage.js';

/** Why a member may end up without the new key. */
type RiskCode = 'read_only_keyring' | 'failed' | 'no_keyring' | 'unknown_keyring' | 'left';

export interface Risk {
  readonly code: RiskCode;
  readonly nodes: readonly string[];
}

interface Rule {
  /** What is required to rotate anyway: nothing, `-force`, or a fix on those members. */
  readonly needs: 'nothing' | 'force' | 'repair';
  readonly text: string;
}

const rules: Readonly<Record<RiskCode, Rule>> = {
  read_only_keyring: {
    needs: 'repair',
    text: 'cannot write the keyring file (make it writable; if it is a mounted secret, rotate by changing the secret)',
  },
  failed: {
    needs: 'force',
    text: 'failed, and will need the new key to rejoin (if it is gone permanently, run "tserf force-leave")',
  },
  no_keyring: {
    needs: 'force',
    text: 'no keyring_file, so a restart would restore the old key (replace encrypt_key with keyring_file)',
  },
  unknown_keyring: {
    needs: 'nothing',
    text: 'runs Serf or did not respond; if it has no keyring_file, a restart would restore the old key',
  },
  left: { needs: 'nothing', text: 'has left, and will need the new key to rejoin' },
};

const storageRisks: Readonly<Record<KeyStorage, RiskCode | undefined>> = {
  writable: undefined,
  'read-only': 'read_only_keyring',
  none: 'no_keyring',
  unknown: 'unknown_keyring',
};

/** Returns the members that would miss or lose a key change, most severe reason first. */
export function findRisks(
  members: readonly MemberRecord[],
  storageOf: (node: string) => KeyStorage,
): Risk[] {
  const riskOf = ({ name, status }: MemberRecord): RiskCode | undefined => {
    if (status === 'alive') return storageRisks[storageOf(name)];
    return status === 'failed' ? 'failed' : 'left';
  };
  return (Object.keys(rules) as RiskCode[]).flatMap((code) => {
    const nodes = members.filter((member) => riskOf(member) === code).map(({ name }) => name);
    return nodes.length === 0 ? [] : { code, nodes: nodes.sort() };
  });
}

export function requirementOf({ code }: Risk): Rule['needs'] {
  return rules[code].needs;
}

/** Formats a risk as one line, starting with the node names. */
export function riskText({ code, nodes }: Risk): string {
  return `${showValue(nodes.join(', '))}: ${rules[code].text}`;
}
