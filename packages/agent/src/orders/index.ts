/** The entry point `@tserf/agent/orders`: the format of signed orders, for programs that give or check them. */

export { type AuditEntry, type AuditRecord, recordedItem } from './audit-log.js';
export { type AuditPage, auditSubject } from './audit-page.js';
export type { OperatorsReport } from './open-operators.js';
export { type Expected, isTooEarly, Operators, type OrderPolicy } from './operators.js';
export { roleMistakes } from './role-mistakes.js';
export {
  joinOrder,
  type OrderFields,
  orderLifeMs,
  readOrderFields,
  roleFor,
  type Subject,
  signedOrderLimit,
  splitOrder,
} from './signed-order.js';
export { payloadHash, wrapPayload } from './signed-payload.js';
export { fingerprintOf, isSignedBy, readKey, readKeyLine, type SshKey } from './ssh/key.js';
export { readSignature } from './ssh/signature.js';
export { newTickets, ticketRefusal } from './tickets.js';
export { parseTrust, readTrustFiles, type TrustFiles } from './trust-files.js';
export { checkKey, type Trust, type Verdict, verifyOrder } from './verify-order.js';
