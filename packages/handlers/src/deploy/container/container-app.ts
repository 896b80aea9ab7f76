import { join } from 'node:path';
import { checkSchema, runCommand, withSignal, z } from '@tserf/agent/plugin';
import {
  type Content,
  healthOf,
  type ResourceHealth,
  type Spec,
  type StepContext,
  StepError,
  type Version,
} from '@tserf/rollout';
import type { App, AppContext } from '../app/app.js';
import { type ContainerOptions, versionProblem } from '../app/options.js';
import { ReleaseList } from '../app/release-list.js';

/** The same digest means the same files on all nodes. Without it, each node downloads what the tag VERSION leads to. */
const contentSchema = z.strictObject({
  digest: z
    .string()
    .regex(/^sha256:[0-9a-f]{64}$/)
    .optional(),
});

/** Containers that a deploy has created have their image in this label. */
const label = 'tserf.image';

/** Without a check of its own, an app is fine when its container is. */
const noCheck = checkSchema.parse('true');

/** Images may have gigabytes. */
const downloadLimitMs = 60 * 60_000;

/** For commands that are stopped only by their time limit. */
const noSignal = new AbortController().signal;

/** Docker restarts a container that exits. One in a crash loop never gets this old. */
const startedMs = 3_000;

/** Between changes, Docker is asked this often whether the container still exists. */
const lookupEveryMs = 30_000;

/** The agent does not join its cluster before it knows whether there is a container. */
const lookupLimitMs = 5_000;

/**
 * An app that runs in a container with the name of the app. Its versions are the tags of its image. Docker keeps the state, except for a list
 * of the images that were downloaded.
 */
export class ContainerApp implements Omit<App, 'logs' | 'remove'> {
  readonly service: string;
  readonly #app: string;
  readonly #options: ContainerOptions;
  readonly #list: ReleaseList;
  /** The name of the next container until it replaces the current one. */
  readonly #next: string;
  #isGone = false;
  #emptiness: { readonly atMs: number; readonly isEmpty: Promise<boolean> } | undefined;

  constructor({ name: app, stateDir }: AppContext, options: ContainerOptions) {
    this.service = app;
    this.#app = app;
    this.#options = options;
    this.#list = new ReleaseList({
      path: join(stateDir, `images-${app}.json`),
      keep: options.keep,
      keyOf: (release) => this.#imageOf(release),
      // Docker refuses to delete an image that another container uses.
      remove: async (release) =>
        void (await this.#run(`docker image rm ${this.#imageOf(release)} || true`, noSignal)),
    });
    this.#next = `${app}.tserf-next`;
  }

  /** Finds out what the tag of a version leads to now, for the content of a spec. Downloads the image. */
  async resolve(version: string, signal: AbortSignal): Promise<Content> {
    const output = await this.#download({ version }, signal);
    return contentSchema.parse({ digest: /^Digest: (\S+)$/m.exec(output)?.[1] });
  }

  async refuses({ version, content }: Spec): Promise<string | undefined> {
    if (!contentSchema.safeParse(content).success)
      return `${this.#app} runs in a container, and the spec has files`;
    return versionProblem(version);
  }

  async prepare(spec: Spec, { enter, signal }: StepContext): Promise<void> {
    const running = await this.#imageIn(this.#app, signal);
    if (running === '') {
      const remedy = `remove it (docker rm -f ${this.#app}), and try again`;
      throw new StepError(`the container ${this.#app} is from no deploy: ${remedy}`);
    }
    if ((await this.#list.find(this.#imageOf(spec))) !== undefined) return;
    enter('downloading the image');
    await this.#download(spec, signal);
    await this.#list.add(spec, running);
  }

  /** Creates the next container, so that wrong arguments are found while the current one still runs. */
  async activate(spec: Spec | undefined, context: StepContext): Promise<void> {
    const { signal } = context;
    if (context.isRollingBack) await this.#list.markFailed(await this.#imageIn(this.#app, signal));
    if ((await this.#imageIn(this.#next, signal)) !== undefined)
      await this.#run(`docker rm -f ${this.#next}`, signal);
    if (spec === undefined) return;
    const image = this.#imageOf(spec);
    if ((await this.#list.find(image))?.state === 'prepared') {
      await this.#runHook('before', spec, context);
      await this.#list.mark(image, 'tried');
    }
    const { docker_options: run = '', command = '' } = this.#options;
    const own = `--name ${this.#next} --label ${label}=${image}`;
    const create = `docker create --restart unless-stopped ${run} ${own} ${image} ${command}`;
    await this.#run(create, signal, spec, "'docker create'");
  }

  async start(spec: Spec | undefined, context: StepContext): Promise<void> {
    const { enter, signal } = context;
    enter('replacing the container');
    this.#isGone = spec === undefined;
    try {
      await this.#replaceContainer(signal);
    } finally {
      this.#emptiness = undefined;
    }
    if (spec === undefined) return;
    await this.#run(`docker start ${this.#app}`, signal);
    await this.#runHook('after', spec, context);
  }

  /** The container must run, and pass the check of its image, if there is one, and that of the options. */
  get health(): ResourceHealth | undefined {
    const { health = noCheck, log = `docker logs --tail 20 ${this.#app} 2>&1` } = this.#options;
    const service = healthOf({ ...this.#options, health, log });
    if (this.#isGone || service === undefined) return undefined;
    return {
      ...service,
      check: async (signal) => {
        await this.#checkContainer(signal);
        return service.check(signal);
      },
    };
  }

  /** There is no container with the name of the app. One that has stopped is down, not empty. */
  isEmpty(): Promise<boolean> {
    const atMs = performance.now();
    if (this.#emptiness === undefined || atMs - this.#emptiness.atMs > lookupEveryMs)
      this.#emptiness = { atMs, isEmpty: this.#lacksContainer() };
    return this.#emptiness.isEmpty;
  }

  get drainMs(): number | undefined {
    return this.#options.drain;
  }

  async prune(specs: readonly Spec[]): Promise<void> {
    await this.#list.prune(await this.#imageIn(this.#app, noSignal), specs);
  }

  async releases(): Promise<readonly Version[]> {
    return (await this.#list.read()).releases;
  }

  /** Without a digest: what the tag leads to on each node. */
  async find(): Promise<Version['content']> {
    return {};
  }

  async #replaceContainer(signal: AbortSignal): Promise<void> {
    const hasNext = (await this.#imageIn(this.#next, signal)) !== undefined;
    if ((hasNext || this.#isGone) && (await this.#imageIn(this.#app, signal))) {
      await this.#run(`docker stop ${this.#app}`, signal);
      await this.#run(`docker rm ${this.#app}`, signal);
    }
    if (hasNext) await this.#run(`docker rename ${this.#next} ${this.#app}`, signal);
  }

  async #lacksContainer(): Promise<boolean> {
    try {
      const image = await withSignal([], lookupLimitMs, (signal) =>
        this.#imageIn(this.#app, signal),
      );
      return image === undefined;
    } catch {
      // Docker may start after the agent. Until it answers, the list tells whether a release has ever run here.
      return !(await this.#list.read()).releases.some(({ state }) => state === 'good');
    }
  }

  #imageOf({ version, content }: Version): string {
    const digest = contentSchema.safeParse(content).data?.digest;
    // Docker uses the digest, and shows the tag.
    return `${this.#options.image}:${version}${digest === undefined ? '' : `@${digest}`}`;
  }

  #download(version: Version, signal: AbortSignal): Promise<string> {
    const timeoutMs = downloadLimitMs;
    return runCommand(`docker pull ${this.#imageOf(version)}`, { signal, timeoutMs });
  }

  async #checkContainer(signal: AbortSignal): Promise<void> {
    const format =
      '{{.State.StartedAt}} {{.State.Status}}{{with .State.Health}} {{.Status}}{{end}}';
    const inspect = `docker container inspect --format '${format}' ${this.#app}`;
    const [since = '', ...words] = (await this.#run(inspect, signal)).trim().split(' ');
    if (!/^running( healthy)?$/.test(words.join(' ')))
      throw new StepError(`the container is ${words.join(' and ')}`);
    if (Date.now() - Date.parse(since) < startedMs)
      throw new StepError('the container has just been started');
  }

  /** The image of a container: undefined if there is no such container, and empty if it is from no deploy. */
  async #imageIn(name: string, signal: AbortSignal): Promise<string | undefined> {
    const filter = `name=^/${name.replaceAll('.', '[.]')}$`;
    const list = `docker ps --all --filter '${filter}' --format '{{.Label "${label}"}}'`;
    const output = await this.#run(list, signal);
    return output === '' ? undefined : output.trim();
  }

  async #runHook(hook: 'before' | 'after', spec: Spec, { enter, signal }: StepContext) {
    const command = this.#options[hook];
    if (command === undefined) return;
    enter(`running '${hook}'`);
    await this.#run(command, signal, spec, `the hook '${hook}'`);
  }

  #run(command: string, signal: AbortSignal, spec?: Spec, name?: string): Promise<string> {
    const ofSpec = spec && {
      DEPLOY_VERSION: spec.version,
      DEPLOY_IMAGE: this.#imageOf(spec),
    };
    const environment = { DEPLOY_APP: this.#app, ...ofSpec };
    return runCommand(command, {
      name,
      signal,
      timeoutMs: this.#options.command_timeout,
      environment,
    });
  }
}
