import type { Check, RunningCheck, Schema } from '@tserf/agent/experimental';
import type { FileChange } from '../manifest/changes.js';
import type { Content } from '../protocol/kind.js';
import type { VersionSpec } from '../protocol/spec.js';
import type { Files } from './files.js';

/** A spec whose content has passed the kind's schema and the resource's `refuses`. */
export type AcceptedSpec<C extends Content = Content> = VersionSpec & { readonly content: C };

/**
 * Something that a node can have in different versions, such as an app, a file or a feature flag.
 * Only `activate` and `restore` are required.
 *
 * The steps (`prepare`, `activate`, `restore`, `start`, `confirm`, `prune` and those of
 * {@link Overlap}) run one at a time. They must be idempotent, because they are retried after a
 * crash. To fail a step, throw an error with a message for the operator, or a {@link StepError} to
 * include output. The other functions can be called at any time and must settle within seconds, even
 * if a network disk hangs (see `withDiskTimeout`).
 */
export interface Resource<C extends Content = Content> {
  /**
   * Returns the reason why this node rejects a spec, or undefined to accept it. A node that rejects
   * the spec is excluded from the rollout, and the command exits with 1.
   */
  refuses?(spec: AcceptedSpec<C>): MaybePromise<string | undefined>;
  /**
   * Describes the fields and enum values of the content that this version knows. A spec with any
   * other stops its rollout before a node changes. Default: the kind's `content`.
   */
  readonly knownContent?: Schema<unknown, unknown> | undefined;
  /**
   * Fetches, validates and installs a version without changing anything that is in use. It runs on
   * all targets before the version is activated on any of them, and again on each target right
   * before `activate`. By default, it fetches the files of `content.manifest`, if there is one.
   */
  prepare?(spec: AcceptedSpec<C>, step: StepContext): MaybePromise<void>;
  /**
   * Changes state that all nodes share, such as a database schema. Leave it undefined if there is
   * nothing to migrate.
   *
   * It runs on one target, after all targets have prepared the version and before any of them
   * activates it, and only if the version has not yet been migrated successfully. It never runs for
   * a rollback, restart, repair or reconciliation. Unlike the other steps, it is not retried after
   * a crash and is never undone.
   *
   * A failure stops the rollout. Throw an {@link InterruptedStepError} if the outcome is unknown,
   * as {@link stepError} does for a command that timed out.
   */
  readonly migrate?: ((spec: AcceptedSpec<C>, step: StepContext) => MaybePromise<void>) | undefined;
  /**
   * Whether a version needs `migrate`. By default, all do. The content has been neither validated nor
   * authenticated yet.
   */
  hasMigration?(content: Content): boolean;
  /** Makes a version current, atomically if possible. */
  activate(spec: AcceptedSpec<C>, step: StepContext): MaybePromise<void>;
  /**
   * Goes back from a change that has not been confirmed, however far it got.
   *
   * @param spec The version from before the change, which is the same one after a restart.
   *   Undefined for the state before the first rollout.
   * @returns `unchanged` if the change never took effect, in which case `start` is skipped.
   */
  restore(spec: AcceptedSpec<C> | undefined, step: StepContext): MaybePromise<Restoration>;
  /**
   * Starts or reloads the service after `activate` or `restore`. If the agent stops or crashes
   * during this step, it runs again once. Use {@link runStepCommand} for a command that may restart
   * the agent.
   */
  start?(spec: AcceptedSpec<C> | undefined, step: StepContext): MaybePromise<void>;
  /**
   * Restarts what runs beside the service, which is watched meanwhile. It follows `start`, and each
   * switch of an `overlap`. It must return promptly when its signal aborts, because a failed change
   * cannot go back before.
   */
  startCompanions?(spec: AcceptedSpec<C>, step: StepContext): MaybePromise<void>;
  /**
   * Ends everything that the resource runs, also across reboots, but keeps its versions and data.
   * `isEmpty` must then be true until the next `start`. It is idempotent. A resource without this
   * function ignores a stop.
   */
  readonly stop?: ((signal: AbortSignal) => MaybePromise<void>) | undefined;
  /**
   * Records that what runs now is what `restore` returns to. It is called when a change's rollout
   * has ended without undoing it, after the node's own changes, and again before the next one.
   */
  confirm?(spec: AcceptedSpec<C>): MaybePromise<void>;
  /**
   * Tells the operator what `restore(spec)` has left. Without a spec, that is a clause such as `the
   * file was removed`. With one, it names any difference from before, such as `with a newer key`.
   */
  describeUndo?(spec: AcceptedSpec<C> | undefined): MaybePromise<string | undefined>;
  /**
   * The service that a change interrupts, such as `shop`. Rollouts for the same service are queued,
   * even across plugins, and never take down the service's last serving node. By default there is
   * no service, so the resource is neither drained nor monitored between rollouts.
   */
  readonly service?: string | undefined;
  /**
   * The health check, which runs after `start` and, if there is a `service`, also between rollouts.
   * See {@link healthOf}. Default: none.
   */
  readonly health?: ResourceHealth | undefined;
  /**
   * The checks of further services that a change restarts, such as background workers, by service
   * name. Each is monitored by itself. One that is down fails a rollout, but doesn't take `service`
   * out of rotation. They apply only while the resource has a `health` check.
   */
  readonly companions?: ReadonlyMap<string, ResourceHealth> | undefined;
  /**
   * If set, the `service` is added to the `drain` tag, and `activate` is delayed by up to this long
   * so that in-flight requests can finish. Default: no draining.
   */
  readonly drainMs?: number | undefined;
  /**
   * The TCP port on which the `service` takes requests now, which load balancers and DNS follow. A
   * new one is published at the latest when the change has passed its first health check.
   */
  readonly port?: number | undefined;
  /** Lets a new version start beside the running one, if the load balancers follow `port`. */
  readonly overlap?: Overlap<AcceptedSpec<C>> | undefined;
  /** Deletes old versions, except those in `specs`: the current, previous and desired ones. */
  prune?(specs: readonly VersionSpec[]): MaybePromise<void>;
  /**
   * Whether there is nothing to serve yet. While this returns true, the `service` is drained.
   * Otherwise, `tserf status` shows this resource's version as the service's version. Return
   * undefined if there is no telling at the moment, and the engine goes by what it knew before.
   */
  isEmpty?(): MaybePromise<boolean | undefined>;
  /**
   * Returns the content of a version retained on this node, so that the operator need not upload it
   * again. See {@link Rollouts.find}.
   */
  find?(version: string): MaybePromise<Content | undefined>;
  /**
   * Describes how the resource has drifted from the spec, such as `changed by hand`. `status` shows
   * the result, and the next rollout repairs the drift. It is also polled for the warning `drift`.
   */
  difference?(spec: AcceptedSpec<C>): MaybePromise<string | undefined>;
  /**
   * A thorough version of `difference` that may take minutes. It runs for `status -verify`, when
   * the same version is rolled out again, and after an unclean shutdown. If it finds damage in
   * either of the last two cases, `prepare` and `activate` run again and must repair the damage.
   */
  verify?(spec: AcceptedSpec<C>, step: StepContext): MaybePromise<string | undefined>;
  /**
   * Returns a warning for `status` about a problem that does not affect the current version, such
   * as an old version that cannot be deleted.
   */
  warning?(): MaybePromise<string | undefined>;
  /**
   * Reports what the spec would change, for `-dry-run`. It must have no side effects, and may run
   * concurrently with a step.
   */
  preview?(spec: AcceptedSpec<C>, step: StepContext): MaybePromise<Preview>;
  /**
   * Whether applying the same spec now would produce a different result, in which case the spec
   * must be reapplied. See {@link Rollouts.refresh}.
   */
  isStale?(spec: AcceptedSpec<C>): MaybePromise<boolean>;
}

type MaybePromise<T> = T | Promise<T>;

/** The result of {@link Resource.restore}. */
// biome-ignore lint/suspicious/noConfusingVoidType: most resources return nothing.
export type Restoration = 'unchanged' | void;

/**
 * Runs a second instance of a service, the **spare**, so that a change needs no drain. The engine
 * starts the new version as the spare, checks it, and switches to it. These steps take the place of
 * `activate`, `restore` and `start`. Both instances and their roles must survive a reboot.
 */
export interface Overlap<S = AcceptedSpec, Step = StepContext> {
  /**
   * Returns the port that a version would start on, or why it cannot run beside the current one. It
   * has no side effects. Until the version is prepared, the answer may be a guess.
   */
  plan(spec: S): Promise<{ readonly port: number } | { readonly obstacle: string }>;
  /** Starts a prepared version as the spare, in place of any earlier one. Nothing in use changes. */
  startSpare(spec: S, port: number, step: Step): Promise<void>;
  /** Like `startSpare`, with what {@link Resource.restore} would return to. */
  restoreSpare(spec: S, port: number, step: Step): Promise<void>;
  /** Makes this the resource's `port`, and the other instance the spare. Neither may restart. */
  switchTo(port: number, step: Step): Promise<void>;
  /** Like `switchTo`, on the way back. It should work even if the disk is full. */
  switchBack(port: number, step: Step): Promise<void>;
  /** Undefined once the spare has been stopped. */
  readonly spare: { readonly version: string; readonly health: ResourceHealth } | undefined;
  /** Stops the spare, with its usual time to finish. */
  stopSpare(signal: AbortSignal): Promise<void>;
}

/** What a rollout would do on this node. */
export interface Preview {
  /**
   * The changed files. `diff` contains unified diff hunks and must never include secrets. `note` is
   * a short remark.
   */
  readonly changes: readonly (FileChange & {
    readonly diff?: string | undefined;
    readonly note?: string | undefined;
  })[];
  /** Whether the new version was checked by a validation command or parser. */
  readonly isValidated?: boolean;
  /** The error with which `prepare` would fail. */
  readonly problem?: unknown;
}

/** The context passed to each step of a {@link Resource}. */
export interface StepContext {
  /**
   * Aborted when the plugin stops. Except in `migrate` and while rolling back, it is also aborted
   * when the version is no longer wanted, as after `cancel`, and once the step has returned.
   */
  readonly signal: AbortSignal;
  /**
   * Members that have the content or are fetching it. The list is only a hint, and may be empty.
   */
  readonly sources: readonly string[];
  /**
   * Set if the node is reconciling on its own. No operator requested this step, so it must not
   * destroy manual changes.
   */
  readonly isReconciling?: boolean;
  /** Set if the agent restarted during this step, so it may already be partly or fully done. */
  readonly isResuming?: boolean;
  /** Set in `start` and `startCompanions`, for {@link runStepCommand}. */
  readonly restartMarkerOf?: (command: string) => string;
  /** Reports the current phase to the operator, such as `installing`. */
  enter(phase: string): void;
  /**
   * Tells the operator something that stays on the screen, such as why work was skipped. A rollout
   * shows those of each node's last step that had any. It is absent where nobody would see it, as in `verify`.
   */
  remark?(text: string): void;
  /**
   * Fetches and verifies the files of the spec's `content.manifest`, unless this node already has
   * them.
   *
   * @throws {Error} If the manifest is missing, invalid or too large, or if no member can send it.
   */
  fetchFiles(options?: { readonly isListOnly?: boolean }): Promise<Files>;
}

/** A step failure, with the last lines of output from a command or the service. */
export class StepError extends Error {
  override readonly name: string = 'StepError';
  readonly output: string;

  constructor(reason: string, output = '', options?: ErrorOptions) {
    super(reason, options);
    this.output = output;
  }
}

/**
 * Thrown when a timeout or a signal stopped a step before it finished, so its outcome is unknown.
 */
export class InterruptedStepError extends StepError {
  override readonly name = 'InterruptedStepError';
}

/**
 * Thrown when no member can currently send the content. This is not the version's fault, so
 * reconciliation retries soon, without backoff.
 */
export class ContentUnavailableError extends StepError {
  override readonly name = 'ContentUnavailableError';
}

/**
 * The health check of a resource's service. {@link healthOf} builds one from the standard options.
 */
export interface ResourceHealth {
  /** How long the service may take to pass its first check. Errors call it `health_timeout`. */
  readonly timeoutMs: number;
  /** How long the service must stay healthy after passing its first check. */
  readonly healthyForMs: number;
  /**
   * How the service is monitored between rollouts. `every` is in milliseconds. Resources that share
   * this object are checked only once.
   */
  readonly watch?: Pick<Check, 'every' | 'failures' | 'recoveries'> | undefined;
  /** The HTTP path that the check requests on the resource's `port`, for load balancers to probe. */
  readonly path?: string | undefined;
  /**
   * Runs the check once. Rejects with the reason if the service is unhealthy. May resolve to a
   * response time and a warning.
   */
  check(signal: AbortSignal): RunningCheck;
  /** Whether the service has exited so often since `start` that it is pointless to wait for it. */
  keepsExiting?(signal: AbortSignal): Promise<boolean>;
  /** Returns the service's recent output, which is shown if it does not become healthy. */
  output(signal: AbortSignal): Promise<string>;
  /** Says what to do about a version that does not become healthy, if the cause is a known one. */
  remedy?(failure: {
    readonly output: string;
    readonly keepsExiting: boolean;
  }): Promise<string | undefined>;
}
