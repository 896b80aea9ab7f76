export { readKeyringFile } from '@tserf/core/internal';
export { newToken } from './access/access.js';
export { isRight, unknownRight } from './access/rights.js';
export type { Agent, AgentEnd } from './agent.js';
export { type AgentConfig, defaultConfig } from './config/agent-config.js';
export { checkConfigFiles, type FileReport } from './config/check-files.js';
export { ConfigError, type ConfigErrorCode } from './config/config-error.js';
export { duration } from './config/duration-schema.js';
export { configJsonSchema } from './config/json-schema.js';
export { readSettings, resolveConfig } from './config/resolve-config.js';
export { type ShowOptions, showConfig } from './config/show-config.js';
export type { TextSink } from './console/console.js';
export { createFolder } from './create-folder.js';
export { diskUsage, fromDisk } from './disk.js';
export type { AgentFlags } from './flags.js';
export { handlerConfig } from './handlers/handler-config.js';
export type { LogRecord } from './log-record.js';
export {
  defineHandler,
  type EventContext,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerFunctions,
  type HandlerLog,
  HandlerRequest,
} from './plugins/define-handler.js';
export { reasonOf } from './plugins/reason-of.js';
export {
  CommandError,
  type CommandOptions,
  runCommand,
} from './processes/run-command.js';
export { type JobOptions, runJob } from './processes/run-job.js';
export { type FindOptions, findAddresses } from './providers/find-addresses.js';
export {
  isProviderAddress,
  type JoinProvider,
  ProviderError,
} from './providers/provider-address.js';
export { type RunOptions, runAgent } from './run-agent.js';
export type { SignalSource } from './signals.js';
export { type AgentOptions, type StartOptions, startAgent } from './start-agent.js';
export { AgentStartError } from './start-error.js';
export type { RolloutReport } from './view/rollout-report.js';
