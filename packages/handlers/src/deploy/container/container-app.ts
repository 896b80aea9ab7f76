import { checkSchema, runCommand, withSignal } from '@tserf/agent/plugin';
import {
  healthOf,
  type ResourceHealth,
  type Spec,
  type StepContext,
  StepError,
  type Version,
} from '@tserf/rollout';
import type { App, AppContext, LogLine, LogOptions, Removal, RemoveOptions } from '../app/app.js';
import { type ContainerOptions, defaultDrainMs, versionProblem } from '../app/options.js';
import { AppSettings } from '../app/settings.js';
import { appLabel } from './arguments.js';
import { containerLogs } from './container-logs.js';
import { createContainer, expandWords } from './create.js';
import { Docker, noSignal } from './docker.js';
import { Images } from './images.js';
import { migrationName, runMigration } from './migrate.js';
import { imageContentSchema } from './protocol.js';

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
 * An app that runs in a container named after it. Its versions are image tags, each pinned to a
 * digest.
 */
export class ContainerApp implements App {
  readonly service: string;
  readonly #context: AppContext;
  readonly #options: ContainerOptions;
  readonly #docker: Docker;
  readonly #images: Images;
  readonly #settings: AppSettings;
  /** The temporary name of the new container, used until it replaces the current one. */
  readonly #next: string;
  /** Set when the first release failed, so nothing is running. */
  #isGone = false;
  #emptiness: { readonly atMs: number; readonly isEmpty: Promise<boolean> } | undefined;

  constructor(context: AppContext, options: ContainerOptions) {
    this.service = context.name;
    this.#context = context;
    this.#options = options;
    this.#docker = new Docker(options.command_timeout);
    this.#images = new Images(this.#docker, context, options);
    this.#settings = new AppSettings(context, options);
    this.#next = `${context.name}.tserf-next`;
  }

  /** Pulls the image that a version's tag currently points to, and returns its digest. */
  lookUp(version: string, signal: AbortSignal): Promise<string> {
    return this.#images.lookUp(version, signal);
  }

  async refuses({ version, content }: Spec): Promise<string | undefined> {
    const problem = await this.#settings.kindProblem();
    if (problem !== undefined) return problem;
    if (!imageContentSchema.safeParse(content).success)
      return `${this.service} runs in a container, so it takes an image tag instead of files`;
    return versionProblem(version) ?? this.#context.secrets.missing();
  }

  async prepare(spec: Spec, step: StepContext): Promise<void> {
    const running = await this.#runningImage(step.signal);
    if (running === '') {
      const remedy = `remove it (docker rm -f ${this.service}), and try again`;
      throw new StepError(`the container ${this.service} was not created by a deploy: ${remedy}`);
    }
    await this.#images.add(spec, running, step);
  }

  get migrate(): App['migrate'] {
    const { migrate } = this.#options;
    if (migrate === undefined) return undefined;
    return async (spec, { enter, signal }) => {
      enter("running 'migrate'");
      const image = this.#images.referenceOf(spec);
      const settings = await this.#settings.desired(spec.version);
      const release = { app: this.service, image, settings };
      await this.#settings.masked(runMigration(this.#docker, migrate, release, signal));
    };
  }

  /**
   * Creates the new container without starting it, so that invalid arguments are caught while the
   * current container is still running.
   */
  async activate(spec: Spec | undefined, step: StepContext): Promise<void> {
    const { signal } = step;
    const docker = this.#docker;
    const { list } = this.#images;
    const running = await this.#runningImage(signal);
    if (step.isRollingBack && running !== (spec && this.#images.referenceOf(spec)))
      await list.markFailed(running);
    await docker.discard(this.#next, signal);
    if (spec === undefined) return this.#settings.clear();

    const image = this.#images.referenceOf(spec);
    await this.#images.ensure(spec, step);
    const settings = await this.#settings.activate(spec.version, step);
    if ((await list.find(image))?.state === 'prepared') {
      await this.#runHook('before', spec, step);
      await list.mark(image, 'tried');
    }
    const release = { app: this.service, image, settings };
    const given = await expandWords(docker, 'docker_options', release, signal);
    const plan = {
      ...release,
      name: this.#next,
      options: ['--restart=unless-stopped', ...given],
      command: await expandWords(docker, 'command', release, signal),
    };
    await this.#settings.masked(createContainer(docker, plan, signal));
  }

  async start(spec: Spec | undefined, step: StepContext): Promise<void> {
    const { enter, signal } = step;
    enter('replacing the container');
    this.#isGone = spec === undefined;
    const hasNext = (await this.#docker.imageIn(this.#next, signal)) !== undefined;
    try {
      if (hasNext || this.#isGone) await this.#deleteContainer(signal);
      if (hasNext) await this.#docker.run(['rename', this.#next, this.service], signal);
    } finally {
      this.#emptiness = undefined;
    }
    if (spec === undefined) return;
    await this.#docker.run(['start', this.service], signal);
    await this.#runHook('after', spec, step);
  }

  /**
   * To be healthy, the container must be running and must pass both the image's own health check
   * (if any) and the one in the `health` option.
   */
  get health(): ResourceHealth | undefined {
    const { health = noCheck, log = `docker logs --tail 20 ${this.service} 2>&1` } = this.#options;
    const service = healthOf({ ...this.#options, health, log });
    if (this.#isGone || service === undefined) return undefined;
    return {
      ...service,
      check: async (signal) => {
        await this.#checkContainer(signal);
        return this.#settings.masked(service.check(signal));
      },
      output: async (signal) => (await this.#settings.masker())(await service.output(signal)),
    };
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

  get drainMs(): number | undefined {
    return this.#options.drain ?? defaultDrainMs;
  }

  difference(): Promise<string | undefined> {
    return this.#settings.pendingChange();
  }

  isStale(): Promise<boolean> {
    return this.#context.secrets.wasMissed();
  }

  async prune(specs: readonly Spec[]): Promise<void> {
    await this.#settings.confirm();
    await this.#images.list.prune(await this.#runningImage(noSignal), specs);
  }

  /**
   * Returns a version's content. A version that has been healthy on this node keeps its digest,
   * even if its tag has moved.
   */
  async find(version: string): Promise<Version['content']> {
    const { list } = this.#images;
    const good = (await list.read()).releases.filter(
      (release) => release.version === version && release.state === 'good',
    );
    // With -checksum, one version may have been deployed with several images.
    const running =
      good.length > 1 ? await list.find(await this.#runningImage(noSignal)) : undefined;
    return (running?.version === version ? running : good.at(-1))?.content;
  }

  async releases(): Promise<readonly Version[]> {
    return (await this.#images.list.read()).releases;
  }

  async *logs(options: LogOptions): AsyncGenerator<LogLine> {
    for await (const batch of containerLogs(this.#docker, this.service, options)) {
      const mask = await this.#settings.masker();
      for (const { atMs, text } of batch) yield { atMs, text: mask(text) };
    }
  }

  async remove({ deletesData, signal }: RemoveOptions): Promise<Removal> {
    await this.#settings.requireSameKind();
    const docker = this.#docker;
    try {
      await this.#deleteContainer(signal);
    } finally {
      this.#emptiness = undefined;
    }
    await docker.discard(this.#next, signal);
    await docker.discard(migrationName(this.service), signal);
    await this.#images.clear();
    await this.#settings.clear();
    const list = ['volume', 'ls', `--filter=label=${appLabel}=${this.service}`];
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
    await this.#docker.run(['stop', this.service], signal);
    await this.#docker.discard(this.service, signal);
  }

  #runningImage(signal: AbortSignal): Promise<string | undefined> {
    return this.#docker.imageIn(this.service, signal);
  }

  async #lacksContainer(): Promise<boolean> {
    try {
      const image = await withSignal([], lookupLimitMs, (signal) => this.#runningImage(signal));
      return image === undefined;
    } catch {
      // Docker may start after the agent. Until it responds, use the release list to tell whether a
      // release has ever run here.
      return !(await this.#images.list.read()).releases.some(({ state }) => state === 'good');
    }
  }

  async #checkContainer(signal: AbortSignal): Promise<void> {
    const template =
      '{{.State.StartedAt}} {{.State.Status}}{{with .State.Health}} {{.Status}}{{end}}';
    const inspect = ['container', 'inspect', this.service];
    const [state = ''] = await this.#docker.format(inspect, template, signal);
    const [since = '', ...words] = state.split(' ');
    if (!/^running( healthy)?$/.test(words.join(' ')))
      throw new StepError(`the container is ${words.join(' and ')}`);
    if (Date.now() - Date.parse(since) < startedMs)
      throw new StepError('the container has only just started');
  }

  /**
   * Hooks run on the node itself, so they get neither `env` nor the secrets, which are meant for
   * the container.
   */
  async #runHook(hook: 'before' | 'after', spec: Spec, { enter, signal }: StepContext) {
    const command = this.#options[hook];
    if (command === undefined) return;
    enter(`running '${hook}'`);
    const environment = {
      DEPLOY_APP: this.service,
      DEPLOY_VERSION: spec.version,
      DEPLOY_IMAGE: this.#images.referenceOf(spec),
    };
    const timeoutMs = this.#options.command_timeout;
    const name = `the hook '${hook}'`;
    await this.#settings.masked(runCommand(command, { name, signal, timeoutMs, environment }));
  }
}
