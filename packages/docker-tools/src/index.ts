/**
 * Runs clusters in Docker containers, injects faults into them, and inspects their network.
 *
 * @experimental
 * @module
 */

export { OperationError } from '@tserf/core/internal';
export {
  type Fault,
  type Rehearsal,
  type RehearsalOptions,
  rehearseFailure,
} from './chaos/rehearse.js';
export type { TimedSighting } from './chaos/watch.js';
export { clusterHeal, clusterScale } from './cluster/change.js';
export { clusterDown } from './cluster/down.js';
export { type ClusterStatus, clusterStatus, type NodeStatus } from './cluster/status.js';
export { clusterUp, type UpOptions } from './cluster/up.js';
export type { EngineOptions } from './engine/endpoint.js';
export { connectEngine, type Engine } from './engine/engine.js';
export { auditFirewall } from './firewall/audit.js';
export type { FirewallFinding } from './firewall/finding.js';
export { buildOwnImage, type OwnImageOptions } from './image/own-image.js';
export { type Cluster, type ClusterNode, listClusters } from './inventory/find.js';
export type { ClusterSettings } from './inventory/settings.js';
export { type Capture, type CapturedPacket, type ListenOptions, listen } from './listen/listen.js';
export type { ListenTarget } from './listen/listening-point.js';
export { type MapOptions, type MapRow, mapContainers } from './network/container-map.js';
export { type PingOptions, type PingResult, pingContainer } from './network/ping.js';
