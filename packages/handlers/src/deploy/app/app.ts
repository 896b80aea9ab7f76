import type { HandlerLog } from '@tserf/agent/plugin';
import type { Resource, Version } from '@tserf/rollout';

/** An app on this node. It is supervised by systemd, started by hooks, or runs in a container. */
export interface App extends Resource {
  /** All releases on this node, including those that have never been healthy. */
  releases(): Promise<readonly Version[]>;
  /**
   * Yields the app's output on this node, oldest first, with secrets masked.
   *
   * @throws {Error} If this node cannot read or follow it.
   */
  logs(options: LogOptions): AsyncIterable<LogLine>;
  /** Stops the app permanently and deletes its releases. Idempotent. */
  remove(options: RemoveOptions): Promise<Removal>;
}

export interface LogOptions {
  /** The number of recent lines to start with. */
  readonly lines: number;
  /** Whether to keep streaming new lines until the signal aborts. */
  readonly follows: boolean;
  readonly signal: AbortSignal;
}

export interface LogLine {
  /** Milliseconds since the epoch, if the source records the time. */
  readonly atMs?: number | undefined;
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

/** The secrets of one app on this node. */
export interface AppSecrets {
  /**
   * Returns a message that explains which secret this node is missing and how to fix that, or
   * undefined if no secret is missing.
   */
  missing(): Promise<string | undefined>;
  /** Resolves to the secrets' values, keyed by name. */
  values(): Promise<Readonly<Record<string, string>>>;
  /**
   * Whether a secret changed while the node was offline, in which case the node must restart the
   * app outside a rollout.
   */
  wasMissed(): Promise<boolean>;
  /** Records that the app has been started with the current values, successfully or not. */
  markApplied(): Promise<void>;
}

/** The context that the plugin provides to each app. */
export interface AppContext {
  readonly name: string;
  /** The plugin's directory, which only the agent can read. */
  readonly stateDir: string;
  readonly secrets: AppSecrets;
  readonly log: HandlerLog;
}
