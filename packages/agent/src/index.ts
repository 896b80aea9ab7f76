export { readKeyringFile } from '@tserf/core/internal';
export { newToken } from './access/access.js';
export { isRight, unknownRight } from './access/rights.js';
export { type AgentConfig, defaultConfig } from './config/agent-config.js';
export { checkConfigFiles, type FileReport } from './config/check-files.js';
export { ConfigError, type ConfigErrorCode } from './config/config-error.js';
export { configJsonSchema } from './config/json-schema.js';
export { readSettings, resolveConfig } from './config/resolve-config.js';
export { type ShowOptions, showConfig } from './config/show-config.js';
export { handlerConfig } from './handlers/handler-config.js';
export type { LogRecord } from './log/log-record.js';
export type { TextSink } from './main/console/console.js';
export type { AgentFlags } from './main/flags.js';
export { type RunOptions, runAgent } from './main/run-agent.js';
export type { SignalSource } from './main/signals.js';
export { type AgentOptions, type StartOptions, startAgent } from './main/start-agent.js';
export type { Agent, AgentEnd } from './node/agent.js';
// For plugins that were written for version 0.1.
export * from './plugin.js';
export { type FindOptions, findAddresses } from './providers/find-addresses.js';
export {
  isProviderAddress,
  type JoinProvider,
  ProviderError,
} from './providers/provider-address.js';
export { dataFolder } from './system/data-dir.js';
export { AgentStartError } from './system/start-error.js';
