// Pure edits of the texts of `operators` and `revoked_keys`. Other lines and comments stay as they are.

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

/** Replaces the lines of the key with one for the grant. */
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

/** Removes all lines of these keys, under any name. */
export function withoutKeys(text: string, keys: readonly SshKey[]): string {
  const rest = withoutStamps(text);
  const { signers } = parseTrust({ operators: rest });
  const removed = signers.filter(({ key }) => includesKey(keys, key)).map(({ line }) => line);
  const lines = rest.split('\n').filter((_, index) => !removed.includes(index + 1));
  return lines.join('\n');
}

/** Adds those of the keys that a list of revoked keys lacks. */
export function withRevoked(text: string, keys: readonly SshKey[]): string {
  const { revoked } = parseTrust({ operators: '', revokedKeys: text });
  const lines = keys.filter((key) => !includesKey(revoked, key)).map((key) => `${keyText(key)}\n`);
  return withoutStamps(text) + [...new Set(lines)].join('');
}

/** The keys in an operators file that have this name or fingerprint. */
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

/** Without its certificate, if it has one. */
function keyText({ type, bytes }: SshKey): string {
  return `${type} ${bytes.toString('base64')}`;
}
