// Pure functions that edit the contents of `operators` and `revoked_keys`. Unrelated lines and
// comments are preserved.

import { fingerprintOf, parseTrust, type SshKey, withoutStamps } from '@tserf/signing';

/** A line of the operators file. */
export interface Grant {
  readonly name: string;
  /** With or without the suffix `@tserf`. */
  readonly roles: readonly string[];
  readonly key: SshKey;
  readonly isAuthority: boolean;
  /** Milliseconds since the epoch. */
  readonly untilMs: number | undefined;
}

/** Replaces all lines for the grant's key with a single new one. */
export function withGrant(text: string, grant: Grant): string {
  const { name, roles, key, isAuthority, untilMs } = grant;
  const namespaces = roles.map((role) => (role.endsWith('@tserf') ? role : `${role}@tserf`));
  const until = untilMs && new Date(untilMs).toISOString().replace(/[-:T]|\.\d+/g, '');
  const options = [
    ...(isAuthority ? ['cert-authority'] : []),
    `namespaces="${namespaces.join(',')}"`,
    ...(until ? [`valid-before="${until}"`] : []),
  ];
  return `${withoutKeys(text, [key])}${name} ${options.join(',')} ${keyText(key)}\n`;
}

/** Removes all lines for these keys, under any name. */
export function withoutKeys(text: string, keys: readonly SshKey[]): string {
  const rest = withoutStamps(text);
  const { signers } = parseTrust({ operators: rest });
  const removed = signers.filter(({ key }) => includesKey(keys, key)).map(({ line }) => line);
  const lines = rest.split('\n').filter((_, index) => !removed.includes(index + 1));
  return lines.join('\n');
}

/** Appends the keys that are not already revoked. */
export function withRevoked(text: string, keys: readonly SshKey[]): string {
  const { revoked } = parseTrust({ operators: '', revokedKeys: text });
  const lines = keys.filter((key) => !includesKey(revoked, key)).map((key) => `${keyText(key)}\n`);
  return withoutStamps(text) + [...new Set(lines)].join('');
}

/** Returns the keys in an operators file that have this name or fingerprint. */
export function keysOf(text: string, who: string): SshKey[] {
  return parseTrust({ operators: text })
    .signers.filter(({ principals, key }) =>
      [principals, ...principals.split(','), fingerprintOf(key)].includes(who),
    )
    .map(({ key }) => key);
}

export function includesKey(keys: readonly SshKey[], { bytes }: SshKey): boolean {
  return keys.some((each) => each.bytes.equals(bytes));
}

/** Formats the bare key, without any certificate. */
function keyText({ type, bytes }: SshKey): string {
  return `${type} ${bytes.toString('base64')}`;
}
