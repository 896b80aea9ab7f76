import type { Schema, StateCheckContext } from '@tserf/agent/experimental';
import type { HandlerContext, HandlerDefinition, OptionsReview } from '@tserf/agent/plugin';
import type { MemberEvent } from '@tserf/core';
import type { ManifestLimits } from '../manifest/manifest.js';
import type { Content, RolloutKind } from '../protocol/kind.js';
import type { Spec, SpecOf, VersionSpec } from '../protocol/spec.js';
import type { Status } from '../protocol/status.js';
import type { Files } from '../resource/files.js';
import type { Resource } from '../resource/resource.js';
import type { StoredEntry } from '../store/jobs.js';

type MaybePromise<T> = T | Promise<T>;

/** The context of a rollout plugin. Its options always include `unsigned`. */
export type RolloutContext<Options = unknown> = HandlerContext<
  Options & { readonly unsigned: boolean }
>;

/**
 * An update proposed to the coordinator. It is unverified, because anyone with the `plugin:NAME`
 * permission can send one.
 */
export interface ProposedUpdate {
  readonly resource: string;
  readonly version: string;
  /** The content as the command sent it, including `manifest` if there are files. */
  readonly content: Content;
  /** The uploaded files, if any. */
  readonly files: Files | undefined;
  readonly params: Readonly<Record<string, unknown>>;
  /** Tells the operator how the update was resolved, before it is signed. */
  remark(text: string): void;
}

/**
 * Access to this plugin's rollouts on this node. Except for `files`, it can only be used after
 * `setup` has returned.
 */
export interface Rollouts {
  /**
   * Rejects with a `StateFileError` while this node's specs are unreadable. `specs` and `desired`
   * are incomplete in that case, so call this before telling an operator that there is no spec.
   */
  requireSpecs(): Promise<void>;
  /**
   * Returns a manifest's files, for use outside a step. The files are deleted once no spec
   * references them; see `keptManifests`.
   */
  files(manifest: string): Files;
  /**
   * Returns all versions that this node knows: the committed ones, and those that it is applying or
   * coordinating.
   */
  specs(): readonly VersionSpec[];
  /**
   * Returns the version that this node should have, or the `forget` that has left it without one.
   * The spec's signer may have been removed since.
   */
  desired(resource: string): VersionSpec | SpecOf<'forget'> | undefined;
  /**
   * Returns the content of a desired version, or else asks all members if they have retained it. See
   * {@link Resource.find}. If there is no `content`, one of the `silent` members may still have it.
   */
  find(
    resource: string,
    version: string,
  ): Promise<{
    readonly content: Content | undefined;
    readonly silent: readonly string[];
    /** Set if one of those members runs an incompatible version. */
    readonly mismatch?: string | undefined;
  }>;
  /** Queries all members for the state of their resources. */
  status(): Promise<Status>;
  /**
   * Compares what this node runs with a resource's desired state. It is `unsettled` during a change,
   * and while a node that has been away finds out what it has missed. A version that is still being
   * rolled out is `current`. It is `stopped` as soon as the node knows of a stop, and until the
   * rollout that ends it has succeeded.
   */
  standing(resource: string): 'current' | 'behind' | 'unsettled' | 'stopped';
  /** Reapplies the current spec of each resource whose `isStale` returns true. */
  refresh(): void;
  /**
   * Removes a resource from this node after `forget`. Waits for running rollouts of the resource's
   * service, drains the service, and calls `work`, which should stop the service and delete the
   * resource. No steps run in the meantime. The caller must already have verified the operator's
   * command.
   *
   * @param removal For the history: the command's signer, and whether `work` deletes the resource's
   *   data. If `by` is empty, the entry names whoever ran `forget`.
   * @throws {Error} If the resource is still managed, if it stays busy for a minute, or if `work`
   *   rejects.
   */
  uninstall(
    resource: string,
    removal: { readonly by: string; readonly deletesData: boolean },
    work: (signal: AbortSignal) => Promise<void>,
  ): Promise<void>;
}

/** The functions that a rollout plugin implements. Only `resource` is required. */
export interface RolloutFunctions<Options = unknown, C extends Content = Content> {
  /**
   * Returns the resource with this name, or undefined if this node has no such resource. To tell
   * the operator why not, throw instead. This function is called often, so keep it cheap. The name
   * can come from any member, so validate it before using it in a path or command.
   */
  resource(name: string, context: RolloutContext<Options>): Resource<C> | undefined;
  /**
   * Lists the resources in this node's configuration, so that they appear in `status` and are
   * drained or checked before their first rollout.
   */
  resourceNames?(context: RolloutContext<Options>): readonly string[];
  /**
   * Maps the names of this node's background services, such as `shop.worker`, to the services that
   * they belong to. The inventory shows the result as `owner`.
   *
   * @experimental
   */
  serviceOwners?(): ReadonlyMap<string, string>;
  /**
   * Returns the action that a resource's specs must be signed for, if it differs from the kind's.
   * See the command's `otherActions`.
   */
  action?(name: string): string | undefined;
  /**
   * Runs on the coordinator before the rollout starts. Throw to reject the update with a message
   * for the operator. It also runs for a rollback, which has no `files` or `params`.
   */
  admit?(update: ProposedUpdate): MaybePromise<void>;
  /**
   * Runs on the coordinator and returns the spec's content. Use it when the command cannot know the
   * content, for example when rolling out a retained version again. The command must define a
   * matching `signedContent`.
   */
  resolveContent?(update: ProposedUpdate): MaybePromise<Content>;
  /**
   * Returns manifests whose files should be retained even if no spec references them. If the
   * promise rejects, no files are deleted.
   */
  keptManifests?(): Promise<readonly string[]>;
  /** Called once, as soon as {@link Rollouts} can be used. */
  start?(): void;
  /** Called when members join, leave, fail or change their tags. */
  onMembers?(event: MemberEvent): void;
  /**
   * Called after a reload has changed `context.options`. The plugin is not restarted, so running
   * rollouts continue.
   */
  reconfigure?(context: RolloutContext<Options>): MaybePromise<void>;
  /** Called when this node has been retired, as in `defineHandler`, once no step is running. */
  onRetire?(): MaybePromise<readonly string[] | undefined>;
  /** Called when the plugin stops. */
  stop?(): MaybePromise<void>;
}

/** What a kind's `checkState` can read of the rollouts that this node has stored. */
export interface StoredRollouts {
  /** The desired state of all resources. The signatures have not been verified. */
  readonly specs: readonly Spec[];
  /** Returns a manifest's files, or undefined if this node lacks an intact copy. */
  readFiles(manifest: string, limits: ManifestLimits): readonly StoredEntry[] | undefined;
  /**
   * Fails the check if an earlier version accepted this spec from a key that expires. The engine
   * does this for `specs`, so use it for a spec that is stored inside a version's files.
   *
   * @param what Names it for the operator.
   * @param command Signs it again.
   */
  requireLasting(spec: Spec, what: string, command: string): Promise<void>;
  /** Whether agents that this version can't talk to are rolling a resource out on this node now. */
  isAppliedByOldAgent(resource: string): boolean;
}

/** Settings common to all rollout plugin definitions. */
export interface RolloutPluginSettings<Options, C extends Content> {
  readonly kind: RolloutKind<C>;
  /**
   * The schema of the plugin's `with:` options, excluding `unsigned`. It must accept an object.
   * Default: no other options.
   */
  readonly options?: Schema<unknown, Options>;
  /** Checks the options against this machine, as in `defineHandler`. */
  review?(options: NoInfer<Options>, place: { readonly isForOtherHost: boolean }): OptionsReview;
  /** Checks the kind's own state files, as in `defineHandler`. The engine checks those of rollouts. */
  checkState?(
    context: StateCheckContext<NoInfer<Options>>,
    stored: StoredRollouts,
  ): MaybePromise<void>;
  /**
   * Returns the command line that signs a spec again, for the advice of `tserf config check`, or
   * undefined if nothing is lost without the spec. Default: `tserf COMMAND RESOURCE VERSION`, or
   * a subcommand such as `stop`.
   *
   * @param targets The spec's `-to` flags.
   */
  repeatCommand?(spec: Spec, targets: readonly string[]): string | undefined;
  /** Limits on the files of one version. If omitted, the plugin accepts no files. */
  readonly files?: ManifestLimits | ((options: NoInfer<Options>) => ManifestLimits);
  /**
   * Additional roles that the plugin's own protocol checks, such as `logs.*`. Listing them enables
   * typo detection in the operators file.
   */
  readonly otherRoles?: readonly string[];
  /**
   * Returns the services that must not start on a node until this plugin has installed their
   * resources there, such as an app that needs its configuration files. This only delays the
   * service's first release, that is, while the other plugin's `isEmpty` returns true. Default:
   * none.
   */
  neededBy?(options: NoInfer<Options>): readonly string[];
  /** The platforms that the plugin supports, as in `defineHandler`. Default: all. */
  readonly platforms?: HandlerDefinition['platforms'];
}
