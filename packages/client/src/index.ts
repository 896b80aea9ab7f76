export { Client, type ConnectOptions, type MemberFilter, type QueryOptions } from './rpc/client.js';
export type { CallOptions } from './rpc/connection.js';
export type { RecordStream } from './rpc/record-stream.js';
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
} from './rpc/records.js';
export { KeyError, RpcError, type RpcErrorCode } from './rpc/rpc-error.js';
export { isSocketPath } from './wire/sockets.js';
