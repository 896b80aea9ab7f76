import type { HandlerLog } from '@tserf/agent/plugin';
import type { Resource, Version } from '@tserf/rollout';

/** An app on this node. It is supervised by systemd, started by hooks, or runs in a container. */
export interface App extends Resource {
  /** All releases on this node, including those that have never been healthy. */
  releases(): Promise<readonly Version[]>;
  /**
   * The app's output on this node, oldest first. Secrets are masked.
   *
   * @throws {Error} If this node cannot read it, or cannot follow it.
   */
  logs(options: LogOptions): AsyncIterable<LogLine>;
  /** Stops the app for good, and deletes its releases. Idempotent. */
  remove(options: RemoveOptions): Promise<Removal>;
}

export interface LogOptions {
  /** How many of the most recent lines to begin with. */
  readonly lines: number;
  /** Continues with new lines until the signal aborts. */
  readonly follows: boolean;
  readonly signal: AbortSignal;
}

export interface LogLine {
  /** Milliseconds since the epoch, if the source records the time. */
  readonly atMs?: number | undefined;
  readonly text: string;
}

export interface RemoveOptions {
  /** Also deletes the shared directories. */
  readonly deletesData: boolean;
  readonly signal: AbortSignal;
}

export interface Removal {
  /** Where the app's data still is. */
  readonly keptData?: string | undefined;
  /** Something other than tserf runs the app, so it was not stopped. */
  readonly mayStillRun?: boolean | undefined;
}

/** The secrets of one app on this node. */
export interface AppSecrets {
  /** Why this node lacks one of the app's secrets, with the remedy; undefined if it has all of them. */
  missing(): Promise<string | undefined>;
  /** The values by name. */
  values(): Promise<Readonly<Record<string, string>>>;
  /** Whether a secret has changed while the node was away, so that it must restart the app by itself. */
  wasMissed(): Promise<boolean>;
  /** Records that the app has been started with the present values, successfully or not. */
  markApplied(): Promise<void>;
}

/** What the plugin provides to each app. */
export interface AppContext {
  readonly name: string;
  /** The plugin's directory, which only the agent can read. */
  readonly stateDir: string;
  readonly secrets: AppSecrets;
  readonly log: HandlerLog;
}
