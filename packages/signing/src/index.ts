/**
 * The format of signed commands, for code that creates or verifies them.
 *
 * @example
 * ```ts
 * import { parseTrust, readTrustFiles, verifyCommand } from '@tserf/signing';
 *
 * const trust = parseTrust(await readTrustFiles({ operators: '/etc/tserf/operators' }));
 * const { signer, command, refusal } = verifyCommand(signedText, trust);
 * console.log(refusal ?? `${signer} signed ${command?.action}`);
 * ```
 *
 * @experimental
 * @module
 */

export { commandJson, featureRefusal } from './commands/features.js';
export {
  commandLifetimeMs,
  joinSignedText,
  parseCommand,
  roleFor,
  type SignedCommand,
  type Subject,
  signedTextLimit,
  splitSignedText,
} from './commands/signed-command.js';
export { payloadHash, unwrapPayload, wrapPayload } from './commands/signed-payload.js';
export { newTickets, ticketRefusal } from './commands/tickets.js';
export { Ed25519Key } from './ssh/ed25519-key.js';
export {
  fingerprintOf,
  isSignedBy,
  readKey,
  readKeyLine,
  rfc4716Problem,
  type SshKey,
} from './ssh/key.js';
export { parsePrivateKey } from './ssh/private-key.js';
export { sshStrings } from './ssh/reader.js';
export { readSignature, signatureWithKey } from './ssh/signature.js';
export { roleProblems } from './trust/role-problems.js';
export {
  preconditionOf,
  readStamp,
  readStampedFiles,
  type Stamp,
  withoutStamps,
  withPrecondition,
  withStamp,
} from './trust/stamp.js';
export {
  isTrustFiles,
  parseTrust,
  readTrustFiles,
  type TrustFiles,
  trustSizeProblem,
} from './trust/trust-files.js';
export {
  checkKey,
  requireLasting,
  type SignerExpiry,
  type Trust,
  type Verdict,
  verifyCommand,
} from './trust/verify-command.js';
export {
  type AuditEntry,
  type AuditRecord,
  parseAuditRecord,
  recordedResource,
} from './verifier/audit.js';
export type { OperatorsHost } from './verifier/operators.js';
export {
  type Expected,
  expiry,
  Operators,
  type SigningPolicy,
} from './verifier/operators.js';
export {
  noOperatorsResponse,
  type OperatorsReport,
  operatorsQuery,
  parseOperatorsReport,
} from './verifier/operators-report.js';
