/** The entry point `@tserf/rollout`: the plugin of a rollout kind. */

export type { FetchOptions } from './content/fetch.js';
export {
  defineRolloutPlugin,
  type RolloutPlugin,
  type RolloutPluginDefinition,
} from './plugin/define-plugin.js';
export type {
  FileSettings,
  ProposedUpdate,
  RolloutContext,
  RolloutFiles,
  RolloutFunctions,
  Rollouts,
} from './plugin/definition.js';
export { type FileRef, fileRefSchema, sha256Of } from './protocol/file-ref.js';
export { type Content, defineRolloutKind, type RolloutKind } from './protocol/kind.js';
export { type Spec, signedText, type Version, versionSha256 } from './protocol/spec.js';
export {
  type AcceptedSpec,
  type Resource,
  type ResourceHealth,
  type StepContext,
  StepError,
} from './resource/resource.js';
export { healthOf, serviceLog, serviceShape, stepError } from './resource/service.js';
