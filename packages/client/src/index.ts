export {
  type AskMembersOptions,
  askMembers,
  type MemberReplies,
  outputsOf,
} from './calls/ask-members.js';
export {
  type CallSpec,
  type DeclaredQuery,
  type DeclaredRequest,
  defineProtocol,
  type InputOf,
  type OneWayQuery,
  type OutputOf,
  type Parsed,
  type Permission,
  type Protocol,
  type Schema,
  type TwoWayQuery,
  type Unparsed,
} from './calls/define-protocol.js';
export type { Asker, AskOptions, Reply, RequestOptions } from './calls/send.js';
export { inputDigest } from './calls/wire.js';
export { Client, type ConnectOptions, type MemberFilter, type QueryOptions } from './rpc/client.js';
export type { CallOptions } from './rpc/connection.js';
export { KeyError } from './rpc/key-error.js';
export type { RecordStream } from './rpc/record-stream.js';
export {
  type CoordinateRecord,
  type EventRecord,
  type GaugeRecord,
  type HandlerRecord,
  type KeyReport,
  type MemberEventRecord,
  type MemberRecord,
  type Payload,
  type QueryEventRecord,
  type QueryUpdate,
  type Received,
  type ReloadReport,
  readHandlers,
  type Stats,
  type UserEventRecord,
} from './rpc/records.js';
export { CallError, type CallErrorCode, RpcError, type RpcErrorCode } from './wire/rpc-error.js';
export { isSocketPath } from './wire/sockets.js';
