export { Client, type ConnectOptions, type MemberFilter, type QueryOptions } from './client.js';
export type { CallOptions } from './connection.js';
export type { RecordStream } from './record-stream.js';
export {
  type CoordinateRecord,
  type EventRecord,
  type HandlerRecord,
  type KeyReport,
  type MemberEventRecord,
  type MemberRecord,
  type Payload,
  type QueryEventRecord,
  type QueryUpdate,
  type Received,
  readHandlers,
  type Stats,
  type UserEventRecord,
} from './records.js';
export { KeyError, RpcError, type RpcErrorCode } from './rpc-error.js';
export { isSocketPath } from './sockets.js';
