export { Cluster, type ClusterOptions } from './cluster/cluster.js';
export {
  ClusterError,
  type ClusterErrorCode,
  JoinError,
  KeysError,
} from './cluster/cluster-error.js';
export {
  type ClusterEvent,
  type ClusterEvents,
  type Json,
  type Payload,
  QueryEvent,
  QueryResponse,
  UserEvent,
} from './cluster/cluster-events.js';
export type { Logger } from './cluster/listeners.js';
export type {
  Query,
  QueryOptions,
  QueryResult,
  QueryUpdate,
} from './cluster/query.js';
export type { QueryResponder } from './cluster/responders.js';
export type { Coordinate } from './coordinates/coordinate.js';
export { distanceMs } from './coordinates/distance.js';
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
