import type { Spec } from '../protocol/spec.js';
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
  refuses(spec: Spec): Promise<string | undefined>;
  /** Names what a newer version has added to the spec's content, if anything. */
  unsupported?(spec: Spec, node: string): Promise<string | undefined>;
  prepare(spec: Spec, step: EngineStep): Promise<void>;
  readonly migrate?: ((spec: Spec, step: EngineStep) => Promise<void>) | undefined;
  hasMigration?(content: NonNullable<Spec['content']>): boolean;
  activate(spec: Spec, step: EngineStep): Promise<void>;
  restore(spec: Spec | undefined, step: EngineStep): Promise<Restoration>;
  start(spec: Spec | undefined, step: EngineStep): Promise<void>;
  readonly startCompanions?: ((spec: Spec, step: EngineStep) => Promise<void>) | undefined;
  readonly stop?: ((signal: AbortSignal) => Promise<void>) | undefined;
  confirm?(spec: Spec): Promise<void>;
  readonly service: string | undefined;
  readonly health: ResourceHealth | undefined;
  readonly companions?: ReadonlyMap<string, ResourceHealth> | undefined;
  readonly drainMs: number | undefined;
  readonly port?: number | undefined;
  readonly overlap?: Overlap<Spec, EngineStep> | undefined;
  prune(specs: readonly Spec[]): Promise<void>;
  find(version: string): Promise<Spec['content']>;
  isEmpty?(): Promise<boolean>;
  difference?(spec: Spec): Promise<string | undefined>;
  verify?(spec: Spec, signal: AbortSignal): Promise<string | undefined>;
  describeUndo?(spec: Spec | undefined): Promise<string | undefined>;
  warning?(): Promise<string | undefined>;
  preview?(spec: Spec, step: EngineStep): Promise<Preview | undefined>;
  isStale?(spec: Spec): Promise<boolean>;
}
