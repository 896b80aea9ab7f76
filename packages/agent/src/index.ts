/**
 * Runs and configures agents. Plugins should import `@tserf/agent/plugin` instead.
 *
 * @example
 * ```ts
 * import { startAgent } from '@tserf/agent';
 *
 * const agent = await startAgent({ node: 'web-1', tags: { role: 'web' } });
 * await agent.join(['10.0.0.5']);
 * console.log(agent.members());
 * await agent.leave();
 * await agent.shutdown();
 * ```
 *
 * @experimental
 * @module
 */

export { readKeyringFile } from '@tserf/core/internal';
export { newToken } from './auth/access.js';
export { isPermission, unknownPermission } from './auth/permissions.js';
export { ConfigError, type ConfigErrorCode } from './config/config-error.js';
export type { SettingPath } from './config/setting.js';
export { type FindOptions, findAddresses } from './discovery/providers/find-addresses.js';
export { handlerConfig } from './handlers/handler-config.js';
export type { HandlerEntry } from './handlers/handler-schema.js';
export { type AgentConfig, defaultConfig, type SettingsLayer } from './main/config/agent-config.js';
export {
  type CheckFilesOptions,
  checkConfigFiles,
  type FileReport,
} from './main/config/check-files.js';
export { editorSchema } from './main/config/editor-schema.js';
export { secretsIn } from './main/config/exposed-secrets.js';
export type { AgentFlags } from './main/config/flags.js';
export { readGivenLayers } from './main/config/read-layers.js';
export {
  readConfig,
  readSettings,
  resolveConfig,
  resolveLayers,
} from './main/config/resolve-config.js';
export { defaultNodeName } from './main/config/saved-name.js';
export { type ShowOptions, showConfig } from './main/config/show-config.js';
export { requireLiterals } from './main/config/unresolved.js';
export type { TextSink } from './main/console/console.js';
export { type RunOptions, runAgent } from './main/run-agent.js';
export type { Agent } from './main/services.js';
export type { SignalSource } from './main/signals.js';
export { type AgentOptions, type StartOptions, startAgent } from './main/start-agent.js';
export type { AgentExit } from './node/agent.js';
export { keyringQuery } from './node/keyring-protocol.js';
export { isProviderAddress, ProviderError } from './node/provider-address.js';
export { PluginError } from './plugins/load-plugin.js';
export { dataDirOf } from './system/data-dir.js';
export type { LogRecord } from './system/log/log-record.js';
export { AgentStartError, type AgentStartErrorCode } from './system/start-error.js';
