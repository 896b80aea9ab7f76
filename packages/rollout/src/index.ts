/**
 * Builds the agent plugin for a rollout kind. Declare the kind with {@link defineRolloutKind}, then
 * implement it with {@link defineRolloutPlugin}.
 *
 * @experimental
 * @module
 */

export type { FileChange } from './manifest/changes.js';
export type { ExternalLink } from './manifest/links.js';
export { type Entry, type ManifestLimits, sha256Of } from './manifest/manifest.js';
export {
  defineRolloutPlugin,
  type RolloutPlugin,
  type RolloutPluginDefinition,
} from './plugin/define-plugin.js';
export type {
  ProposedUpdate,
  RolloutContext,
  RolloutFunctions,
  Rollouts,
  StoredRollouts,
} from './plugin/definition.js';
export { sha256Schema } from './protocol/content.js';
export { signedText } from './protocol/envelope.js';
export { type Content, defineRolloutKind, type RolloutKind } from './protocol/kind.js';
export {
  isKept,
  manifestOf,
  type Spec,
  type SpecOf,
  type Version,
  type VersionSpec,
} from './protocol/spec.js';
export type { FetchOptions, Files, InstallOptions, RepairOptions } from './resource/files.js';
export {
  type AcceptedSpec,
  ContentUnavailableError,
  InterruptedStepError,
  type Overlap,
  type Preview,
  type Resource,
  type ResourceHealth,
  type Restoration,
  type StepContext,
  StepError,
} from './resource/resource.js';
export { runStepCommand } from './resource/restart-markers.js';
export { healthOf, lastLines, serviceLog, serviceShape, stepError } from './resource/service.js';
export type { StoredEntry } from './store/jobs.js';
export type { Difference } from './store/tree-reader.js';
