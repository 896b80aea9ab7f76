import { type Check, checkSchema, withSignal } from '@tserf/agent/plugin';
import {
  healthOf,
  type ResourceHealth,
  runStepCommand,
  type StepContext,
  StepError,
} from '@tserf/rollout';
import type { LogLine, LogOptions, Removal, RemoveOptions } from '../app/app.js';
import type { AppConsole } from '../app/console.js';
import { listenersOn } from '../app/listeners.js';
import { defaultDrainMs } from '../app/options.js';
import type { Current, Release } from '../app/release.js';
import type { InstallStep, Runtime, RuntimeContext } from '../app/runtime.js';
import type { Settings } from '../app/settings.js';
import { appLabel } from './arguments.js';
import { discardConsoleContainers, runConsoleContainer } from './console.js';
import { containerLogs } from './container-logs.js';
import { createContainer, expandWords } from './create.js';
import { Docker, noSignal } from './docker.js';
import { type ImageRecords, Images, referenceOf } from './images.js';
import { migrationName, runMigration } from './migrate.js';

/** An app with no `health` option is healthy whenever its container is. */
const noCheck = checkSchema.parse('true');

/**
 * The minimum uptime for a container to count as healthy. Docker restarts containers that exit, so
 * a container in a crash loop never reaches it.
 */
const startedMs = 3_000;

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
  #emptiness: { readonly atMs: number; readonly isEmpty: Promise<boolean> } | undefined;

  constructor(context: RuntimeContext, records: ImageRecords) {
    this.#context = context;
    this.#records = records;
    this.#docker = new Docker(context.options.command_timeout);
    this.#images = new Images(this.#docker, records);
    this.#name = context.name;
    this.#next = `${context.name}.tserf-next`;
  }

  async current(): Promise<Current | undefined> {
    const name = await this.#runningImage(noSignal);
    if (!name) return undefined;
    const [, version = ''] = /:([^:]*)@/.exec(name) ?? [];
    return { name, version, is: (release) => referenceOf(release) === name };
  }

  /**
   * Whether there is no container named after the app. A stopped container counts as down, not
   * empty.
   */
  isEmpty(): Promise<boolean> {
    const atMs = performance.now();
    if (this.#emptiness === undefined || atMs - this.#emptiness.atMs > lookupEveryMs)
      this.#emptiness = { atMs, isEmpty: this.#lacksContainer() };
    return this.#emptiness.isEmpty;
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

  async portHolder(port: number): Promise<string | undefined> {
    if ((await listenersOn(port)).length === 0) return undefined;
    return (await this.#docker.mayListenOn(this.#name, port)) ? undefined : 'another process';
  }

  lookUp(tag: Omit<Release, 'content'>, signal: AbortSignal): Promise<string> {
    return this.#images.lookUp(tag, signal);
  }

  async setUp(release: Release, step: InstallStep, isKnown: boolean): Promise<void> {
    if ((await this.#runningImage(step.signal)) === '') {
      const remedy = `remove it (docker rm -f ${this.#name}), and try again`;
      throw new StepError(`the container ${this.#name} was not created by a deploy: ${remedy}`);
    }
    if (isKnown) return this.#images.ensure(release, step);
    // Check the tag only during the original rollout. The tag may be moved later, but by then the
    // targets have already verified the spec.
    const isNew = !step.isReconciling && !step.spec.isKept;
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

  beforeFirstStart(settings: Settings, step: StepContext): Promise<void> {
    return this.#runHook('before', settings, step);
  }

  /**
   * Creates the new container without starting it, so that invalid arguments are caught while the
   * current container is still running.
   */
  async select(settings: Settings, step: StepContext): Promise<void> {
    const { signal } = step;
    const docker = this.#docker;
    await this.#images.ensure(settings, step);
    const release = { app: this.#name, image: referenceOf(settings), settings };
    const given = await expandWords(docker, 'docker_options', release, signal);
    const plan = {
      ...release,
      name: this.#next,
      options: ['--restart=unless-stopped', ...given],
      command: await expandWords(docker, 'command', release, signal),
    };
    await this.#context.masking.masked(createContainer(docker, plan, signal));
  }

  async deselect(signal: AbortSignal): Promise<void> {
    try {
      await this.#deleteContainer(signal);
    } finally {
      this.#emptiness = undefined;
    }
    await this.#docker.discard(this.#next, signal);
  }

  async start(settings: Settings, step: StepContext): Promise<void> {
    const { enter, signal } = step;
    enter('replacing the container');
    try {
      if ((await this.#docker.imageIn(this.#next, signal)) !== undefined) {
        await this.#deleteContainer(signal);
        await this.#docker.run(['rename', this.#next, this.#name], signal);
      }
    } finally {
      this.#emptiness = undefined;
    }
    await this.#docker.run(['start', this.#name], signal);
    await this.#runHook('after', settings, step);
  }

  /**
   * To be healthy, the container must be running and must pass both the image's own health check
   * (if any) and the one in the `health` option.
   */
  health(health: Check = noCheck): ResourceHealth | undefined {
    const { log = `docker logs --tail 20 ${this.#name} 2>&1` } = this.#context.options;
    const service = healthOf({ ...this.#context.options, health, log }, async () => ({
      mask: await this.#context.masking.masker(),
    }));
    if (service === undefined) return undefined;
    return {
      ...service,
      check: async (signal) => {
        await this.#checkContainer(signal);
        return service.check(signal);
      },
    };
  }

  runConsole(io: AppConsole, settings: Settings): Promise<number> {
    const release = { app: this.#name, image: referenceOf(settings), settings };
    return runConsoleContainer(this.#docker, release, io);
  }

  logs(options: LogOptions): AsyncIterable<LogLine> {
    return containerLogs(this.#docker, this.#name, options);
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
  async #deleteContainer(signal: AbortSignal): Promise<void> {
    if (!(await this.#runningImage(signal))) return;
    await this.#docker.run(['stop', this.#name], signal);
    await this.#docker.discard(this.#name, signal);
  }

  #runningImage(signal: AbortSignal): Promise<string | undefined> {
    return this.#docker.imageIn(this.#name, signal);
  }

  async #lacksContainer(): Promise<boolean> {
    try {
      const image = await withSignal([], lookupLimitMs, (signal) => this.#runningImage(signal));
      return image === undefined;
    } catch {
      // Docker may start after the agent. Until it responds, use the release list to tell whether a
      // release has ever run here.
      return !this.#records.list.all.some(({ state }) => state === 'good');
    }
  }

  async #checkContainer(signal: AbortSignal): Promise<void> {
    const template =
      '{{.Name}} {{.State.StartedAt}} {{.State.Status}}{{with .State.Health}} {{.Status}}{{end}}';
    const inspect = ['container', 'inspect', this.#name];
    const [state = ''] = await this.#docker.format(inspect, template, signal);
    const [name, since = '', ...words] = state.split(' ');
    // Docker takes an unknown name such as `db` for the start of another container's ID.
    if (name !== `/${this.#name}`) throw new StepError('the container is missing');
    if (!/^running( healthy)?$/.test(words.join(' ')))
      throw new StepError(`the container is ${words.join(' and ')}`);
    if (Date.now() - Date.parse(since) < startedMs)
      throw new StepError('the container has only just started');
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
    };
    const timeoutMs = this.#context.options.command_timeout;
    const name = `the hook '${hook}'`;
    await this.#context.masking.masked(
      runStepCommand(command, step, { name, timeoutMs, environment }),
    );
  }
}
