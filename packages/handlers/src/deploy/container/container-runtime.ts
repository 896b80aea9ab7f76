import { type Check, withSignal } from '@tserf/agent/experimental';
import {
  isKept,
  type ResourceHealth,
  runStepCommand,
  type StepContext,
  StepError,
} from '@tserf/rollout';
import { hookRemedy } from '../../shared/command-remedies.js';
import { listenersOn } from '../../shared/listeners.js';
import type { LogLine, LogOptions, Removal, RemoveOptions } from '../app/app.js';
import type { AppConsole } from '../app/console.js';
import { defaultDrainMs } from '../app/options.js';
import type { ProcessUsage } from '../app/process-usage.js';
import type { Current, Release } from '../app/release.js';
import type { InstallStep, Runtime, RuntimeContext } from '../app/runtime.js';
import type { Settings } from '../app/settings.js';
import { appLabel, isVolumeOf, portVariable } from './arguments.js';
import { discardConsoleContainers, runConsoleContainer } from './console.js';
import { containerHealth } from './container-health.js';
import { containerLogs } from './container-logs.js';
import { containerUsage } from './container-usage.js';
import { createContainer, expandWords } from './create.js';
import { Docker, noSignal } from './docker.js';
import { type ImageRecords, Images, referenceOf } from './images.js';
import { migrationName, runMigration } from './migrate.js';

/** How often to check that the container still exists while no change is in progress. */
const lookupEveryMs = 30_000;

/**
 * The timeout for checking whether the container exists. It is short because the agent waits for
 * the result before joining its cluster.
 */
const lookupLimitMs = 5_000;

/**
 * Runs an app in a container named after it. Its versions are image tags, each pinned to a digest.
 */
export class ContainerRuntime implements Runtime {
  readonly defaultDrainMs = defaultDrainMs;
  readonly #context: RuntimeContext;
  readonly #records: ImageRecords;
  readonly #docker: Docker;
  readonly #images: Images;
  readonly #name: string;
  /** The temporary name of the new container, used until it replaces the current one. */
  readonly #next: string;
  /** The name of the container while the app is stopped. It is kept for its output. */
  readonly #stopped: string;
  #emptiness: { readonly atMs: number; readonly isEmpty: Promise<boolean | undefined> } | undefined;
  /** Once known, this is final, because the secrets of any later container are on record. */
  #hadNoSecrets = false;

  constructor(context: RuntimeContext, records: ImageRecords) {
    this.#context = context;
    this.#records = records;
    this.#docker = new Docker(context.options.command_timeout);
    this.#images = new Images(this.#docker, records);
    this.#name = context.name;
    this.#next = `${context.name}.tserf-next`;
    this.#stopped = `${context.name}.tserf-stopped`;
  }

  async current(): Promise<Current | undefined> {
    const name = await this.#runningImage(noSignal);
    if (!name) return undefined;
    const [, version = ''] = /:([^:]*)@/.exec(name) ?? [];
    return { name, version, is: (release) => referenceOf(release) === name };
  }

  /**
   * Whether there is no container named after the app. One that has exited counts as down,
   * not empty.
   */
  isEmpty(): Promise<boolean | undefined> {
    const atMs = performance.now();
    if (this.#emptiness === undefined || atMs - this.#emptiness.atMs > lookupEveryMs)
      this.#emptiness = { atMs, isEmpty: this.#lacksContainer() };
    return this.#emptiness.isEmpty;
  }

  hasOnlyData(): Promise<boolean> {
    return withSignal([], lookupLimitMs, async (signal) => {
      // The record is a label of the container.
      for (const name of [this.#name, this.#stopped])
        if (await this.#docker.imageIn(name, signal)) return false;
      // A volume that was restored has its name, but may have no label.
      const volumes = await this.#docker.format(['volume', 'ls'], '{{.Name}}', signal);
      return volumes.some((volume) => isVolumeOf(this.#name, volume));
    });
  }

  async hadSecrets(): Promise<boolean> {
    if (this.#hadNoSecrets) return false;
    const hasSecrets = await withSignal([], lookupLimitMs, (signal) =>
      this.#docker.hasSecrets([this.#name, this.#stopped], signal),
    );
    this.#hadNoSecrets = !hasSecrets;
    return hasSecrets;
  }

  has(release: Release): Promise<boolean> {
    return this.#images.has(release, noSignal);
  }

  async difference(release: Release): Promise<string | undefined> {
    const image = await withSignal([], lookupLimitMs, (signal) => this.#runningImage(signal));
    if (image === undefined) return `the container ${this.#name} is missing`;
    if (image === '') return `the container ${this.#name} was not created by a deploy`;
    return image === referenceOf(release) ? undefined : `it is running ${image}`;
  }

  async usage(_: Settings, signal: AbortSignal): Promise<ProcessUsage[]> {
    return [await containerUsage(this.#docker, this.#name, signal)];
  }

  async portHolder(port: number): Promise<string | undefined> {
    if ((await listenersOn(port)).length === 0) return undefined;
    for (const name of [this.#name, this.#spareName({ port })])
      if (await this.#docker.mayListenOn(name, port)) return undefined;
    return 'another process';
  }

  lookUp(tag: Omit<Release, 'content'>, signal: AbortSignal): Promise<string> {
    return this.#images.lookUp(tag, signal);
  }

  async setUp(release: Release, step: InstallStep, isKnown: boolean): Promise<void> {
    await this.#docker.requireLocalEngine(step.signal);
    if ((await this.#runningImage(step.signal)) === '') {
      const remedy = `remove it (docker rm -f ${this.#name}), and try again`;
      throw new StepError(`the container ${this.#name} was not created by a deploy: ${remedy}`);
    }
    if (isKnown) return this.#images.ensure(release, step);
    // Check the tag only during the original rollout. The tag may be moved later, but by then the
    // targets have already verified the spec.
    const isNew = !step.isReconciling && !isKept(step.spec) && !step.spec.envelope.commit;
    if (isNew && release.content['isFromTag']) await this.#images.checkTag(release, step);
  }

  install(release: Release, step: StepContext): Promise<void> {
    return this.#images.ensure(release, step);
  }

  async migrate(
    command: string,
    settings: Settings,
    { enter, signal }: StepContext,
  ): Promise<void> {
    enter("running 'migrate'");
    const release = { app: this.#name, image: referenceOf(settings), settings };
    await this.#context.masking.masked(runMigration(this.#docker, command, release, signal));
  }

  beforeSwitch(settings: Settings, step: StepContext): Promise<void> {
    return this.#runHook('before', settings, step);
  }

  /**
   * Creates the new container without starting it, so that invalid arguments are caught while the
   * current container is still running.
   */
  async select(settings: Settings, step: StepContext): Promise<void> {
    await this.#create(this.#next, settings, step);
  }

  selectSpare(settings: Settings, { signal }: StepContext): Promise<void> {
    return this.#swapNames(settings, signal);
  }

  async deselect(signal: AbortSignal): Promise<void> {
    const { spare } = this.#context;
    try {
      await this.#deleteContainer(this.#name, signal);
    } finally {
      this.#emptiness = undefined;
    }
    if (spare !== undefined) await this.stopSpare(spare, signal);
    await this.#docker.discard(this.#next, signal);
    await this.#docker.discard(this.#stopped, signal);
  }

  start(_: Settings, step: StepContext): Promise<void> {
    return this.#replace(step);
  }

  async stop(signal: AbortSignal): Promise<void> {
    const docker = this.#docker;
    try {
      await docker.discard(this.#next, signal);
      if (await this.#runningImage(signal)) {
        // With the policy `always`, Docker would start it again at boot.
        await docker.run(['update', '--restart=no', this.#name], signal);
        await docker.run(['stop', this.#name], signal);
        await docker.discard(this.#stopped, signal);
        await docker.run(['rename', this.#name, this.#stopped], signal);
      }
      if (await docker.isRunning(this.#stopped, signal))
        await docker.run(['stop', this.#stopped], signal);
    } finally {
      this.#emptiness = undefined;
    }
  }

  startCompanions(settings: Settings, step: StepContext): Promise<void> {
    return this.#runHook('after', settings, step);
  }

  async startSpare(settings: Settings, step: StepContext): Promise<void> {
    step.enter(`starting on port ${settings.port}`);
    await this.stopSpare(settings, step.signal);
    await this.#create(this.#spareName(settings), settings, step);
    await this.#docker.run(['start', this.#spareName(settings)], step.signal);
  }

  spareHealth(settings: Settings): ResourceHealth | undefined {
    const checked = { ...settings, container: this.#spareName(settings) };
    return containerHealth(this.#docker, this.#context, checked);
  }

  stopSpare(settings: Settings, signal: AbortSignal): Promise<void> {
    return this.#deleteContainer(this.#spareName(settings), signal);
  }

  health(health: Check | undefined): ResourceHealth | undefined {
    const { options, activePort: port } = this.#context;
    const checked = { container: this.#name, health, port, log: options.log };
    return containerHealth(this.#docker, this.#context, checked);
  }

  runConsole(io: AppConsole, settings: Settings): Promise<number> {
    const release = { app: this.#name, image: referenceOf(settings), settings };
    return runConsoleContainer(this.#docker, release, io);
  }

  logs(options: LogOptions): AsyncIterable<LogLine> {
    return containerLogs(this.#docker, [this.#name, this.#stopped], options);
  }

  delete(release: Release, kept: readonly Release[]): Promise<void> {
    return this.#images.delete(release, kept);
  }

  async remove(
    releases: readonly Release[],
    { deletesData, signal }: RemoveOptions,
  ): Promise<Removal> {
    const docker = this.#docker;
    await this.deselect(signal);
    await docker.discard(migrationName(this.#name), signal);
    await discardConsoleContainers(docker, this.#name);
    await this.#images.clear(releases);
    const list = ['volume', 'ls', `--filter=label=${appLabel}=${this.#name}`];
    const volumes = await docker.format(list, '{{.Name}}', signal);
    if (volumes.length === 0) return {};
    if (!deletesData) return { keptData: `the Docker volumes ${volumes.sort().join(', ')}` };
    await docker.run(['volume', 'rm', ...volumes], signal);
    return {};
  }

  /**
   * Stops the app gracefully and deletes its container. Containers that were not created by a
   * deploy are left alone.
   */
  async #deleteContainer(name: string, signal: AbortSignal): Promise<void> {
    if (!(await this.#docker.imageIn(name, signal))) return;
    await this.#docker.run(['stop', name], signal);
    await this.#docker.discard(name, signal);
  }

  async #create(name: string, settings: Settings, step: StepContext): Promise<void> {
    const { signal } = step;
    const docker = this.#docker;
    await this.#images.ensure(settings, step);
    const release = { app: this.#name, image: referenceOf(settings), settings };
    const given = await expandWords(docker, 'docker_options', release, signal);
    const plan = {
      ...release,
      name,
      options: ['--restart=unless-stopped', ...given],
      command: await expandWords(docker, 'command', release, signal),
    };
    await this.#context.masking.masked(createContainer(docker, plan, signal));
  }

  async #replace({ enter, signal }: StepContext): Promise<void> {
    enter('replacing the container');
    try {
      if ((await this.#docker.imageIn(this.#next, signal)) !== undefined) {
        await this.#deleteContainer(this.#name, signal);
        await this.#docker.run(['rename', this.#next, this.#name], signal);
      }
      await this.#docker.discard(this.#stopped, signal);
    } finally {
      this.#emptiness = undefined;
    }
    await this.#docker.run(['start', this.#name], signal);
  }

  /** Gives the app's name to the container that has become the active one, unless it has it. */
  async #swapNames(active: Settings, signal: AbortSignal): Promise<void> {
    const { spare } = this.#context;
    if ((await this.#docker.imageIn(this.#spareName(active), signal)) === undefined) return;
    // Between the two steps, no container has the name, which must not drain the app.
    this.#emptiness = { atMs: performance.now(), isEmpty: Promise.resolve(false) };
    if (spare !== undefined && (await this.#runningImage(signal)))
      await this.#docker.run(['rename', this.#name, this.#spareName(spare)], signal);
    await this.#docker.run(['rename', this.#spareName(active), this.#name], signal);
  }

  #spareName({ port }: Pick<Settings, 'port'>): string {
    return `${this.#name}.tserf-${port}`;
  }

  #runningImage(signal: AbortSignal): Promise<string | undefined> {
    return this.#docker.imageIn(this.#name, signal);
  }

  async #lacksContainer(): Promise<boolean | undefined> {
    try {
      const image = await withSignal([], lookupLimitMs, (signal) => this.#runningImage(signal));
      return image === undefined;
    } catch {
      // Docker may start after the agent. If a release has run here, only Docker knows if it still does.
      return this.#records.list.all.some(({ state }) => state === 'good') ? undefined : true;
    }
  }

  /**
   * Hooks run on the node itself, so they get neither `env` nor the secrets, which are meant for
   * the container.
   */
  async #runHook(hook: 'before' | 'after', settings: Settings, step: StepContext) {
    const command = hook === 'after' ? settings.after : this.#context.options.before;
    if (command === undefined) return;
    step.enter(`running '${hook}'`);
    const environment = {
      DEPLOY_APP: this.#name,
      DEPLOY_VERSION: settings.version,
      DEPLOY_IMAGE: referenceOf(settings),
      ...portVariable(settings),
    };
    const timeoutMs = this.#context.options.command_timeout;
    const name = `the hook '${hook}'`;
    await this.#context.masking.masked(
      runStepCommand(command, step, { name, timeoutMs, environment, remedy: hookRemedy }),
    );
  }
}
