/**
 * The signer itself, for plugins that verify signed commands on their own. It is a separate entry
 * point because loading the cryptography would slow down every command.
 *
 * @experimental
 * @module
 */

export { configDir, systemConfigDir } from './config-dir.js';
export { findIdentities } from './identities.js';
export { askAllOperators, type NodeReport } from './operator-reports.js';
export {
  askOperators,
  type FindSignerOptions,
  findSigner,
  NoKeyError,
  signCommand,
  type Unsigned,
} from './signer.js';
