/**
 * The main tasks of `tserf aws`, as functions.
 *
 * @experimental
 * @module
 */

export { OperationError } from '@tserf/core/internal';
export { type AclAuditOptions, auditAcls } from './acl/audit.js';
export { type Aws, type AwsOptions, connectAws } from './api/client.js';
export { type ClusterParts, findClusterParts } from './cluster/find.js';
export { type RemoveOptions, removeClusterParts } from './cluster/remove.js';
export { importKeyPair, type NewKeyPairOptions } from './compute/key-pairs.js';
export { changeInstances } from './instances/change.js';
export { type InstanceFilter, listInstances } from './instances/find.js';
export type { Instance } from './instances/instance.js';
export { type WaitOptions, waitForInstances } from './instances/wait.js';
export { type AgentUserData, agentUserData } from './launch/agent-user-data.js';
export { type LaunchOptions, launchInstances } from './launch/launch.js';
export type { LaunchSettings } from './launch/plan.js';
export type { Limit } from './limits/limit.js';
export { readLimits } from './limits/read-limits.js';
export type { Audit, AuditOptions } from './network/audit.js';
export { auditGroups } from './sg/audit.js';
export { createGossipGroup, type GossipGroup, type GossipGroupOptions } from './sg/gossip-group.js';
