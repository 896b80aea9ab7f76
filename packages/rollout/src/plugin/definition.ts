import type { HandlerContext, HandlerDefinition, OptionsReview, Schema } from '@tserf/agent/plugin';
import type { MemberEvent } from '@tserf/core';
import type { ManifestLimits } from '../manifest/manifest.js';
import type { Content, RolloutKind } from '../protocol/kind.js';
import type { Spec } from '../protocol/spec.js';
import type { Status } from '../protocol/status.js';
import type { Files } from '../resource/files.js';
import type { Resource } from '../resource/resource.js';

type MaybePromise<T> = T | Promise<T>;

/** The context of a rollout plugin. Its options include `unsigned`, which every rollout plugin has. */
export type RolloutContext<Options = unknown> = HandlerContext<
  Options & { readonly unsigned: boolean }
>;

/** What an operator has asked the coordinator for. It has not been verified: anyone with the permission `plugin:NAME` can send it. */
export interface ProposedUpdate {
  readonly resource: string;
  readonly version: string;
  /** As the command sent it. It includes `manifest` if the command sent files. */
  readonly content: Content;
  /** The files that the command has sent. */
  readonly files: Files | undefined;
  readonly params: Readonly<Record<string, unknown>>;
}

/** The rollouts of this plugin on this node. Except for `files`, use it only after `setup` has returned. */
export interface Rollouts {
  /** The files of a manifest, for use outside a step. They are deleted when no spec needs them: see `keptManifests`. */
  files(manifest: string): Files;
  /** All specs that this node knows: those that have succeeded, and those that it is applying or coordinating. */
  specs(): readonly Spec[];
  /** For each resource, the newest committed spec that selects this node. Its signer may have expired or been removed since. */
  desired(): readonly Spec[];
  /** Asks all members for the content of a version that they have kept. See `Resource.find`. */
  find(resource: string, version: string): Promise<Content | undefined>;
  /** Asks all members for the state of their resources. */
  status(): Promise<Status>;
  /** Applies the current spec again to each resource whose `isStale` says so. */
  refresh(): void;
  /**
   * Takes a resource off this node after `forget`: waits for running rollouts of its service, drains it, and runs `work`, which stops and
   * deletes it. No step runs meanwhile. The caller must have verified the operator's command.
   *
   * @throws {Error} If the resource is still managed, if it stays busy for a minute, or if `work` rejects.
   */
  uninstall(resource: string, work: (signal: AbortSignal) => Promise<void>): Promise<void>;
}

/** What a rollout plugin does. Only `resource` is required. */
export interface RolloutFunctions<Options = unknown, C extends Content = Content> {
  /**
   * Returns the resource with this name, or the reason why this node has none. It is called often, so keep it cheap. Any member can
   * choose the name: validate it before it becomes part of a path or a command.
   */
  resource(name: string, context: RolloutContext<Options>): Resource<C> | string;
  /** The resources that this node's configuration names, so that `status` lists them, and they drain, before their first rollout. */
  resourceNames?(context: RolloutContext<Options>): readonly string[];
  /** The action that the specs of a resource must be signed for, if it is not that of the kind. See the command's `otherActions`. */
  action?(name: string): string | undefined;
  /**
   * Whether a spec could give somebody access, as a change of the operators does. A node never accepts such a spec after its signer has
   * expired. The content has not been validated, and is missing for `forget`; an error counts as true. Default: false.
   */
  isSensitive?(spec: Spec): boolean;
  /**
   * Whether two different resources can change the same thing, as a directory and a file in it do. A spec for either then keeps an expired
   * signer from claiming that the other is new. The names have not been validated. Default: false.
   */
  overlaps?(one: string, other: string): boolean;
  /** Runs on the coordinator before anything is started. Throw to reject the update with a message for the operator. */
  admit?(update: ProposedUpdate): MaybePromise<void>;
  /**
   * Runs on the coordinator, and returns the content of the spec if the command cannot know it, such as that of a kept version. The command
   * needs a matching `signedContent`.
   */
  resolveContent?(update: ProposedUpdate): MaybePromise<Content>;
  /** The manifests whose files are kept, besides those that specs need. If it rejects, no file is deleted. */
  keptManifests?(): Promise<readonly string[]>;
  /** Runs once, when `Rollouts` can be used. */
  start?(): void;
  /** Members joined, left, failed or changed their tags. */
  onMembers?(event: MemberEvent): void;
  /** A reload has changed `context.options`. The plugin is not restarted, so that running rollouts continue. */
  reconfigure?(context: RolloutContext<Options>): MaybePromise<void>;
  /** Runs when the plugin stops. */
  stop?(): MaybePromise<void>;
}

/** What all definitions have. */
export interface RolloutPluginSettings<Options, C extends Content> {
  readonly kind: RolloutKind<C>;
  /** Validates `with:`, apart from `unsigned`. It must accept an object. Default: no other options. */
  readonly options?: Schema<unknown, Options>;
  /** Looks at the options in the light of this machine, as in `defineHandler`. */
  review?(options: NoInfer<Options>, place: { readonly isElsewhere: boolean }): OptionsReview;
  /** How many files one version may have. Without it, the plugin accepts none. */
  readonly files?: ManifestLimits | ((options: NoInfer<Options>) => ManifestLimits);
  /** The roles that the plugin's own protocol checks, besides that of the kind, such as `logs.*`. Typos in them are then reported. */
  readonly otherRoles?: readonly string[];
  /**
   * The services that must not start on a node before it has this plugin's resources for them, as an app needs its files. It holds up only
   * a resource of another plugin that `isEmpty`. Default: none.
   */
  neededBy?(options: NoInfer<Options>): readonly string[];
  /** Where the plugin runs, as in `defineHandler`. Default: everywhere. */
  readonly platforms?: HandlerDefinition['platforms'];
}
