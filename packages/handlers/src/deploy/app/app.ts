import type { HandlerLog } from '@tserf/agent/plugin';
import type { StepContext, VersionSpec } from '@tserf/rollout';
import type { Privacy } from './readers.js';

export interface LogOptions {
  /** The number of recent lines to start with. */
  readonly lines: number;
  /** Whether to keep streaming new lines until the signal aborts. */
  readonly follows: boolean;
  /** Limits the output to one process or job. */
  readonly process?: string | undefined;
  readonly signal: AbortSignal;
}

export interface LogLine {
  /** Milliseconds since the epoch, if the source records the time. */
  readonly atMs?: number | undefined;
  /** The process or job that printed the line, if tserf runs the app. */
  readonly process?: string | undefined;
  readonly text: string;
}

export interface RemoveOptions {
  /** Whether to delete the shared directories as well. */
  readonly deletesData: boolean;
  readonly signal: AbortSignal;
}

export interface Removal {
  /** The location of any data that was kept. */
  readonly keptData?: string | undefined;
  /** True if tserf does not run the app, and therefore could not stop it. */
  readonly mayStillRun?: boolean | undefined;
}

interface SecretsVersion {
  readonly spec: Pick<VersionSpec, 'id' | 'atMs' | 'overrides'>;
  readonly values: Readonly<Record<string, string>>;
}

/** The secrets of one app on this node. */
export interface AppSecrets {
  /**
   * Returns a message that explains which secret this node is missing and how to fix that, or
   * undefined if no secret is missing.
   */
  missing(): Promise<string | undefined>;
  /**
   * Says what is missing from the records of this node and its cluster: the app's `secrets`, or the
   * whole `app`. That is normal before the first deploy. `values` means that the records say that
   * the app has never had any, and `spec` that this node has values that the cluster doesn't know of.
   * Undefined if nothing is missing.
   */
  unrecorded(): Promise<'spec' | 'values' | 'secrets' | 'app' | undefined>;
  /** Records that the app has no secrets, unless something else is on record. */
  recordNone(): Promise<void>;
  /** Waits while this node has values whose rollout has been neither committed nor undone. */
  awaitCommit(step: StepContext): Promise<void>;
  /** The version that this node has stored. */
  current(): Promise<SecretsVersion | undefined>;
  /** The committed version, if this node has it. */
  committed(): Promise<SecretsVersion | undefined>;
  /** Resolves to the secrets' values, keyed by name. */
  values(): Promise<Readonly<Record<string, string>>>;
  /**
   * Whether the node must restart the app on its own if it runs with other values. False until the
   * values are committed, and if they were set with `-no-restart`.
   */
  areDue(): Promise<boolean>;
}

/** `prepare` runs several times per spec, and uses this to do the work once. */
export interface Preparation {
  readonly id: string;
  /** The node's entry for the app at the time. */
  readonly entry: unknown;
  readonly damage: string | undefined;
}

/** The context that the plugin provides to each app. */
export interface AppContext {
  readonly name: string;
  /** The port for an app that tserf runs, unless its entry has one. */
  readonly assignedPort?: number | undefined;
  /** Returns the apps of this node that were last started with a port. */
  appsOnPort(port: number): readonly string[];
  /** Resolves to the URLs of the app's sites, in the order in which its load balancers list them. */
  sites(): Promise<readonly string[]>;
  readonly secrets: AppSecrets;
  /** Asks the other nodes that run the app for its privacy. */
  privacyElsewhere(): Promise<readonly Privacy[]>;
  /** The last preparation of each app, until it starts. A reload replaces the apps, but not this. */
  readonly preparations: Map<string, Preparation>;
  readonly log: HandlerLog;
}
