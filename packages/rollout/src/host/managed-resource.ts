import type { VersionSpec } from '../protocol/spec.js';
import type {
  Overlap,
  Preview,
  ResourceHealth,
  Restoration,
  StepContext,
} from '../resource/resource.js';

/** The context that the engine passes to a step. */
export type EngineStep = Omit<StepContext, 'fetchFiles'>;

/**
 * The engine's view of a `Resource`, with defaults filled in. Steps only receive specs that
 * `refuses` has accepted.
 */
export interface ManagedResource {
  /**
   * Returns the reason that this node rejects a spec, if any. The spec's content is untrusted,
   * because it comes from another member.
   */
  refuses(spec: VersionSpec): Promise<string | undefined>;
  /** Names what a newer version has added to the spec's content, if anything. */
  unsupported?(spec: VersionSpec, node: string): Promise<string | undefined>;
  prepare(spec: VersionSpec, step: EngineStep): Promise<void>;
  readonly migrate?: ((spec: VersionSpec, step: EngineStep) => Promise<void>) | undefined;
  hasMigration?(content: VersionSpec['content']): boolean;
  activate(spec: VersionSpec, step: EngineStep): Promise<void>;
  restore(spec: VersionSpec | undefined, step: EngineStep): Promise<Restoration>;
  start(spec: VersionSpec | undefined, step: EngineStep): Promise<void>;
  readonly startCompanions?: ((spec: VersionSpec, step: EngineStep) => Promise<void>) | undefined;
  readonly stop?: ((signal: AbortSignal) => Promise<void>) | undefined;
  confirm?(spec: VersionSpec): Promise<void>;
  readonly service: string | undefined;
  readonly health: ResourceHealth | undefined;
  readonly companions?: ReadonlyMap<string, ResourceHealth> | undefined;
  readonly drainMs: number | undefined;
  readonly port?: number | undefined;
  readonly overlap?: Overlap<VersionSpec, EngineStep> | undefined;
  prune(specs: readonly VersionSpec[]): Promise<void>;
  find(version: string): Promise<VersionSpec['content'] | undefined>;
  isEmpty?(): Promise<boolean | undefined>;
  difference?(spec: VersionSpec): Promise<string | undefined>;
  verify?(spec: VersionSpec, signal: AbortSignal): Promise<string | undefined>;
  describeUndo?(spec: VersionSpec | undefined): Promise<string | undefined>;
  warning?(): Promise<string | undefined>;
  preview?(spec: VersionSpec, step: EngineStep): Promise<Preview | undefined>;
  isStale?(spec: VersionSpec): Promise<boolean>;
}
