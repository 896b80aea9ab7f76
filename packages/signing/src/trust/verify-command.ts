import {
  expandRole,
  parseCommand,
  roleFor,
  type SignedCommand,
  signedTextLimit,
  splitSignedText,
} from '../commands/signed-command.js';
import { type AllowedSigner, matchesPatterns, principalOf } from '../ssh/allowed-signers.js';
import { fingerprintOf, type SshKey } from '../ssh/key.js';
import { SshFormatError } from '../ssh/reader.js';
import { readSignature } from '../ssh/signature.js';

/** The parsed `operators` and `revoked_keys` files, which determine who may sign what. */
export interface Trust {
  readonly signers: readonly AllowedSigner[];
  readonly revoked: readonly SshKey[];
}

/** The result of checking a command. */
export interface Verdict {
  /** Why the command must not be executed. Undefined if it is allowed. */
  readonly refusal?: string | undefined;
  /**
   * Whether the command was refused only because it is dated in the future, according to this
   * node's clock.
   */
  readonly isTooEarly?: boolean;
  /** The parsed command. Like `signer`, it is present only if an operator really signed it. */
  readonly command?: SignedCommand | undefined;
  readonly signer?: string | undefined;
  /** The fingerprint of the key in the signature. */
  readonly key?: string | undefined;
  /**
   * When the signer loses the role, due to a certificate's expiry or `valid-before`. Absent if that
   * never happens, or if the key was refused.
   */
  readonly signerExpiry?: SignerExpiry | undefined;
}

/** The expiry of a signer's role. */
export interface SignerExpiry {
  /** Milliseconds since the epoch. */
  readonly atMs: number;
  /** What expires, such as `the certificate of bob`. */
  readonly credential: string;
  /** The message to show after that time, such as `the certificate of bob expired at …`. */
  readonly message: string;
}

/**
 * Verifies that an operator signed an untrusted command, and had the required role at the command's
 * timestamp. The result does not depend on the node or its clock; {@link Operators} performs the
 * remaining checks.
 *
 * @param alsoFor Additional resources for which the signer needs the role for the command's action.
 */
export function verifyCommand(
  text: string,
  trust: Trust,
  alsoFor: readonly string[] = [],
): Verdict {
  if (text.length > signedTextLimit) return { refusal: 'the command is too long' };
  const { json, signature: bytes } = splitSignedText(text);
  if (bytes.length === 0) return { refusal: 'the command is not signed' };
  const command = parseCommand(json);
  if (command === undefined) return { refusal: 'the command is malformed' };
  try {
    const signature = readSignature(bytes);
    const key = fingerprintOf(signature.key);
    // Check that the key is trusted before verifying the signature, so that an attacker cannot make
    // this node verify with an expensive key of their choice.
    if (linesFor(signature.key, trust).length === 0)
      return { key, refusal: unknownKey(signature.key) };
    if (signature.lacksPresence)
      return {
        key,
        refusal:
          'the FIDO device signed without a touch (keys with no-touch-required are not accepted)',
      };
    if (!signature.isFor(json, roleFor(command)))
      return { key, refusal: 'the signature does not match the command' };
    const others = alsoFor.map((resource) => roleFor({ action: command.action, resource }));
    const roles = [...expandRole(roleFor(command)), ...others];
    return { command, ...checkRoles(signature.key, roles, command.atMs, trust) };
  } catch (error) {
    if (!(error instanceof SshFormatError)) throw error;
    return { refusal: `invalid signature: ${error.message}` };
  }
}

/** Checks whether a key has a role at `atMs`, in milliseconds since the epoch. */
export function checkKey(sshKey: SshKey, role: string, atMs: number, trust: Trust): Verdict {
  return checkRoles(sshKey, expandRole(role), atMs, trust);
}

/**
 * Tightens a verdict for a command that becomes desired state, which nodes must be able to verify
 * at any later time. A signer with an expiry is refused, whether or not it has passed.
 */
export function requireLasting(verdict: Verdict): Verdict {
  const { signerExpiry, refusal, isTooEarly } = verdict;
  if (signerExpiry === undefined || (refusal !== undefined && !isTooEarly)) return verdict;
  const until = new Date(signerExpiry.atMs).toISOString();
  return {
    ...verdict,
    isTooEarly: false,
    refusal: `${signerExpiry.credential} has an expiry (${until}), but only a key without one can change the desired state`,
  };
}

/** Returns the first refusal, or else the verdict for the role that expires first. */
function checkRoles(sshKey: SshKey, roles: readonly string[], atMs: number, trust: Trust): Verdict {
  const verdicts = roles.map((role) => checkRole(sshKey, role, atMs, trust));
  const endMs = ({ signerExpiry }: Verdict) => signerExpiry?.atMs ?? Number.POSITIVE_INFINITY;
  return (
    verdicts.find(({ refusal }) => refusal !== undefined) ??
    verdicts.reduce((first, each) => (endMs(each) < endMs(first) ? each : first))
  );
}

function checkRole(sshKey: SshKey, role: string, atMs: number, trust: Trust): Verdict {
  const { certificate } = sshKey;
  const key = fingerprintOf(sshKey);
  const lines = linesFor(sshKey, trust);
  const signer = lines[0]?.name;
  const refuse = (refusal: string) => ({ key, signer, refusal });
  if (signer === undefined) return refuse(unknownKey(sshKey));
  const isRevoked = (each: SshKey) => trust.revoked.some(({ bytes }) => bytes.equals(each.bytes));
  if (isRevoked(sshKey) || isRevoked(certificate?.authority ?? sshKey))
    return refuse(`the key of ${signer} is revoked`);
  const lapse = certificate && lapseOf(certificate, atMs);
  if (lapse !== undefined) return refuse(`the certificate of ${signer} ${lapse}`);
  const withRole = lines.filter(({ namespaces }) => matchesPatterns(namespaces, role));
  if (withRole[0] === undefined) {
    const bare = lines.find(({ namespaces }) => namespaces === '');
    const hint = bare ? ` (line ${bare.line} of the operators file lists no roles)` : '';
    return refuse(`${signer} does not have the role ${role}${hint}`);
  }
  const valid = withRole.filter((line) => lapseOf(line, atMs) === undefined);
  if (valid[0] === undefined) return refuse(`the key of ${signer} ${lapseOf(withRole[0], atMs)}`);
  const { name } = valid[0];
  const lineEndMs = Math.max(...valid.map(({ validBeforeMs }) => validBeforeMs));
  const endMs = Math.min(lineEndMs, certificate?.validBeforeMs ?? lineEndMs);
  // A certificate that never expires has the format's maximum timestamp.
  if (Number.isNaN(new Date(endMs).getTime())) return { key, signer: name };
  const credential = `the ${endMs === lineEndMs ? 'key' : 'certificate'} of ${name}`;
  const message = `${credential} ${expiredAt(endMs)}`;
  return { key, signer: name, signerExpiry: { atMs: endMs, credential, message } };
}

function unknownKey(key: SshKey): string {
  const what = key.certificate ? 'the authority or the principal of the certificate' : 'the key';
  return `${what} ${fingerprintOf(key)} is not in the operators file`;
}

function linesFor(key: SshKey, { signers }: Trust) {
  return signers.flatMap((signer) => {
    const name = principalOf(signer, key);
    return name === undefined ? [] : { ...signer, name };
  });
}

function lapseOf(
  { validAfterMs, validBeforeMs }: Pick<AllowedSigner, 'validAfterMs' | 'validBeforeMs'>,
  atMs: number,
): string | undefined {
  if (atMs < validAfterMs) return 'is not valid yet';
  return atMs < validBeforeMs ? undefined : expiredAt(validBeforeMs);
}

function expiredAt(atMs: number): string {
  return `expired at ${new Date(atMs).toISOString()}`;
}
