import type { Check, RunningCheck } from '@tserf/agent/plugin';
import type { FileChange } from '../manifest/changes.js';
import type { Content } from '../protocol/kind.js';
import type { Spec } from '../protocol/spec.js';
import type { Files } from './files.js';

/** A spec whose content has passed the kind's schema and the resource's `refuses`. */
export type AcceptedSpec<C extends Content = Content> = Omit<Spec, 'content'> & {
  readonly content: C;
};

/**
 * Something that a node can have in different versions, such as an app, a file or a feature flag. Only `activate` is required.
 *
 * The steps (`prepare`, `activate`, `start`, `prune`) run one at a time. They must be idempotent, because they are repeated after a crash.
 * To fail one, reject with a message for the operator; a `StepError` adds output. The other functions can be called at any time and must
 * settle within seconds, even on a dead network disk (see `fromDisk`).
 */
export interface Resource<C extends Content = Content> {
  /** Returns why this node does not accept a spec, or undefined. The node is then left out, and the command exits with 1. */
  refuses?(spec: AcceptedSpec<C>): MaybePromise<string | undefined>;
  /**
   * Gets ready without changing anything in use: fetches, validates, installs. It runs on all targets before the first one is activated,
   * and again right before `activate`. Default: fetches the files of `content.manifest`, if there is one.
   */
  prepare?(spec: AcceptedSpec<C>, step: StepContext): MaybePromise<void>;
  /**
   * Changes what all nodes share, such as a database schema. It runs on one target, after all have prepared and before any is activated,
   * and only for a version that has not migrated successfully: never for a rollback, a restart, a repair or a reconciliation. Unlike the
   * other steps, it is not repeated after a crash, and nothing undoes it. A failure stops the rollout. Reject with an
   * `InterruptedStepError` if the outcome is unknown, as `stepError` does for a command that has timed out. Leave it undefined if there is nothing to migrate.
   */
  readonly migrate?: ((spec: AcceptedSpec<C>, step: StepContext) => MaybePromise<void>) | undefined;
  /** Makes a version the current one, atomically if possible. Without a spec, it restores the state from before the first rollout. */
  activate(spec: AcceptedSpec<C> | undefined, step: StepContext): MaybePromise<void>;
  /** Starts or reloads the service after `activate`. After a crash in it, it is repeated at most once. */
  start?(spec: AcceptedSpec<C> | undefined, step: StepContext): MaybePromise<void>;
  /**
   * The service that a change interrupts, such as `shop`. Rollouts for the same service queue up, across plugins, and never take its last
   * serving node. Default: none, so the resource is neither drained nor watched between rollouts.
   */
  readonly service?: string | undefined;
  /** Checked after `start`, and with a `service` also between rollouts. See `healthOf`. Default: no check. */
  readonly health?: ResourceHealth | undefined;
  /** Adds the `service` to the tag `drain`, and waits this long for open requests before `activate`. Default: no draining. */
  readonly drainMs?: number | undefined;
  /** Deletes old versions. `specs` must stay: the current, the previous and the desired one. One without content means `forget`. */
  prune?(specs: readonly Spec[]): MaybePromise<void>;
  /** Whether there is nothing to serve yet. The `service` is drained for as long as that holds. Otherwise, `tserf status` shows this resource's version as that of the service. */
  isEmpty?(): MaybePromise<boolean>;
  /** The content of a version that is kept here, so that the operator need not send it again. See `Rollouts.find`. */
  find?(version: string): MaybePromise<Content | undefined>;
  /** Returns how the resource has drifted from the spec, such as `changed by hand`. `status` shows it, and the next rollout repairs it. */
  difference?(spec: AcceptedSpec<C>): MaybePromise<string | undefined>;
  /**
   * Like `difference`, but thorough, and it may take minutes. It runs for `status -verify`, when the same version is rolled out again, and
   * after an unclean shutdown. In the last two cases, `prepare` and `activate` then run again, and must repair what it has found.
   */
  verify?(spec: AcceptedSpec<C>, step: StepContext): MaybePromise<string | undefined>;
  /** Returns something for `status` to show that does not affect the version, such as an old one that cannot be deleted. */
  warning?(): MaybePromise<string | undefined>;
  /** For `-dry-run`: tells what the spec would change, and changes nothing. It may run at the same time as a step. */
  preview?(spec: AcceptedSpec<C>, step: StepContext): MaybePromise<Preview>;
  /** Whether the same spec would have another result now, so that it must be applied again. See `Rollouts.refresh`. */
  isStale?(spec: AcceptedSpec<C>): MaybePromise<boolean>;
}

type MaybePromise<T> = T | Promise<T>;

/** What a rollout would do on this node. */
export interface Preview {
  /** `diff` has the changed lines, as hunks of a unified diff; never put a secret there. `note` is a short remark. */
  readonly changes: readonly (FileChange & {
    readonly diff?: string | undefined;
    readonly note?: string | undefined;
  })[];
  /** Whether a command or a parser has checked the new version. */
  readonly isValidated?: boolean;
  /** The error with which `prepare` would fail. */
  readonly problem?: unknown;
}

/** What a step gets. */
export interface StepContext {
  /** Aborted when the plugin stops, and in `prepare` also when the version is no longer needed. */
  readonly signal: AbortSignal;
  /** Members that have the content or are fetching it. It is only a hint, and may be empty. */
  readonly sources: readonly string[];
  /** The last change has failed, and `activate` and `start` get the previous spec. After a restart, that has the same version. */
  readonly isRollingBack?: boolean;
  /** The node is converging by itself. No operator has asked for this step, so it must not destroy changes made by hand. */
  readonly isReconciling?: boolean;
  /** The agent has restarted during this change, so the step may have done a part of its work, or all of it. */
  readonly isResuming?: boolean;
  /** Tells the operator what is happening, such as `installing`. */
  enter(phase: string): void;
  /**
   * Fetches the files of the spec's `content.manifest` from other members, unless this node has them, and verifies them.
   *
   * @throws {Error} If the spec has no manifest, if that is invalid or too large, or if no member can send it.
   */
  fetchFiles(options?: { readonly isListOnly?: boolean }): Promise<Files>;
}

/** Why a step failed, with the last lines that a command or the service printed. */
export class StepError extends Error {
  override readonly name: string = 'StepError';
  readonly output: string;

  constructor(reason: string, output = '') {
    super(reason);
    this.output = output;
  }
}

/** A step was stopped before it had finished, by a timeout or a signal, so nobody knows how much of its work is done. */
export class InterruptedStepError extends StepError {
  override readonly name = 'InterruptedStepError';
}

/** No member can send the content right now. That says nothing about the version, so reconciliation retries soon and without backoff. */
export class ContentUnavailableError extends StepError {
  override readonly name = 'ContentUnavailableError';
}

/** How the service of a resource is checked. `healthOf` builds one from the usual options. */
export interface ResourceHealth {
  /** How long the service may take to pass its first check. */
  readonly timeoutMs: number;
  /** How long it must then stay healthy. */
  readonly healthyForMs: number;
  /** How the service is watched between rollouts; `every` is in milliseconds. Resources that share this object are checked once. */
  readonly watch?: Pick<Check, 'every' | 'failures' | 'recoveries'> | undefined;
  /** Checks once. Rejects with the reason if the service is unhealthy, and may resolve to a response time and a warning. */
  check(signal: AbortSignal): RunningCheck;
  /** The recent output of the service, shown if it does not become healthy. */
  output(signal: AbortSignal): Promise<string>;
}
