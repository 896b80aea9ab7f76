/**
 * The functions behind `tserf docker`.
 *
 * @experimental
 * @module
 */

export { OperationError } from '@tserf/core/internal';
export {
  type Fault,
  previewRehearsal,
  type Recovery,
  type RecoveryOptions,
  type Rehearsal,
  type RehearsalOptions,
  rehearseFailure,
  watchRecovery,
} from './chaos/rehearse.js';
export type { TimedSighting } from './chaos/watch.js';
export { clusterHeal, clusterScale } from './cluster/change.js';
export { clusterDown } from './cluster/down.js';
export { parseKeys } from './cluster/keys.js';
export {
  type PlannedStep,
  previewDown,
  previewHeal,
  previewScale,
  previewUp,
} from './cluster/preview.js';
export { type ClusterStatus, clusterStatus, type NodeStatus } from './cluster/status.js';
export { clusterUp, type UpOptions } from './cluster/up.js';
export { checkEngine, checkMachine, type Machine } from './engine/doctor.js';
export { connectEngine, type EngineOptions, engineIn } from './engine/engine.js';
export { auditFirewall, firewallRules } from './firewall/audit.js';
export type { FindingId, FirewallFinding } from './firewall/finding.js';
export type { AddressKind, RulesRead } from './firewall/read-rules.js';
export type { Rule, RuleTable } from './firewall/rules.js';
export type { PullPolicy, TransferOptions } from './image/docker-cli.js';
export { copyInstalledPackages, findPackage } from './image/installed-packages.js';
export { buildOwnImage, type OwnImageOptions, ownImage, ownImageName } from './image/own-image.js';
export {
  type Cluster,
  type ClusterNode,
  findCluster,
  listClusters,
  listCreated,
  type PublishedPort,
} from './inventory/find.js';
export type { ClusterSettings, Publishable } from './inventory/settings.js';
export { captureHeader } from './listen/capture-reader.js';
export { type GossipNote, gossipText } from './listen/gossip.js';
export { type Capture, type CapturedPacket, type ListenOptions, listen } from './listen/listen.js';
export type { ListenTarget } from './listen/listening-point.js';
export { type MapOptions, type MapRow, mapContainers } from './network/container-map.js';
export type { Traffic } from './network/host-interfaces.js';
export { findNetwork, listNetworks, type Network } from './network/networks.js';
export { type PingOptions, type PingResult, pingContainer } from './network/ping.js';
export { type InitOptions, initCluster } from './setup/init.js';
export {
  compareSetup,
  formatSetupDb,
  parseSetupDb,
  type Setup,
  type SetupRow,
} from './setup/setup-db.js';
export { refreshSetup } from './setup/write-setup.js';
