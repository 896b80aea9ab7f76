import type { HandlerLog } from '@tserf/agent/plugin';
import type { Preview, ResourceHealth, StepContext, VersionSpec } from '@tserf/rollout';
import type { LogLine, LogOptions, Removal, RemoveOptions } from './app.js';
import type { AppConsole } from './console.js';
import type { Masking } from './masking.js';
import type { AppOptions, Job } from './options.js';
import type { ProcessUsage } from './process-usage.js';
import type { Current, Release } from './release.js';
import type { Settings } from './settings.js';
import type { LeftFiles, WrittenFiles } from './written-files.js';

/**
 * Installs and runs the releases of one app: through hooks, under systemd, or in a container.
 * `App` decides what to do, and keeps the records. Every function is idempotent.
 */
export interface Runtime {
  /** Applies unless the app sets `drain`. */
  readonly defaultDrainMs?: number;

  /** Asks the machine which release is selected. Undefined if none is. */
  current(): Promise<Current | undefined>;
  /** Whether there is nothing to serve, or undefined if it cannot tell. It is called often. */
  isEmpty(): Promise<boolean | undefined>;
  /** Whether an earlier deploy has left data without the record of `hadSecrets`, as a restore does. */
  hasOnlyData?(): Promise<boolean>;
  /** The record of whether the app has run with secrets. It is kept with the app, not in `data_dir`. */
  hadSecrets(): Promise<boolean>;
  /** Whether the release's directory or image exists. */
  has(release: Release): Promise<boolean>;
  /** Lists the releases that deploys have left on disk. Their content is empty if it is unknown. */
  discover?(): Promise<Release[]>;
  /** Describes what runs instead of this release. Undefined if the release itself does. */
  difference(release: Release): Promise<string | undefined>;
  /** @param isKnown Whether a deploy has installed this release before. */
  refuses?(release: Release, isKnown: boolean): Promise<string | undefined>;
  /** @param running The release that this one would replace. */
  preview?(settings: Settings, running: Release | undefined, step: StepContext): Promise<Preview>;
  /** Describes what listens on a port, unless it may be the app itself. */
  portHolder?(port: number): Promise<string | undefined>;
  /** Resolves a tag to the digest of its image. */
  lookUp?(tag: Omit<Release, 'content'>, signal: AbortSignal): Promise<string>;
  warning?(): Promise<string | undefined>;
  /** Absent if releases have no directory. */
  readonly files?: ReleaseFiles;

  /** Runs first whenever a release is prepared, even if it is already installed. */
  setUp?(release: Release, step: InstallStep, isKnown: boolean): Promise<void>;
  /** Installs and builds a release that is not in use, replacing any earlier attempt. */
  install(settings: Settings, step: InstallStep): Promise<void>;
  /** Describes the damage to an installed release. Undefined if it is intact. */
  verify?(settings: Settings, step: StepContext): Promise<string | undefined>;
  /** Repairs a release, and may stop the app if it uses that release. */
  repair?(settings: Settings, step: InstallStep, damage: string): Promise<void>;
  migrate(command: string, settings: Settings, step: StepContext): Promise<void>;

  /** Runs the `before` hook. */
  beforeSwitch?(settings: Settings, step: StepContext): Promise<void>;
  /** Sets the modification time of a release's files, including those that its build made. */
  touch?(release: Release, modifiedMs: number, signal: AbortSignal): Promise<void>;
  /** Chooses what the next `start` runs. */
  select(settings: Settings, step: StepContext): Promise<void>;
  /**
   * Takes the selected release out of service.
   *
   * @param replaced The name of what was current before it. A runtime that can adopt an app that
   *   was installed by other means selects that again.
   */
  deselect(signal: AbortSignal, replaced: string | undefined): Promise<void>;
  /** Starts or restarts the main process of what is selected. */
  start(settings: Settings, step: StepContext): Promise<void>;
  /**
   * Ends the app's processes and jobs, and leaves the runtime empty until the next `start`. Commands
   * of `tserf run` go on. Absent if tserf doesn't run the app.
   */
  stop?(signal: AbortSignal): Promise<void>;
  /** Starts the part of a release that gets requests, beside what is selected. See `Overlap`. */
  startSpare?(settings: Settings, step: StepContext): Promise<void>;
  /** Like `select`, for a release that `startSpare` has started. Both instances keep running. */
  selectSpare?(settings: Settings, step: StepContext): Promise<void>;
  /** Restarts the other processes. See `Resource.startCompanions`. */
  startCompanions?(settings: Settings, step: StepContext): Promise<void>;
  /** A check that passes only once the spare instance is ready for requests. */
  spareHealth?(settings: Settings): ResourceHealth | undefined;
  stopSpare?(settings: Settings, signal: AbortSignal): Promise<void>;
  /**
   * The check of the main process. See `mainProcessOf`.
   *
   * @param running Returns the settings for commands.
   */
  health(check: AppOptions['health'], running: RunningSettings): ResourceHealth | undefined;
  /** The check of one of the other processes, which passes while it keeps running. */
  processHealth?(name: string): ResourceHealth;
  /**
   * Runs a scheduled job to its end, with its output in `logs`. A deploy, a reload or a restart of
   * the agent neither stops the job nor deletes its release. If an earlier call was aborted, this
   * reports the result of that run instead of starting another.
   *
   * @throws {StepError} If the job fails or times out.
   */
  runJob?(run: JobRun, job: Job, settings: Settings): Promise<void>;
  /**
   * Runs a command of `tserf run`, and resolves to its exit status once its output has been written
   * and all its processes are gone. Absent if the runtime cannot confine a command to the app.
   */
  runConsole?(io: AppConsole, settings: Settings): Promise<number>;
  /** Reports on the processes of what is selected. Absent if tserf doesn't run the app. */
  usage?(settings: Settings, signal: AbortSignal): Promise<ProcessUsage[]>;
  logs(options: LogOptions, running: RunningSettings): AsyncIterable<LogLine>;

  /**
   * Deletes a release that is not in use, except for what it shares with those that are `kept`. Like
   * every function that replaces a release, it sets aside what the app has written there.
   */
  delete(release: Release, kept: readonly Release[]): Promise<void>;
  /** Deletes what releases have shared, once none of them is left. */
  prune?(): Promise<void>;
  /** Stops the app permanently, and deletes these releases. */
  remove(releases: readonly Release[], options: RemoveOptions): Promise<Removal>;
}

/** The directories of a runtime's releases. */
export interface ReleaseFiles {
  /** @param readers A value of `readable_by`. */
  setReaders(release: Release, readers: string, signal: AbortSignal): Promise<void>;
  /** Finds what the app has written into a release since the switch. */
  written(release: Release, discard: string[], signal: AbortSignal): Promise<WrittenFiles>;
  /** The directory that has those files while the release exists. */
  writtenDirOf(release: Release): string;
  /** Lists the directories to which such files have been moved. */
  setAside(): Promise<LeftFiles[]>;
}

export interface JobRun {
  readonly name: string;
  /** The scheduled time, in milliseconds since the epoch. */
  readonly dueMs: number;
  /** Ends the wait, but not the job. */
  readonly signal: AbortSignal;
}

export interface InstallStep extends StepContext {
  readonly spec: VersionSpec;
}

/** Resolves to the settings of what is selected, or to undefined if nothing is. */
export type RunningSettings = () => Promise<Settings | undefined>;

export interface RuntimeContext {
  readonly name: string;
  readonly log: HandlerLog;
  readonly masking: Masking;
  /** The options for the active release. */
  readonly options: RuntimeOptions;
  optionsOf(release: Release): RuntimeOptions & Pick<AppOptions, 'writable'>;
  /** The port that the app was last started with. */
  readonly activePort: number | undefined;
  /** The settings of the spare instance, if there is one. */
  readonly spare: Settings | undefined;
}

/** The configured options, without those that a runtime must take from a release's settings. */
type RuntimeOptions = Omit<AppOptions, keyof Settings | 'dir' | 'image'>;
