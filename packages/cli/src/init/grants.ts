import { isoTime, showValue } from '@tserf/command';
import { fingerprintOf, parseTrust, type TrustFiles } from '@tserf/signing';

/** What a line of the operators file grants. */
export interface Grant {
  readonly name: string;
  readonly key: string;
  readonly roles: readonly string[];
  /** The key signs certificates, so everybody whom it certifies has these roles. */
  readonly isAuthority: boolean;
  readonly isRevoked: boolean;
  readonly validBefore: string | undefined;
}

/** @throws {SshFormatError} With the number of the line. */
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

/** One line. The key comes first: unlike the name, the author of an invitation cannot choose it. */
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
