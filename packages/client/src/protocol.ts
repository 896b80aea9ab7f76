/**
 * The parts of Serf's RPC protocol (protocol/rpc) that the client and the agent's RPC server share.
 * This entry point is not stable and may change in any release.
 *
 * @module
 */

export type { CallAddress, CallKind } from './calls/define-protocol.js';
export { askerOver, requestOutput } from './calls/send.js';
export {
  bodyDigest,
  type CallBody,
  callBody,
  declaredInput,
  declaredQueryPrefix,
  decodeQuery,
  decodeReply,
  encodeFailure,
  encodeQuery,
  encodeSuccess,
  type Failure,
  inputDigest,
  parseInput,
  parseWireName,
  type QueryAddress,
  readInputLimitBytes,
  signedResource,
  unknownParts,
  wireName,
} from './calls/wire.js';
export { readHandlers } from './rpc/records.js';
export {
  commandsWithReply,
  type EventResult,
  eventResultsQuery,
  extensionsVersion,
  handlersQuery,
  isMemberEventType,
  type MemberEventType,
  memberEventTypes,
  parseEventResults,
  protocolVersion,
  refusals,
} from './wire/commands.js';
export {
  bool,
  bytes,
  count,
  encode,
  encodeMessage,
  encodeShared,
  type Fields,
  fields,
  list,
  map,
  number,
  optional,
  text,
  type Unsigned64,
  unsigned64,
} from './wire/fields.js';
export { ObjectReader } from './wire/object-reader.js';
export { ownerTokenFile } from './wire/owner-token.js';
export { isPrivateDir, isSocketPath, privateDirs, privateSocketName } from './wire/sockets.js';
