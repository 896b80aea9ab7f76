export type { Request } from './commands/rollout-orders.js';
export { countNodes } from './commands/rollout-view.js';
export {
  deployKind,
  orderFlags,
  orderOf,
  pushKind,
  rolloutCommands,
  startRollout,
} from './commands/rollouts.js';
export { isDiskFull, writingTo } from './content/disk-full.js';
export type { FetchOptions } from './content/fetch.js';
export { type FileRef, fileRefSchema, sha256Of } from './content/file-ref.js';
export { Draft } from './content/file-store.js';
export { FileTransfer } from './content/file-transfer.js';
export {
  commandSchemas,
  orderCommandShape,
  type RolloutCommand,
  type SigningRule,
  type StatusReport,
} from './engine/commands.js';
export { type Health, type Item, type StepContext, StepError } from './engine/item.js';
export { onCommand, problemsOf } from './engine/json.js';
export type { HistoryEntry } from './engine/messages.js';
export type { Order, Version } from './engine/order.js';
export { RolloutPlugin, versionSha256 } from './engine/plugin.js';
export type { Progress } from './engine/rollout.js';
export { healthOf, serviceShape, stepError } from './engine/service.js';
