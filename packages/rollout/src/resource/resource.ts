import type { Check } from '@tserf/agent/plugin';
import type { Spec } from '../protocol/spec.js';

/** What a step gets from the engine. */
export interface StepContext {
  /** Aborted when the plugin stops. */
  readonly signal: AbortSignal;
  /** The members that have the content, or are getting it too. The first one has it. */
  readonly sources: readonly string[];
  /** The change that came last has failed: `activate` and `start` get the spec that was here before it. */
  readonly isRollingBack?: boolean;
  /** Says what happens now, such as `fetching 40 %`. It is shown to the operator. */
  enter(phase: string): void;
}

/** Why a step failed, with the last lines that a command or the service printed. */
export class StepError extends Error {
  override readonly name = 'StepError';
  readonly output: string;

  constructor(reason: string, output = '') {
    super(reason);
    this.output = output;
  }
}

/** How the engine checks the service after a change. */
export interface HealthCheck {
  /** How long the service may take until a check succeeds. */
  readonly timeoutMs: number;
  /** How long it must stay healthy then. */
  readonly healthyForMs: number;
  /** How the service is watched between two changes. Resources with the same object here have the same service. */
  readonly watch: Pick<Check, 'every' | 'failures' | 'recoveries'>;
  /** Checks once. Rejects with the reason when the service is not healthy. */
  check(signal: AbortSignal): Promise<void>;
  /** What the service printed lately, to be shown when it does not become healthy. */
  output(signal: AbortSignal): Promise<string>;
}

/**
 * What a node can have in different versions: an app, or a file. The engine calls one function at a time, and all of them with exactly the
 * specs that `refuses` accepted. Each may be called again with the same spec, after a crash at any point in it. They reject with a
 * reason for the operator, best as `StepError`. "Without a spec" means: as it was before the first spec.
 *
 * Questions, such as `refuses`, come at any time. They must end within seconds, also on a dead network disk: see `fromDisk`.
 */
export interface Resource {
  /** Why this node does not accept a spec; undefined if it does. The content may have any form: it comes from another member. */
  refuses(spec: Spec): Promise<string | undefined>;
  /** Fetches, checks and unpacks the content, if it is not here yet. Nothing that is in use changes. */
  prepare(spec: Spec, context: StepContext): Promise<void>;
  /** Puts the prepared version into its place: switches a link, replaces a file. */
  activate(spec: Spec | undefined, context: StepContext): Promise<void>;
  /** Runs the command that starts or reloads the service. After a crash in it, it is repeated once at most. */
  start(spec: Spec | undefined, context: StepContext): Promise<void>;
  /** Undefined: the service is not checked. */
  readonly health: HealthCheck | undefined;
  /** How long the node waits for open requests, with the tag `drain=true`, before it changes. Undefined: it does not drain. */
  readonly drainMs: number | undefined;
  /** Deletes what is no longer needed. `specs` are the versions that must stay: the current one, the one before, and the desired one. */
  prune(specs: readonly Spec[]): Promise<void>;
  /** Whether nothing of it runs here yet. With `drainMs`, the node then stays out of the load balancers. */
  isEmpty?(): Promise<boolean>;
  /** The content of a version that the operator need not send, because it is kept here or comes from elsewhere. */
  find(version: string): Promise<Spec['content']>;
  /** Why the resource is not what the spec says, though it was placed: such as `changed by hand`. Undefined if all is well. */
  difference?(spec: Spec): Promise<string | undefined>;
  /** Whether the same spec has another result now, because members have changed. Then it is prepared, placed and started again. */
  isStale?(spec: Spec): Promise<boolean>;
}
