/**
 * Rollout kinds, the schemas of everything that crosses a process boundary, and the client side of
 * a rollout (see {@link Operator}). Importing it does not load the engine.
 *
 * @experimental
 * @module
 */

export {
  NoReleaseError,
  Operator,
  type OperatorOptions,
  StoppedError,
  type SubmitOptions,
} from './client/operator.js';
export { readProgress, readStatus, requestsOf } from './client/requests.js';
export {
  type AskForHistory,
  type DistinctLog,
  distinctLogs,
  fetchEntries,
} from './history/fetch-entries.js';
export type { Auxiliaries } from './protocol/auxiliary.js';
export { sha256Schema } from './protocol/content.js';
export type { ControlVerb } from './protocol/control.js';
export type { DryRun } from './protocol/dry-run.js';
export { type Signed, signedSchema, signedText } from './protocol/envelope.js';
export {
  type HistoryEntry,
  historyEntrySchema,
  isInEffect,
  isRolloutAction,
  provisionalId,
  withoutCorrected,
} from './protocol/history.js';
export {
  type Content,
  defineRolloutKind,
  type RolloutKind,
  type RolloutKindDefinition,
  type RolloutProtocol,
  rolloutProtocol,
  rolloutTrait,
} from './protocol/kind.js';
export { batchSize, type Plan, planSchema } from './protocol/plan.js';
export { compare as compareSpecs } from './protocol/precedence.js';
export { type NodeState, type Progress, progressSchema } from './protocol/progress.js';
export { readSpec, readVersionSpec } from './protocol/read-spec.js';
export type { Change, EngineRequests } from './protocol/requests.js';
export type { RollbackProposal } from './protocol/rollback.js';
export { commonSpecSchema, type Spec, type Version, type VersionSpec } from './protocol/spec.js';
export { type RolloutRef, type Status, statusSchema } from './protocol/status.js';
export type { ExpectedStops, StopOutcome } from './protocol/stop.js';
export { type Sync, syncOf, syncSchema } from './protocol/sync.js';
export {
  kindNamesSchema,
  localViewSchema,
  rolloutViewSchema,
  specViewSchema,
  type View,
  viewSchema,
} from './protocol/view.js';
