export { type DeclaredCall, type DeclaredStream, defineCall } from './cluster/calls/define-call.js';
export type { RequestTarget } from './cluster/calls/key-route.js';
export type { Requests, ResponderOf, ResponseOf } from './cluster/calls/requests.js';
export type { RequestResponder } from './cluster/calls/responder.js';
export type { RequestOptions } from './cluster/calls/sent-requests.js';
export { Cluster, type ClusterOptions } from './cluster/cluster.js';
export {
  ClusterError,
  type ClusterErrorCode,
  JoinError,
  KeysError,
  RequestError,
  type RequestErrorCode,
  ResponderError,
} from './cluster/cluster-error.js';
export {
  type ClusterEvent,
  type ClusterEvents,
  IncomingRequest,
  type Json,
  type Payload,
  QueryEvent,
  QueryResponse,
  UserEvent,
} from './cluster/cluster-events.js';
export type { EventOptions } from './cluster/event-targets.js';
export type { Logger } from './cluster/listeners.js';
export { Owners } from './cluster/owners.js';
export type { OwnerOptions, OwnersListener, ReplicaOptions } from './cluster/ownership.js';
export type {
  Query,
  QueryOptions,
  QueryResult,
  QueryUpdate,
} from './cluster/query.js';
export type { QueryResponder } from './cluster/responders.js';
export type { Parsed, Schema, Unparsed } from './common/schema.js';
export type { Coordinate } from './coordinates/coordinate.js';
export type { LogLevel } from './engine/protocol.js';
export type {
  MemberEvent,
  MemberEventType,
  MemberStatus,
  SerfMember,
} from './serf/member.js';
export { type SerfOptions, serfDefaults } from './serf/options.js';
export type { KeyReport } from './serf/output.js';
export { type ProfileName, profiles, type SwimProfile } from './swim/options.js';
export type { Endpoint } from './wire/endpoint.js';
export type { TagChanges, Tags } from './wire/tags.js';
export type { NodeVersions } from './wire/versions.js';
