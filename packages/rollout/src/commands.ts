/** The entry point `@tserf/rollout/commands`: the command line of a rollout kind. */

export { defineRolloutCommand } from './commands/define-command.js';
export type {
  RolloutCommandDefinition,
  Update,
  UpdateContext,
  UpdateSession,
} from './commands/definition.js';
export {
  chunkBytes,
  type Entry,
  type FileEntry,
  ManifestError,
  type ManifestLimits,
  manifestMode,
  sha256Of,
} from './manifest/manifest.js';
export { Budget } from './manifest/validate.js';
export { type ChunkSource, FileSet } from './source/file-set.js';
export { readDirectory } from './source/read-directory.js';
