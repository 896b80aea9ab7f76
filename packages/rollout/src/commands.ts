/**
 * Builds the CLI commands for a rollout kind. Start with {@link defineRolloutCommand}.
 *
 * @experimental
 * @module
 */

export { defineRolloutCommand } from './commands/define-command.js';
export type {
  NodeDetails,
  RolloutCommandDefinition,
  StatusDetails,
  Update,
  UpdateContext,
  UpdateSession,
} from './commands/definition.js';
export { planOf, planProblem, restartFlags } from './commands/flags.js';
export { followRollout, rolloutResult, watchRollout } from './commands/follow.js';
export { resultText } from './commands/progress-text.js';
export { askNodeStatuses, resourceHint } from './commands/status.js';
export { Submitter } from './commands/submit.js';
export {
  chunkBytes,
  type Entry,
  type FileEntry,
  ManifestError,
  type ManifestLimits,
  manifestMode,
  sha256Of,
} from './manifest/manifest.js';
export { ManifestBudget } from './manifest/validate.js';
export { applyIgnoreFiles } from './source/apply-ignore-files.js';
export { type ChunkSource, FileSet } from './source/file-set.js';
export { guessMode } from './source/guess-mode.js';
export { isMacMetadata } from './source/mac-metadata.js';
export { readDirectory } from './source/read-directory.js';
