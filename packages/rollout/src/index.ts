export {
  deployKind,
  specFlags,
  specOf,
  pushKind,
  rolloutCommands,
  startRollout,
} from './commands/define-command.js';
export { countNodes } from './commands/progress-text.js';
export type { Request } from './commands/submit.js';
export type { FetchOptions } from './content/fetch.js';
export { IncomingFile } from './content/file-store.js';
export { FileTransfer } from './content/file-transfer.js';
export type { Progress } from './coordinator/rollout.js';
export { RolloutPlugin, versionSha256 } from './plugin/runtime.js';
export { type FileRef, fileRefSchema, sha256Of } from './protocol/file-ref.js';
export { onCommand, problemsOf } from './protocol/message-size.js';
export type { HistoryEntry } from './protocol/messages.js';
export {
  commandSchemas,
  specCommandShape,
  type RolloutCommand,
  type SigningRule,
  type StatusReport,
} from './protocol/requests.js';
export type { Spec, Version } from './protocol/spec.js';
export { type HealthCheck, type Resource, type StepContext, StepError } from './resource/resource.js';
export { healthOf, serviceShape, stepError } from './resource/service.js';
