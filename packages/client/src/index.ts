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
export { Client, type ConnectOptions, type MemberFilter, type QueryOptions } from './rpc/client.js';
export type { CallOptions } from './rpc/connection.js';
export { KeyError } from './rpc/key-error.js';
export type { RecordStream } from './rpc/record-stream.js';
export type {
  CoordinateRecord,
  EventRecord,
  GaugeRecord,
  HandlerRecord,
  KeyReport,
  MemberEventRecord,
  MemberRecord,
  Payload,
  QueryEventRecord,
  QueryUpdate,
  Received,
  ReloadReport,
  Stats,
  UserEventRecord,
} from './rpc/records.js';
export { CallError, type CallErrorCode, RpcError, type RpcErrorCode } from './wire/rpc-error.js';
