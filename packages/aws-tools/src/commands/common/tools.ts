// What the commands call. They import it lazily, because it loads the AWS SDK.
export { checkAws } from '../../account/doctor.js';
export { describeAccount } from '../../account/identity.js';
export { aclRuleText } from '../../acl/acl.js';
export { auditAcls } from '../../acl/audit.js';
export { listAcls } from '../../acl/read-acls.js';
export { connectAws, listRegions } from '../../api/client.js';
export { requireManaged } from '../../api/tags.js';
export { findClusterParts } from '../../cluster/find.js';
export { removeClusterParts } from '../../cluster/remove.js';
export { findImage, listImages } from '../../compute/images.js';
export {
  createKeyPair,
  importKeyPair,
  listKeyPairs,
  removeKeyPair,
} from '../../compute/key-pairs.js';
export {
  findScalingGroup,
  listLaunchConfigurations,
  listScalingGroups,
} from '../../compute/scaling.js';
export { changeInstances, consoleOutput } from '../../instances/change.js';
export { findInstances, listInstances } from '../../instances/find.js';
export { checkKeyFile, openSsh } from '../../instances/ssh.js';
export { waitForInstances } from '../../instances/wait.js';
export { agentUserData, externalKeyOf } from '../../launch/agent-user-data.js';
export { downloadWarnings } from '../../launch/download-warnings.js';
export { checkLaunch, launchInstances } from '../../launch/launch.js';
export {
  fitsMetadata,
  planLaunch,
  userDataLimitBytes,
  userDataTooLarge,
} from '../../launch/plan.js';
export { limitServices, percentUsed } from '../../limits/limit.js';
export { readLimits } from '../../limits/read-limits.js';
export { listSubnets, listVpcs } from '../../network/vpcs.js';
export { auditGroups } from '../../sg/audit.js';
export { addRule, removeGroup, removeRule } from '../../sg/change-group.js';
export { createGossipGroup } from '../../sg/gossip-group.js';
export { permissionText } from '../../sg/group.js';
export { parsePermission } from '../../sg/parse-permission.js';
export { findGroup, listGroups } from '../../sg/read-groups.js';
