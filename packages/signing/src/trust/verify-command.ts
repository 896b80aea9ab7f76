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

/** Who may sign what: the content of the files `operators` and `revoked_keys`. */
export interface Trust {
  readonly signers: readonly AllowedSigner[];
  readonly revoked: readonly SshKey[];
}

/** The result of checking a command. */
export interface Verdict {
  /** Why the command must not be carried out; undefined if it may. */
  readonly refusal?: string | undefined;
  /** The refusal means that, by this node's clock, the command has not been signed yet. */
  readonly isTooEarly?: boolean;
  /** What the command says, and the name of the person. Both are present only if an operator has really signed it. */
  readonly command?: SignedCommand | undefined;
  readonly signer?: string | undefined;
  /** The fingerprint of the key in the signature. */
  readonly key?: string | undefined;
  /** When the signer loses the role, by its certificate or by `valid-before`. Absent if it never does, and with a `refusal` of the key. */
  readonly signerExpiry?: SignerExpiry | undefined;
}

/** The end of a signer's role. */
export interface SignerExpiry {
  /** Milliseconds since the epoch. */
  readonly atMs: number;
  /** What to tell people from then on: `the certificate of bob expired at …`. */
  readonly message: string;
}

/**
 * Checks that an operator has signed a command, and had the role for it at the time that the command names. The text may be anything. The
 * result does not depend on the node or its clock: `Operators` checks the rest.
 *
 * @param alsoFor Further resources for which the signer needs the role of the command's action.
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
  if (command === undefined) return { refusal: 'the command cannot be read' };
  try {
    const signature = readSignature(bytes);
    const key = fingerprintOf(signature.key);
    // First, so that a stranger cannot choose an expensive key for this node to compute with.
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

/** Whether a key has a role at a time, in milliseconds since the epoch. */
export function checkKey(sshKey: SshKey, role: string, atMs: number, trust: Trust): Verdict {
  return checkRoles(sshKey, expandRole(role), atMs, trust);
}

/** The first refusal, or else the verdict on the role that expires first. */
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
  // A certificate without a limit has the highest time that its format allows.
  if (Number.isNaN(new Date(endMs).getTime())) return { key, signer: name };
  const what = endMs === lineEndMs ? 'key' : 'certificate';
  const message = `the ${what} of ${name} ${expiredAt(endMs)}`;
  return { key, signer: name, signerExpiry: { atMs: endMs, message } };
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
