/** The entry point `@tserf/rollout/protocol`: kinds, and the schema of everything that crosses a process boundary. It loads no engine. */

export { type FileRef, fileRefSchema, sha256Schema } from './protocol/file-ref.js';
export {
  type Content,
  defineRolloutKind,
  type RolloutKind,
  type RolloutKindDefinition,
  type RolloutProtocol,
  rolloutProtocol,
  rolloutTrait,
} from './protocol/kind.js';
export { type HistoryEntry, historyEntrySchema } from './protocol/messages.js';
export { type NodeState, type Progress, progressSchema } from './protocol/progress.js';
export { rollbackPlan, type Status, statusSchema } from './protocol/requests.js';
export { type Spec, specSchema, type Version } from './protocol/spec.js';
export {
  kindNamesSchema,
  localViewSchema,
  rolloutViewSchema,
  specViewSchema,
  type View,
  viewSchema,
} from './protocol/view.js';
