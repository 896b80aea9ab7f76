import type { Command } from './commands.js';
import type { PluginName } from './machine.js';
import type { Activation } from './monitor.js';
import { resourceOf, type Service } from './service.js';
import type { World } from './world.js';

/** What an app has done since it was last stopped. */
interface Run {
  /** The versions that it has gone forward to, and may therefore start and go back to. */
  readonly versions: Set<string>;
  /** The version of its last change, unless that has turned back. A crash repeats the activation. */
  heading?: string | undefined;
  /** What ran before the last spec that it has gone forward to. */
  replaced?: { readonly version: string | undefined; readonly by: string };
}

/** Checks that a node takes on no version that only a distrusted operator has uploaded. */
export class TrustMonitor {
  readonly #world: World;
  /** When the nodes stopped trusting each operator. */
  readonly #distrustedMs = new Map<string, number>();
  readonly #runs = new WeakMap<Service, Run>();

  constructor(world: World) {
    this.#world = world;
  }

  distrust(signer: string): void {
    this.#distrustedMs.set(signer, this.#world.clock.nowMs);
  }

  /** Whether the nodes would reject the spec with this ID if they got it now. */
  isRejected(id: string): boolean {
    const command = this.#world.commands.find(id);
    return command !== undefined && this.#isDistrusted(command, this.#world.clock.nowMs);
  }

  /** Called when a node fetches and installs a version, or migrates for it. */
  check(
    service: Service,
    plugin: PluginName,
    verb: 'installs' | 'migrates',
    version: string,
  ): void {
    const isRunning =
      service.installed[plugin] === version && !(plugin === 'deploy' && service.isStopped);
    // The node has decided when its task began, or else a moment ago.
    const { monitor, clock } = this.#world;
    const decidedMs = monitor.changingSinceMs(service, plugin) ?? clock.nowMs - 500;
    if (!this.#isUntrusted(resourceOf(plugin, service.name), version, decidedMs)) return;
    if (isRunning || (plugin === 'deploy' && this.#isRestorable(service, version)))
      this.#world.count('untrusted version kept running');
    else this.#world.violate(`a node ${verb} an untrusted version`, `${version} of ${service}`);
  }

  activating(service: Service, { plugin, spec, direction }: Activation): void {
    // A switch to a port only follows up on the activation of a spare.
    if (plugin !== 'deploy' || spec?.id === undefined || spec.version === undefined) return;
    const run = this.#runs.get(service) ?? { versions: new Set() };
    this.#runs.set(service, run);
    if (direction === 'forward') {
      if (run.heading !== spec.version) this.check(service, plugin, 'installs', spec.version);
      const { deploy: version } = service.installed;
      if (version !== spec.version && !service.isStopped) run.replaced = { version, by: spec.id };
      run.versions.add(spec.version);
    }
    run.heading = direction === 'forward' ? spec.version : undefined;
  }

  /** Called when a process of an app starts. */
  starting(service: Service, version: string | undefined): void {
    const world = this.#world;
    if (version === undefined || !this.#isUntrusted(service.name, version, world.clock.nowMs))
      return;
    if (this.#runs.get(service)?.versions.has(version)) world.count('untrusted version restarted');
    else world.violate('a node starts an untrusted version', `${version} of ${service}`);
  }

  stopped(service: Service): void {
    this.#runs.delete(service);
  }

  /** If the way back from an uncommitted version fails, the node tries again by itself. */
  #isRestorable(service: Service, version: string): boolean {
    const { replaced } = this.#runs.get(service) ?? {};
    if (replaced?.version !== version) return false;
    const { rolloutKey = '' } = this.#world.commands.find(replaced.by) ?? {};
    return !service.machine.disk.state.deploy.get('specs.json')?.includes(rolloutKey);
  }

  #isUntrusted(resource: string, version: string, atMs: number): boolean {
    if (this.#distrustedMs.size === 0) return false;
    return this.#world.commands.all
      .filter((each) => each.type === 'update' && each.resource === resource)
      .every((each) => each.version !== version || this.#isDistrusted(each, atMs));
  }

  #isDistrusted({ signers }: Command, atMs: number): boolean {
    return signers.some(
      (name) => (this.#distrustedMs.get(name) ?? Number.POSITIVE_INFINITY) <= atMs,
    );
  }
}
