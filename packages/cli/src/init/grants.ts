import { showValue } from '@tserf/command';
import { isoTime } from '@tserf/command/experimental';
import { fingerprintOf, parseTrust, type TrustFiles } from '@tserf/signing';

/** The roles granted by one line of the operators file. */
export interface Grant {
  readonly name: string;
  readonly key: string;
  readonly roles: readonly string[];
  /** The key is a certificate authority, so everyone it certifies has these roles. */
  readonly isAuthority: boolean;
  readonly isRevoked: boolean;
  readonly validBefore: string | undefined;
}

/** @throws {SshFormatError} If a line is invalid. The message includes the line number. */
export function grantsOf(texts: TrustFiles): Grant[] {
  const { signers, revoked } = parseTrust(texts);
  return signers.map(({ principals, key, namespaces, isAuthority, validBeforeMs }) => ({
    name: principals,
    key: fingerprintOf(key),
    roles: namespaces.split(',').filter(Boolean),
    isAuthority,
    isRevoked: revoked.some(({ bytes }) => bytes.equals(key.bytes)),
    validBefore: isoTime(validBeforeMs),
  }));
}

/**
 * Formats a grant as one line. The fingerprint comes first because, unlike the name, it cannot be
 * chosen by the invitation's author.
 */
export function grantText({
  name,
  key,
  roles,
  isAuthority,
  isRevoked,
  validBefore,
}: Grant): string {
  const who = isAuthority ? `certificates for ${name}` : name;
  const until = validBefore === undefined ? '' : ` until ${validBefore}`;
  const what = isRevoked ? 'revoked' : `${roles.join(',') || 'no roles'}${until}`;
  return showValue(`${key} ${who}: ${what}`);
}
