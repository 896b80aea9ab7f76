/**
 * The functions behind `tserf aws`.
 *
 * @experimental
 * @module
 */

export { OperationError } from '@tserf/core/internal';
export { type CheckOptions, checkAws } from './account/doctor.js';
export { policyCommands, policyFor } from './account/policy.js';
export { type AclRule, aclRuleText, type NetworkAcl } from './acl/acl.js';
export { type AclAuditOptions, auditAcls } from './acl/audit.js';
export { listAcls } from './acl/read-acls.js';
export type { ChangeOptions } from './api/change.js';
export { type Aws, type AwsOptions, connectAws, listRegions } from './api/client.js';
export type { QuotaSource } from './api/quotas.js';
export { requireManaged } from './api/tags.js';
export { type ClusterParts, findClusterParts } from './cluster/find.js';
export { type RemoveOptions, removeClusterParts } from './cluster/remove.js';
export { findImage, type Image, type ImageQuery, listImages } from './compute/images.js';
export {
  createKeyPair,
  importKeyPair,
  type KeyPair,
  listKeyPairs,
  type NewKeyPairOptions,
  removeKeyPair,
} from './compute/key-pairs.js';
export {
  findScalingGroup,
  type LaunchConfiguration,
  listLaunchConfigurations,
  listScalingGroups,
  type ScaledInstance,
  type ScalingGroup,
} from './compute/scaling.js';
export { changeInstances, consoleOutput, type InstanceChange } from './instances/change.js';
export {
  findInstances,
  type InstanceFilter,
  listInstances,
  type Selection,
} from './instances/find.js';
export type { Instance } from './instances/instance.js';
export { checkKeyFile, openSsh, type SshOptions } from './instances/ssh.js';
export { type Goal, type WaitOptions, waitForInstances } from './instances/wait.js';
export { type AgentUserData, agentUserData } from './launch/agent-user-data.js';
export { checkLaunch, type LaunchOptions, launchInstances } from './launch/launch.js';
export { type LaunchPlan, type LaunchSettings, planLaunch } from './launch/plan.js';
export {
  type Limit,
  type LimitService,
  limitServices,
  percentUsed,
} from './limits/limit.js';
export { readLimits } from './limits/read-limits.js';
export type { Audit, AuditOptions, Fix, RuleFinding } from './network/audit.js';
export { findDefaultVpc, listSubnets, listVpcs, type Subnet, type Vpc } from './network/vpcs.js';
export { auditGroups } from './sg/audit.js';
export { addRule, removeGroup, removeRule } from './sg/change-group.js';
export {
  createGossipGroup,
  type GossipGroup,
  type GossipGroupOptions,
  type GossipRules,
} from './sg/gossip-group.js';
export {
  type GroupRule,
  type Peer,
  type Permission,
  permissionText,
  type SecurityGroup,
} from './sg/group.js';
export { type PermissionText, parsePermission } from './sg/parse-permission.js';
export { findGroup, listGroups } from './sg/read-groups.js';
