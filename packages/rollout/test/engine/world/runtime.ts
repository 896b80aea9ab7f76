import { abortable } from '@tserf/agent/experimental';
import type { Current, Release } from '../../../../handlers/src/deploy/app/release.js';
import type { Runtime } from '../../../../handlers/src/deploy/app/runtime.js';
import type { Settings } from '../../../../handlers/src/deploy/app/settings.js';
import {
  type ResourceHealth,
  type StepContext,
  StepError,
} from '../../../src/resource/resource.js';
import type { Agent } from './agent.js';
import { second } from './clock.js';
import { versionOfSecrets } from './secrets.js';
import type { Program, Service } from './service.js';

/**
 * Does to a simulated machine what the systemd runtime does to a real one. It runs exactly the
 * settings that it is given, and remembers no earlier ones.
 */
export class MemoryRuntime implements Runtime {
  readonly #service: Service;
  readonly #agent: Agent;

  constructor(service: Service, agent: Agent) {
    this.#service = service;
    this.#agent = agent;
  }

  async current(): Promise<Current | undefined> {
    const version = this.#service.installed.deploy;
    if (version === undefined) return undefined;
    return { name: version, version, is: (release) => release.version === version };
  }

  async isEmpty(): Promise<boolean | undefined> {
    if (this.#service.isRuntimeSilent) return undefined;
    return this.#service.installed.deploy === undefined || this.#service.isStopped;
  }

  async hadSecrets(): Promise<boolean> {
    return false;
  }

  async has({ version }: Release): Promise<boolean> {
    return this.#service.releases.has(version);
  }

  async difference({ version }: Release): Promise<string | undefined> {
    const { installed, isChangedByHand } = this.#service;
    if (installed.deploy !== version) return `it is running ${installed.deploy ?? 'no release'}`;
    return isChangedByHand ? 'changed by hand' : undefined;
  }

  async install({ version }: Settings, step: StepContext): Promise<void> {
    await step.fetchFiles();
    this.#service.releases.add(version);
  }

  async verify({ version }: Settings): Promise<string | undefined> {
    return version === this.#service.installed.deploy ? this.#service.damage : undefined;
  }

  async repair(): Promise<void> {
    this.#service.damage = undefined;
  }

  async migrate(): Promise<void> {}

  async select(settings: Settings): Promise<void> {
    const program = this.#programOf(settings);
    await this.#service.interrupt(this.#agent);
    this.#service.select(program);
  }

  async selectSpare(settings: Settings): Promise<void> {
    await this.#agent.pause(this.#agent.clock.between(50, 500));
    this.#service.activatePort(portOf(settings));
    this.#service.select(this.#programOf(settings));
  }

  async deselect(): Promise<void> {
    await this.#service.interrupt(this.#agent);
    this.#service.deselect();
  }

  async start({ port }: Settings, step: StepContext): Promise<void> {
    // After a switch that could not be recorded, the app had been running on its other port.
    if (this.#service.isStopped && port !== undefined)
      this.#service.active = { ...this.#service.active, port };
    this.#service.isStopped = false;
    await this.#service.runStartCommand(this.#agent, 'deploy', step);
  }

  async stop(): Promise<void> {
    await this.#agent.pause(this.#agent.clock.between(50, 500));
    if (this.#service.hasBrokenStop) throw new StepError('the unit is stuck');
    this.#service.stopAll();
  }

  async startCompanions(_: Settings, { enter, signal }: StepContext): Promise<void> {
    const service = this.#service;
    enter('starting');
    if (service.hasBrokenStart) throw new StepError('the hook failed');
    await abortable(signal, () => this.#agent.pause(service.restartWorker()));
    service.unstarted.delete('deploy');
  }

  async startSpare(settings: Settings, { enter, signal }: StepContext): Promise<void> {
    enter('starting the spare');
    this.#service.startSpare(this.#programOf(settings), portOf(settings));
    await abortable(signal, () => this.#agent.pause(200));
  }

  spareHealth(settings: Settings): ResourceHealth {
    const check = async () => this.#service.checkSpare(portOf(settings));
    return { ...this.health(), check };
  }

  async stopSpare(settings: Settings): Promise<void> {
    if (!this.#service.isStopped) this.#service.stop(portOf(settings));
    await this.#agent.pause(200);
    this.#service.spare = undefined;
  }

  health(): ResourceHealth {
    return this.#service.health('deploy');
  }

  /** A worker that is stopping still runs, so its check passes. */
  processHealth(): ResourceHealth {
    return { timeoutMs: 3 * second, healthyForMs: 0, async check() {}, output: async () => '' };
  }

  async *logs() {}

  async delete({ version }: Release): Promise<void> {
    const { machine, releases, active, spare, isStopped } = this.#service;
    const isRunning = spare?.version === version || (!isStopped && active.version === version);
    if (isRunning) machine.world.violate('a running release is deleted', machine.name);
    releases.delete(version);
  }

  async remove() {
    await this.deselect();
    this.#service.releases.clear();
    return {};
  }

  #programOf({ version, env, secrets }: Settings): Program {
    if (!this.#service.releases.has(version)) throw new StepError(`${version} is missing`);
    return { version, settings: env['MODE'] ?? '', secrets: versionOfSecrets(secrets) };
  }
}

function portOf({ port }: Settings): number {
  if (port === undefined) throw new TypeError('the settings have no port');
  return port;
}
