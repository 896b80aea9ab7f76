import { abortable, type StateFiles } from '@tserf/agent/experimental';
import type { EngineStep, ManagedResource } from '../../../src/host/managed-resource.js';
import type { VersionSpec } from '../../../src/protocol/spec.js';
import { type Preview, type ResourceHealth, StepError } from '../../../src/resource/resource.js';
import type { Agent } from './agent.js';
import { appResource } from './app.js';
import { minute, second } from './clock.js';
import { fileResource } from './file.js';
import type { Machine, PluginName } from './machine.js';
import { Pool, ports } from './pool.js';
import { Secrets } from './secrets.js';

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

/** What a process is started with. */
export interface Program {
  readonly version: string | undefined;
  readonly settings: string;
  readonly secrets: string | undefined;
}

/** A process of the app that takes requests. */
export interface Instance extends Program {
  readonly port: number;
  /** The secrets that the deploy plugin last started it with. It can't see other restarts. */
  givenSecrets?: string | undefined;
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
  readonly secrets = new Secrets(this);
  /** The versions of the app that are on disk. */
  readonly releases = new Set<string>();
  /** Set if the app's versions can overlap. */
  readonly pool: Pool | undefined;
  active: Instance;
  spare: Instance | undefined;
  /** What the app's worker runs, or will run once its predecessor has stopped. */
  worker: Program | undefined;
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
  hasBrokenStop = false;
  /** Whether the runtime can't tell what runs, as while Docker is down. */
  isRuntimeSilent = false;
  /** Whether the app's processes have been stopped, and don't start at boot. */
  isStopped = false;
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
  #workerStartMs = 0;
  #sickness: 'lasting' | 'until restarted' | undefined;
  #sickenedMs = 0;

  constructor(machine: Machine, name: string) {
    this.machine = machine;
    this.name = name;
    this.pool = machine.world.canOverlap(name) ? new Pool(this) : undefined;
    if (!machine.plugins.includes('deploy')) this.installed.deploy = 'installed by hand';
    const life = { healthyFromMs: 0, healthyUntilMs: Number.POSITIVE_INFINITY };
    this.active = { ...this.selected, ...life, port: ports[0], isFit: true };
  }

  /** What the next start or boot runs. */
  get selected(): Program {
    const { installed, appliedSettings, secrets } = this;
    return { version: installed.deploy, settings: appliedSettings, secrets: secrets.applied };
  }

  /** The instance that the load balancer sends visitors to, if any. */
  get visited(): Instance | undefined {
    return this.machine.isHeardByBalancer ? this.offered : undefined;
  }

  /** The instance that the load balancer would use if it could hear the node. */
  get offered(): Instance | undefined {
    const { agent } = this.machine;
    const isConfigured = this.machine.services.get(this.name) === this;
    if (!agent?.isStarted || !isConfigured || agent.services.isOut(this.name)) return undefined;
    return this.pool === undefined ? this.active : this.instanceOn(this.pool.port);
  }

  /** Whether nothing but a silent or slow balancer could keep its versions from overlapping. */
  get couldOverlap(): boolean {
    const { pool, obstacle, damage } = this;
    return pool !== undefined && pool.state !== 'fixed' && (obstacle ?? damage) === undefined;
  }

  get isWorkerStopping(): boolean {
    return this.machine.world.clock.nowMs < this.#workerStartMs;
  }

  get isHealthy(): boolean {
    const isRunning = this.works(this.active) && !this.isStopped;
    return isRunning && this.installed.deploy !== undefined && this.#sickness === undefined;
  }

  /** Since when a fault has kept the service unhealthy or its agent down, if one does. */
  get failingSinceMs(): number | undefined {
    if (this.machine.agent === undefined) return this.disturbedMs;
    const shouldRun = this.installed.deploy !== undefined && !this.isStopped;
    return this.#sickness && shouldRun ? this.#sickenedMs : undefined;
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
    return [this.active, this.spare].find((each) => each?.port === port);
  }

  /** Lets the processes start again after a power cut, which takes this long. */
  reboot(ms: number): void {
    if (this.installed.deploy === undefined || this.isStopped) return;
    if (this.active.healthyFromMs === Number.POSITIVE_INFINITY) this.#restart(ms);
    for (const instance of [this.active, this.spare])
      if (instance !== undefined) instance.healthyFromMs = this.machine.world.clock.nowMs + ms;
    this.worker &&= this.selected;
    this.#workerStartMs = 0;
  }

  toString(): string {
    return `${this.name} on ${this.machine.name}`;
  }

  disturb(): void {
    this.disturbedMs = this.machine.world.clock.nowMs;
  }

  /**
   * Returns this service's app or file, as one of the agent's plugins presents it to the engine.
   */
  resource(agent: Agent, plugin: PluginName, files: StateFiles): ManagedResource {
    return plugin === 'deploy' ? appResource(this, agent, files) : fileResource(this, agent);
  }

  health(plugin: PluginName): ResourceHealth {
    return {
      timeoutMs: 3 * second,
      healthyForMs: 4 * second,
      watch: { every: 5 * second, failures: 2, recoveries: 2 },
      check: async (signal) => {
        const { monitor } = this.machine.world;
        if (!this.isHealthy) throw new StepError('connection refused');
        if (!monitor.scheduledChecks.has(signal)) monitor.passed(this, plugin);
      },
      output: async () => 'no such table',
    };
  }

  preview(plugin: PluginName, { version }: VersionSpec): Preview {
    const installed = this.installed[plugin];
    return {
      changes:
        version === installed ? [] : [{ path: 'version', type: 'changed', diff: `-${installed}` }],
      isValidated: true,
      problem: isBad(version) ? new StepError('syntax error') : undefined,
    };
  }

  /** Changes files under the running process, which then fails until it is restarted. */
  interrupt(agent: Agent): Promise<void> {
    if (!this.hasBrokenStart) this.active.healthyFromMs = Number.POSITIVE_INFINITY;
    return agent.pause(agent.clock.between(50, 500));
  }

  install(plugin: PluginName, version: string | undefined): void {
    this.installed[plugin] = version;
    this.unstarted.add(plugin);
    if (this.installed.deploy === undefined || this.isStopped) this.leaveFileUnchecked();
    this.isChangedByHand = false;
  }

  select({ version, settings, secrets }: Program): void {
    if (version !== this.installed.deploy) this.damage = undefined;
    this.install('deploy', version);
    this.appliedSettings = settings;
    this.secrets.applied = secrets;
  }

  /** Stops all processes, and leaves the app without a release. */
  deselect(): void {
    this.select({ version: undefined, settings: 'initial', secrets: undefined });
    this.unstarted.delete('deploy');
    this.active = { ...this.active, ...this.selected };
    this.worker = undefined;
  }

  stopAll(): void {
    this.isStopped = true;
    this.machine.world.signers.stopped(this);
    this.unstarted.delete('deploy');
    this.worker = undefined;
    this.spare = undefined;
    if (this.machine.world.monitor.isChanging(this, 'files')) this.leaveFileUnchecked();
    this.disturb();
  }

  /** Restarts the service in place, without its worker. */
  async runStartCommand(agent: Agent, plugin: PluginName, step: EngineStep): Promise<void> {
    const { machine } = this;
    const { restartMarkers } = machine.disk;
    const marker = step.restartMarkerOf?.('start') ?? '';
    if (restartMarkers.has(marker)) return;
    step.enter('starting');
    if (this.hasBrokenStart) throw new StepError('the hook failed');
    const version = this.installed[plugin];
    const startMs = agent.clock.between(0.3, 3) * second;
    if (plugin === 'deploy') this.#reportStart(this.selected);
    this.started.push(version);
    this.#restart(startMs);
    if (plugin === 'deploy') this.active.givenSecrets = this.active.secrets;
    if (this.restartsAgent) {
      restartMarkers.add(marker);
      this.unstarted.delete(plugin);
      if (this.abruptRestartMs === undefined) machine.shutDown(second);
      else machine.crash(this.abruptRestartMs);
    }
    const hangs = version !== undefined && version === this.hangsOn;
    const commandMs = hangs ? 5 * minute : startMs;
    await abortable(step.signal, () => agent.pause(commandMs));
    this.unstarted.delete(plugin);
  }

  /** Returns how long it takes. The restart goes on even if nobody waits for it. */
  restartWorker(): number {
    const { clock, workerStopMs, stops, signers } = this.machine.world;
    stops.check(this, 'starts');
    signers.starting(this, this.selected.version);
    if (!this.isWorkerStopping)
      this.#workerStartMs = clock.nowMs + (this.worker === undefined ? 0 : workerStopMs);
    this.worker = this.selected;
    return this.#workerStartMs - clock.nowMs;
  }

  startSpare(program: Program, port: number): void {
    const { clock, monitor } = this.machine.world;
    const { version, settings, secrets } = program;
    this.stop(port);
    this.#reportStart(program);
    this.started.push(version);
    const isBroken = isBad(version) || isBad(settings) || monitor.isHarmful(secrets);
    const life = this.#lifeOf(version, clock.between(0.3, 3) * second, isBroken);
    this.spare = { ...program, ...life, port, isFit: false, givenSecrets: secrets };
  }

  checkSpare(port: number): void {
    const instance = this.instanceOn(port);
    if (instance === undefined || !this.works(instance)) throw new StepError('connection refused');
    instance.isFit = true;
  }

  /** Makes the instance on a port the active one, and the other one the spare. */
  activatePort(port: number): void {
    if (port === this.active.port) return;
    if (this.spare?.port !== port) throw new StepError('nothing runs on that port');
    [this.active, this.spare] = [this.spare, this.active];
    if (this.#sickness !== 'until restarted') return;
    this.#sickness = undefined;
    this.spare.healthyUntilMs = 0;
  }

  stop(port: number): void {
    if (port === this.pool?.port || port === this.active.port)
      this.machine.world.violate('the port in use is stopped', `${this}:${port}`);
    if (this.spare !== undefined) this.spare.healthyUntilMs = 0;
  }

  works({ healthyFromMs, healthyUntilMs }: Instance): boolean {
    const { world, hasPower } = this.machine;
    const isUp = world.clock.nowMs >= healthyFromMs && world.clock.nowMs < healthyUntilMs;
    return isUp && hasPower && this.#sickness !== 'lasting';
  }

  leaveFileUnchecked(): void {
    const { monitor } = this.machine.world;
    this.#uncheckedFile = this.installed.files;
    if (monitor.isChanging(this, 'files')) monitor.leftUnchecked(this.installed.files);
  }

  #reportStart(program: Program): void {
    const { switches, stops, signers } = this.machine.world;
    switches.starting(this, program);
    stops.check(this, 'starts');
    signers.starting(this, program.version);
  }

  #restart(startMs: number): void {
    if (this.#sickness === 'until restarted') this.#sickness = undefined;
    const { selected, hasBadVersion } = this;
    const life = this.#lifeOf(selected.version, startMs, hasBadVersion || isBad(selected.settings));
    this.active = { ...this.active, ...selected, ...life };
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
