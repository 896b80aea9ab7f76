import { isDeepStrictEqual } from 'node:util';
import type { SpecStore } from '../../../src/desired-state/spec-store.js';
import { resourceKey } from '../../../src/leases/keys.js';
import { isInEffect } from '../../../src/protocol/history.js';
import { compare, remember } from '../../../src/protocol/precedence.js';
import type { Progress } from '../../../src/protocol/progress.js';
import type { RolloutSpec, Spec, VersionSpec } from '../../../src/protocol/spec.js';
import { minute } from './clock.js';
import { differs, shouldBeStopped } from './lagging.js';
import { type Machine, type PluginName, pluginNames } from './machine.js';
import { secretsOf } from './secrets.js';
import { isBad, pluginOf, resourceOf, type Service } from './service.js';
import type { World } from './world.js';

/** One resource on one machine whose agent is running. */
interface Place {
  readonly machine: Machine;
  readonly service: Service;
  readonly plugin: PluginName;
  readonly resource: string;
  /** The newest spec for this machine that any live member stores. */
  readonly desired: VersionSpec | undefined;
}

/** Checks the engine's liveness properties. */
export class Convergence {
  readonly #world: World;
  /** The specs whose success was reported to an operator. */
  #promised: RolloutSpec[] = [];
  /**
   * The earliest time at which each machine could have fetched a spec, keyed by machine and spec.
   */
  #ableSinceMs = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  reported({ end, spec }: Progress): void {
    if (spec.type === 'restart') return;
    if (isInEffect(end?.result) && end?.code !== 'unconfirmed') this.#promised.push(spec);
  }

  /**
   * Called before a machine loses data. If its disk is the last one that stores a successful spec,
   * that spec is no longer expected to survive.
   */
  losingData(lost: Machine): void {
    const isOn = ({ disk }: Machine, { resource, rolloutKey }: RolloutSpec) =>
      disk.state[pluginOf(resource)].get('specs.json')?.includes(rolloutKey);
    this.#promised = this.#promised.filter((spec) =>
      this.#world.remaining.some((machine) => machine !== lost && isOn(machine, spec)),
    );
  }

  /** Samples the cluster's state. Must be called every few seconds. */
  look(): void {
    const world = this.#world;
    const { nowMs } = world.clock;
    const ableSinceMs = new Map<string, number>();
    for (const place of this.#places()) {
      const { machine, service, resource, desired } = place;
      if (desired === undefined) continue;
      if (world.monitor.isAborted(desired.id))
        world.violate(
          'a failed rollout becomes the desired state',
          `${resource} ${desired.version}`,
        );
      if (world.monitor.hasFetched(service, desired) || !this.#canFetch(place, desired)) continue;
      const key = `${resource} ${desired.version} (${desired.id.slice(0, 6)}) on ${machine.name}`;
      const sinceMs = this.#ableSinceMs.get(key) ?? nowMs;
      ableSinceMs.set(key, sinceMs);
      if (nowMs - sinceMs > minute) world.violate('a node does not start to fetch', key);
    }
    this.#ableSinceMs = ableSinceMs;
  }

  /** Returns what has not converged yet, as pairs of an invariant and a detail. */
  unsettled(): [string, string][] {
    const problems = [
      ...this.#unsettledMaintenance(),
      ...this.#unsettledSecrets(),
      ...this.#unsettledStatus(),
    ];
    const { signers, stops } = this.#world;
    // A new member gets neither a spec that it rejects, nor those that this has superseded elsewhere.
    const rejected = this.#rejectedSpecs();
    const promised = this.#promised.filter((spec) => {
      const rivals = rejected.filter(({ resource }) => resource === spec.resource);
      return !signers.isRejected(spec.id) && remember(rivals, spec) !== rivals;
    });
    for (const machine of this.#world.remaining) {
      for (const name of machine.agent?.services.drained ?? [])
        if (shouldServe(machine.service(name)))
          problems.push(['the drain tag is left behind', `${name} on ${machine.name}`]);
      for (const { name, spare } of machine.services.values())
        if (spare !== undefined)
          problems.push(['a spare keeps running', `${name} on ${machine.name}`]);
      for (const plugin of machine.plugins) {
        const { store, coordinator, executors } = machine.engine(plugin).parts;
        const where = `${plugin} on ${machine.name}`;
        if (
          coordinator.rollouts.some(({ end }) => !end) ||
          executors.all.some(({ isRunning }) => isRunning)
        )
          problems.push(['a rollout or a step never ends', where]);
        if (this.#engines(plugin).some(({ parts }) => this.#disagree(parts.store, store)))
          problems.push(['members disagree', where]);
        for (const spec of promised.filter(({ resource }) => pluginOf(resource) === plugin))
          if (remember(store.allOf(spec.resource), spec) !== store.allOf(spec.resource))
            problems.push(['a reported success is forgotten', `${spec.id} in ${where}`]);
      }
    }
    for (const place of this.#places()) {
      const { machine, service, plugin, resource, desired } = place;
      const installed = service.installed[plugin];
      const detail = `${resource} on ${machine.name} is ${installed}, not ${desired?.version}`;
      const { worker, selected, unstarted } = service;
      if (worker && unstarted.size === 0 && !isDeepStrictEqual(worker, selected))
        problems.push(['a worker runs another release', `${service}`]);
      const wanted = stops.wanted(service.name);
      const isManaged = machine.plugins.includes('deploy');
      if (wanted === 'stopped' && plugin === 'deploy' && installed && !service.isStopped)
        problems.push(['an app runs although its last command was a stop', `${service}`]);
      if (wanted === undefined ? shouldBeStopped(service) : wanted === 'stopped' && isManaged)
        continue;
      if (
        plugin === 'deploy' &&
        service.isStopped &&
        installed &&
        desired &&
        !this.#mustWait(place, desired)
      )
        problems.push(['an app stays stopped', detail]);
      if (service.hasBadVersion) problems.push(['a bad version stays', detail]);
      if (desired && installed !== desired.version && !this.#mustWait(place, desired))
        problems.push(['a node stays behind', detail]);
      if (desired && service.unstarted.has(plugin) && !this.#mustWait(place, desired))
        problems.push(['a version is never started', `${resource} on ${machine.name}`]);
    }
    return problems;
  }

  /** A spec whose signer is no longer trusted stays on the members that have it, and spreads no further. */
  #disagree(one: SpecStore, other: SpecStore): boolean {
    if (one.digest === other.digest) return false;
    const specs = [...one.all, ...other.all];
    const rejected = specs.filter(({ id }) => this.#world.signers.isRejected(id));
    const accepts = (store: SpecStore, spec: Spec) =>
      remember(store.allOf(spec.resource), spec) !== store.allOf(spec.resource);
    return (
      rejected.length === 0 ||
      specs.some((spec) => !rejected.includes(spec) && (accepts(one, spec) || accepts(other, spec)))
    );
  }

  #unsettledSecrets(): [string, string][] {
    const apps = this.#places().filter(({ plugin }) => plugin === 'deploy');
    return apps.flatMap(({ machine, service }): [string, string][] => {
      const { stored, applied, committed } = service.secrets;
      const detail = `${service.name} on ${machine.name} has ${stored} and uses ${applied}, not ${committed}`;
      if (stored !== committed) return [['a node lacks the committed secrets', detail]];
      const mustWait =
        service.installed.deploy === undefined || service.isStopped || this.#isLastServing(service);
      return applied === stored || mustWait ? [] : [['an app uses outdated secrets', detail]];
    });
  }

  /** On every node, `tserf status` must list the machines that run an app, and no others. */
  #unsettledStatus(): [string, string][] {
    const { remaining } = this.#world;
    const problems: [string, string][] = [];
    for (const { name: viewer, agent } of remaining) {
      const { nodes = [] } = agent?.inventory.status() ?? {};
      const listed = nodes
        .filter(({ name }) => !this.#world.machine(name).hasDiedUnknown)
        .map(({ name, services }) => `${name}(${services.filter(isApp).sort()})`);
      const real = remaining.map(({ name, services }) => `${name}(${[...services.keys()].sort()})`);
      if (listed.sort().join() !== real.sort().join())
        problems.push(['status lists the wrong nodes', `${listed} on ${viewer}, not ${real}`]);
    }
    return problems;
  }

  #unsettledMaintenance(): [string, string][] {
    const problems: [string, string][] = [];
    const tables = new Set<string>();
    for (const machine of this.#world.machines) {
      const maintenance = machine.agent?.maintenance;
      if (maintenance === undefined) continue;
      const { table } = maintenance.store;
      const ids = table.all.map(({ command }) => command.id);
      tables.add(ids.sort().join());
      if (maintenance.isDrained || table.inEffect(machine.clockMs()).length > 0)
        problems.push(['a maintenance never ends', machine.name]);
    }
    if (tables.size > 1) problems.push(['members disagree', 'about maintenance']);
    return problems;
  }

  #canFetch(place: Place, desired: VersionSpec): boolean {
    const { machine, service, plugin, resource } = place;
    if (service.installed[plugin] === desired.version || this.#world.isSplit) return false;
    if (plugin === 'deploy' && shouldBeStopped(service)) return false;
    if (this.#awaitsFile(place) || machine.refusal !== undefined) return false;
    if (this.#world.signers.isRejected(desired.id) || this.#awaitsRejected(place)) return false;
    const executor = machine.engine(plugin).parts.executors.find(resource);
    // The node is not expected to start fetching while a rollout holds the resource's lease, or
    // while it is backing off after a failure.
    const isLeased = machine.agent?.leases.holderOf([
      resourceKey(machine.engine(plugin).parts.host, resource),
    ]);
    if (isLeased || executor?.isRunning || executor?.facts.failure) return false;
    return machine.agent?.contentOf(plugin).holders(desired).length !== 0;
  }

  /**
   * Whether a node legitimately lacks its version, because the content is lost, an unchecked file
   * is bad, or the service cannot spare the node.
   */
  #mustWait(place: Place, desired: VersionSpec): boolean {
    const { machine, service, plugin } = place;
    if (this.#awaitsFile(place)) return true;
    if (machine.agent?.contentOf(plugin).holders(desired).length === 0) return true;
    if (plugin === 'files' && isBad(desired.version)) return true;
    return this.#isLastServing(service);
  }

  #isLastServing(service: Service): boolean {
    const others = this.#world.remaining.flatMap((other) =>
      other === service.machine ? [] : (other.services.get(service.name) ?? []),
    );
    return service.isServing && others.length > 0 && !others.some(({ isServing }) => isServing);
  }

  /**
   * Whether an app's first release is still waiting for the app's file. Convergence of the file
   * itself is checked separately.
   */
  #awaitsFile({ machine, service, plugin }: Place): boolean {
    if (plugin !== 'deploy' || service.installed.deploy !== undefined) return false;
    const store = machine.agent?.engines.get('files')?.parts.store;
    const file = store?.desiredFor(machine.as('alive'), resourceOf('files', service.name));
    return file !== undefined && service.installed.files !== file.version;
  }

  /** Whether an app that doesn't run may be waiting for a stop, a file or secrets to be signed again. */
  #awaitsRejected({ service, plugin, resource }: Place): boolean {
    if (plugin !== 'deploy' || (service.installed.deploy && !service.isStopped)) return false;
    const needed = [resourceOf('files', resource), secretsOf(resource)];
    return this.#rejectedSpecs().some((spec) =>
      spec.resource === resource ? spec.type === 'stop' : needed.includes(spec.resource),
    );
  }

  /** The stored specs whose signers are no longer trusted. */
  #rejectedSpecs(): Spec[] {
    return pluginNames
      .flatMap((each) => this.#engines(each).flatMap(({ parts }) => parts.store.all))
      .filter(({ id }) => this.#world.signers.isRejected(id));
  }

  #engines(plugin: PluginName) {
    return this.#world.machines.flatMap(({ agent }) => agent?.engines.get(plugin) ?? []);
  }

  #places(): Place[] {
    const running = this.#world.machines.filter(({ agent }) => agent?.isStarted);
    return running.flatMap((machine) =>
      machine.plugins.flatMap((plugin) =>
        [...machine.services.values()].map((service) => {
          const resource = resourceOf(plugin, service.name);
          const specs = this.#engines(plugin).flatMap(
            ({ parts }) => parts.store.desiredFor(machine.as('alive'), resource) ?? [],
          );
          return { machine, service, plugin, resource, desired: specs.sort(compare).at(-1) };
        }),
      ),
    );
  }
}

function shouldServe(service: Service): boolean {
  return service.installed.deploy !== undefined && !service.isStopped && !differs(service);
}

const isApp = (service: string) => !service.includes('.');
