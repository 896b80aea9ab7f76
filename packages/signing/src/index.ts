/** The entry point `@tserf/signing`: the format of signed orders, for programs that give or check them. */

export {
  joinOrder,
  type OrderFields,
  orderLifeMs,
  readOrderFields,
  roleFor,
  type Subject,
  signedOrderLimit,
  splitOrder,
} from './commands/signed-order.js';
export { payloadHash, unwrapPayload, wrapPayload } from './commands/signed-payload.js';
export { newTickets, ticketRefusal } from './commands/tickets.js';
export { fingerprintOf, isSignedBy, readKey, readKeyLine, type SshKey } from './ssh/key.js';
export { readSignature } from './ssh/signature.js';
export { roleMistakes } from './trust/role-mistakes.js';
export { parseTrust, readTrustFiles, type TrustFiles } from './trust/trust-files.js';
export { checkKey, type Trust, type Verdict, verifyOrder } from './trust/verify-order.js';
export {
  type AuditEntry,
  type AuditPage,
  type AuditRecord,
  auditSubject,
  recordedItem,
} from './verifier/audit.js';
export type { OperatorsReport } from './verifier/operators.js';
export {
  type Expected,
  expiry,
  isTooEarly,
  Operators,
  type OrderPolicy,
} from './verifier/operators.js';
