import { abortable } from '@tserf/agent/experimental';
import type { EngineStep, ManagedResource } from '../../../src/host/managed-resource.js';
import type { Spec } from '../../../src/protocol/spec.js';
import { StepError } from '../../../src/resource/resource.js';
import type { Agent } from './agent.js';
import { minute, second } from './clock.js';
import type { Machine, PluginName } from './machine.js';
import { Pool, ports } from './pool.js';
import { Secrets, secretsOf } from './secrets.js';

/**
 * Versions that start with `bad` either never become healthy, like `bad-at-once`, or stay healthy only
 * briefly, like `bad-later`.
 */
export const isBad = (version: string | undefined) => version?.startsWith('bad') ?? false;

/**
 * The `deploy` plugin manages the app `shop`, and the `files` plugin manages its file `shop.conf`.
 */
export const resourceOf = (plugin: PluginName, service: string) =>
  plugin === 'deploy' ? service : `${service}.conf`;

export const pluginOf = (resource: string): PluginName =>
  resource.endsWith('.conf') ? 'files' : 'deploy';

export type SwitchStep = EngineStep & {
  readonly isRollingBack?: boolean;
  readonly toPort?: number;
};

type Step = (spec: Spec | undefined, step: SwitchStep) => Promise<void>;

/** A process of the app. */
interface Instance {
  readonly version: string | undefined;
  spec?: Spec | undefined;
  readonly port: number;
  healthyFromMs: number;
  healthyUntilMs: number;
  /** False for one that was started as a spare, until it has passed a check. */
  isFit: boolean;
}

/**
 * The ground truth about a service on a machine, regardless of what the engine believes. It
 * outlives the agent.
 */
export class Service {
  readonly name: string;
  readonly machine: Machine;
  /** The installed versions of the app and of its file. */
  readonly installed: Partial<Record<PluginName, string | undefined>> = {};
  readonly secrets = new Secrets();
  /** Set if the app's versions can overlap. */
  readonly pool: Pool | undefined;
  spare: Instance | undefined;
  /** Why they cannot overlap at the moment. */
  obstacle: string | undefined;
  /** The versions that were started, in order. */
  readonly started: (string | undefined)[] = [];
  /** If set, the app or the file refuses all specs with this reason. */
  readonly refusals: Partial<Record<PluginName, string | undefined>> = {};
  /** The version whose start command hangs. */
  hangsOn: string | undefined;
  /** Whether the start command fails before it has stopped the running process. */
  hasBrokenStart = false;
  /** Whether the start command restarts the agent, as `tserf unit restart tserf` does. */
  restartsAgent = false;
  /** If set, the agent doesn't leave before that restart, and is down for this long. */
  abruptRestartMs: number | undefined;
  /** The plugins whose last activation has not been followed by a complete start command. */
  readonly unstarted = new Set<PluginName>();
  isChangedByHand = false;
  /**
   * The app's configuration. The next activation applies it, and a value that is named like a bad
   * version makes the app unhealthy.
   */
  settings = 'initial';
  appliedSettings = 'initial';
  /** Whether the node applies new settings automatically. */
  refreshesSettings = false;
  /** Damage that only a verification can detect. */
  damage: string | undefined;
  verifications = 0;
  /** When a fault last started or stopped here. The engine cannot detect that immediately. */
  disturbedMs = Number.NEGATIVE_INFINITY;
  /**
   * The file that was installed before the app's first release. Even if it is bad, no check could
   * have detected that, so it is treated as good.
   */
  #uncheckedFile: string | undefined;
  #settingsBefore = 'initial';
  #sickness: 'lasting' | 'until restarted' | undefined;
  #sickenedMs = 0;
  #active: Instance = {
    version: undefined,
    port: ports[0],
    healthyFromMs: 0,
    healthyUntilMs: Number.POSITIVE_INFINITY,
    isFit: true,
  };

  constructor(machine: Machine, name: string) {
    this.machine = machine;
    this.name = name;
    this.pool = machine.world.canOverlap(name) ? new Pool(this) : undefined;
    if (!machine.plugins.includes('deploy')) this.installed.deploy = 'installed by hand';
  }

  get isHealthy(): boolean {
    const isRunning = this.#works(this.#active);
    return isRunning && this.installed.deploy !== undefined && this.#sickness === undefined;
  }

  /** Since when a fault has kept the service unhealthy or its agent down, if one does. */
  get failingSinceMs(): number | undefined {
    if (this.machine.agent === undefined) return this.disturbedMs;
    return this.#sickness && this.installed.deploy ? this.#sickenedMs : undefined;
  }

  get hasBadVersion(): boolean {
    const { deploy, files } = this.installed;
    if (this.machine.world.monitor.isHarmful(this.secrets.applied)) return true;
    return isBad(deploy) || (isBad(files) && files !== this.#uncheckedFile);
  }

  /** Whether load balancers send it requests and it responds to them. */
  get isServing(): boolean {
    const { agent } = this.machine;
    return agent !== undefined && this.isHealthy && !agent.services.isOut(this.name);
  }

  /** Makes the service unhealthy, or lets it recover if `sickness` is undefined. */
  sicken(sickness: 'lasting' | 'until restarted' | undefined): void {
    if (this.#sickness !== sickness) this.disturb();
    if (this.#sickness === undefined) this.#sickenedMs = this.machine.world.clock.nowMs;
    this.#sickness = sickness;
  }

  instanceOn(port: number): Instance | undefined {
    return [this.#active, this.spare].find((each) => each?.port === port);
  }

  /** Lets the processes start again after a power cut, which takes this long. */
  reboot(ms: number): void {
    for (const instance of [this.#active, this.spare])
      if (instance !== undefined) instance.healthyFromMs = this.machine.world.clock.nowMs + ms;
  }

  disturb(): void {
    this.disturbedMs = this.machine.world.clock.nowMs;
  }

  /**
   * Returns this service's app or file, as one of the agent's plugins presents it to the engine.
   */
  resource(agent: Agent, plugin: PluginName): ManagedResource {
    const { machine } = this;
    const { clock, monitor, database, verifyMs, migrateMs } = machine.world;
    const content = agent.contentOf(plugin);
    const verify = async () => {
      const { damage } = this;
      this.verifications += 1;
      await agent.pause(verifyMs ?? 0);
      return damage;
    };
    const committedSecrets = () =>
      agent.engines.get('deploy')?.parts.store.newest(secretsOf(this.name))?.version;
    const hasNewSettings = () => plugin === 'deploy' && this.settings !== this.appliedSettings;
    const digests = () => (plugin === 'deploy' ? { env: this.settings } : undefined);
    const activate = async (spec: Spec | undefined, step: SwitchStep) => {
      monitor.activating(this, plugin, spec, step);
      if (plugin === 'deploy') database.activating(this, spec, step);
      const { toPort } = step;
      if (!this.hasBrokenStart && toPort === undefined)
        this.#active.healthyFromMs = Number.POSITIVE_INFINITY;
      await agent.pause(clock.between(50, 500));
      if (toPort === this.#active.port) return;
      if (toPort !== undefined) this.#swap();
      this.installed[plugin] = spec?.version;
      this.unstarted.add(plugin);
      if (this.installed.deploy === undefined) this.#uncheckedFile = this.installed.files;
      this.isChangedByHand = false;
      if (plugin !== 'deploy') return;
      this.#active.spec = spec;
      this.damage = undefined;
      this.secrets.apply(step.isRollingBack ?? false);
      if (!step.isRollingBack) this.#settingsBefore = this.appliedSettings;
      this.appliedSettings = step.isRollingBack ? this.#settingsBefore : this.settings;
    };
    const start = async (
      spec: Spec | undefined,
      { signal, enter, restartMarkerOf, toPort }: SwitchStep,
    ) => {
      const { restartMarkers } = machine.disk;
      const marker = restartMarkerOf?.('start') ?? '';
      if (restartMarkers.has(marker)) return;
      enter('starting');
      if (this.hasBrokenStart) throw new StepError('the hook failed');
      if (toPort !== undefined) {
        await abortable(signal, () => agent.pause(300));
        this.unstarted.delete(plugin);
        return;
      }
      const startMs = clock.between(0.3, 3) * second;
      this.started.push(spec?.version);
      this.#restart(startMs);
      if (this.restartsAgent) {
        restartMarkers.add(marker);
        this.unstarted.delete(plugin);
        if (this.abruptRestartMs === undefined) machine.shutDown(second);
        else machine.crash(this.abruptRestartMs);
      }
      const hangs = spec !== undefined && spec.version === this.hangsOn;
      await abortable(signal, () => agent.pause(hangs ? 5 * minute : startMs));
      this.unstarted.delete(plugin);
    };
    const overlap =
      this.pool && plugin === 'deploy' ? this.#overlap(agent, activate, start) : undefined;
    const port = () => overlap && this.#active.port;
    return {
      service: this.name,
      overlap,
      get port() {
        return port();
      },
      get settings() {
        return digests();
      },
      drainMs: machine.world.drainMsOf(this.name),
      refuses: async () => machine.refusal ?? this.refusals[plugin],
      prepare: async (spec, step) => {
        monitor.fetching(this, spec);
        await content.fetch(spec);
        step.signal.throwIfAborted();
      },
      migrate:
        plugin === 'deploy' && migrateMs !== undefined
          ? (spec) => database.migrate(agent, spec)
          : undefined,
      activate,
      restore: (spec, step) => activate(spec, { ...step, isRollingBack: true }),
      start,
      health: {
        timeoutMs: 3 * second,
        healthyForMs: 4 * second,
        watch: { every: 5 * second, failures: 2, recoveries: 2 },
        check: async () => {
          if (!this.isHealthy) throw new StepError('connection refused');
          monitor.passed(this, plugin);
        },
        output: async () => 'no such table',
      },
      prune: async (specs) => content.prune(specs),
      find: async () => undefined,
      ...(plugin === 'deploy' && { isEmpty: async () => this.installed.deploy === undefined }),
      difference: async () => {
        if (hasNewSettings()) return 'its settings have changed';
        return this.isChangedByHand ? 'changed by hand' : undefined;
      },
      isStale: async () =>
        (this.refreshesSettings && hasNewSettings()) ||
        (plugin === 'deploy' && this.secrets.isStale(committedSecrets())),
      ...(plugin === 'deploy' && verifyMs !== undefined && { verify }),
      preview: async ({ version }) => ({
        changes:
          version === this.installed[plugin]
            ? []
            : [{ path: 'version', type: 'changed', diff: `-${this.installed[plugin]}` }],
        isValidated: true,
        problem: isBad(version) ? new StepError('syntax error') : undefined,
      }),
    };
  }

  #overlap(agent: Agent, activate: Step, start: Step): ManagedResource['overlap'] {
    const { clock, monitor, database } = this.machine.world;
    const health = {
      timeoutMs: 4 * second,
      healthyForMs: 0,
      check: async () => {
        if (!this.spare || !this.#works(this.spare) || this.#sickness === 'lasting')
          throw new StepError('connection refused');
        this.spare.isFit = true;
      },
      output: async () => 'no such table',
    };
    const specOn = (port: number) => this.instanceOn(port)?.spec;
    const spare = () => this.spare && { version: this.spare.version ?? '', health };
    return {
      plan: async () =>
        this.obstacle === undefined
          ? { port: this.#active.port === ports[0] ? ports[1] : ports[0] }
          : { obstacle: this.obstacle },
      restoreSpare(spec, port, step) {
        return this.startSpare(spec, port, { ...step, isRollingBack: true } as SwitchStep);
      },
      switchTo: (toPort, step) => activate(specOn(toPort), { ...step, toPort }),
      switchBack: (toPort, step) =>
        activate(specOn(toPort), { ...step, toPort, isRollingBack: true }),
      startCompanions: (spec, step) => start(spec, { ...step, toPort: this.#active.port }),
      startSpare: async (spec, port, step: SwitchStep) => {
        const { version } = spec;
        monitor.activating(this, 'deploy', spec, { ...step, toPort: port });
        database.activating(this, spec, step);
        step.enter('starting the spare');
        this.#stop(port);
        this.started.push(version);
        const hasBadSettings = monitor.isHarmful(this.secrets.stored) || isBad(this.settings);
        const isBroken = isBad(version) || (hasBadSettings && !step.isRollingBack);
        const life = this.#lifeOf(version, clock.between(0.3, 3) * second, isBroken);
        this.spare = { version, spec, port, isFit: false, ...life };
        await abortable(step.signal, () => agent.pause(200));
      },
      get spare() {
        return spare();
      },
      stopSpare: async () => {
        if (this.spare !== undefined) this.#stop(this.spare.port);
        await agent.pause(200);
        this.spare = undefined;
      },
    };
  }

  #stop(port: number): void {
    const { world, name } = this.machine;
    if (port === this.pool?.port || port === this.#active.port)
      world.violate('the port in use is stopped', `${this.name} on ${name}:${port}`);
    if (this.spare !== undefined) this.spare.healthyUntilMs = 0;
  }

  #swap(): void {
    if (this.spare === undefined) throw new StepError('nothing runs on that port');
    [this.#active, this.spare] = [this.spare, this.#active];
    if (this.#sickness !== 'until restarted') return;
    this.#sickness = undefined;
    this.spare.healthyUntilMs = 0;
  }

  #works({ healthyFromMs, healthyUntilMs }: Instance): boolean {
    const { nowMs } = this.machine.world.clock;
    return nowMs >= healthyFromMs && nowMs < healthyUntilMs;
  }

  #restart(startMs: number): void {
    if (this.#sickness === 'until restarted') this.#sickness = undefined;
    const version = this.installed.deploy;
    const life = this.#lifeOf(version, startMs, this.hasBadVersion || isBad(this.appliedSettings));
    this.#active = { ...this.#active, version, ...life };
  }

  #lifeOf(version: string | undefined, startMs: number, isBroken: boolean) {
    const { clock } = this.machine.world;
    const healthyFromMs = clock.nowMs + startMs;
    if (!isBroken) return { healthyFromMs, healthyUntilMs: Number.POSITIVE_INFINITY };
    const lives: Record<string, number> = { 'bad-at-once': 0, 'bad-later': 2 * second };
    const lifeMs = lives[version ?? ''] ?? clock.pick(Object.values(lives));
    return { healthyFromMs, healthyUntilMs: healthyFromMs + lifeMs };
  }
}
