import { isDeepStrictEqual } from 'node:util';
import { isInEffect } from '../../../src/protocol/history.js';
import type { Progress } from '../../../src/protocol/progress.js';
import { minute } from './clock.js';
import type { Command } from './commands.js';
import { stopAmong, versionFor } from './knowledge.js';
import type { Machine, PluginName } from './machine.js';
import { differs, isLastServing, knownVersion, type Owed, owedTo } from './owed.js';
import { secretsOf } from './secrets.js';
import { pluginOf, resourceOf, type Service } from './service.js';
import type { World } from './world.js';

/** An invariant and a detail. */
type Problem = [string, string];

/** One resource on one machine whose agent is running. */
interface Place extends Owed {
  readonly machine: Machine;
  readonly service: Service;
  readonly plugin: PluginName;
  readonly resource: string;
}

/** Checks the engine's liveness properties. */
export class Convergence {
  readonly #world: World;
  /** The commands whose success was reported to an operator. */
  #promised: Command[] = [];
  /**
   * The earliest time at which each machine could have fetched a spec, keyed by machine and spec.
   */
  #ableSinceMs = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  reported({ end, spec }: Progress): void {
    const command = this.#world.commands.find(spec.id);
    if (command === undefined || command.type === 'restart') return;
    if (isInEffect(end?.result) && end?.code !== 'unconfirmed') this.#promised.push(command);
  }

  /**
   * Called before a machine loses data. If its disk is the last one that stores a successful spec,
   * that spec is no longer expected to survive.
   */
  losingData(lost: Machine): void {
    const isOn = ({ disk }: Machine, { resource, rolloutKey }: Command) =>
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
      const { machine, service, resource, version: desired } = place;
      if (desired === undefined) continue;
      if (world.monitor.isAborted(desired.id))
        world.violate(
          'a failed rollout becomes the desired state',
          `${resource} ${desired.version}`,
        );
      if (world.monitor.hasFetched(service, desired) || !this.#mustFetch(place, desired)) continue;
      const key = `${resource} ${desired.version} (${desired.id.slice(0, 6)}) on ${machine.name}`;
      const sinceMs = this.#ableSinceMs.get(key) ?? nowMs;
      ableSinceMs.set(key, sinceMs);
      if (nowMs - sinceMs > minute) world.violate('a node does not start to fetch', key);
    }
    this.#ableSinceMs = ableSinceMs;
  }

  /** Returns what has not converged yet, as pairs of an invariant and a detail. */
  unsettled(): Problem[] {
    const places = this.#places();
    const resources = new Set(this.#world.commands.all.map(({ resource }) => resource));
    return [
      ...this.#unsettledMaintenance(),
      ...this.#unsettledStatus(),
      ...this.#world.remaining.flatMap((machine) => [...leftovers(machine)]),
      ...[...resources].flatMap((resource) => [...this.#disagreements(resource)]),
      ...places.flatMap((place) => [...unsettledSecrets(place), ...unsettledVersion(place)]),
    ];
  }

  /**
   * All members must draw the same conclusions from their specs. A spec whose signer is no longer
   * trusted stays on the members that have it, but a new member gets neither that one nor those that
   * it has replaced.
   */
  *#disagreements(resource: string): Generator<Problem> {
    const { knowledge, signers, remaining } = this.#world;
    const stored = knowledge.ofCluster(resource);
    const promised = this.#promised.filter((each) => each.resource === resource);
    const all = [...new Set([...stored, ...promised])];
    const isRejected = ({ id }: Command) => signers.isRejected(id);
    const concernsStops = ({ type, starts, startedMs }: Command) =>
      type === 'stop' || starts || startedMs !== undefined;
    const isStopDisputed = all.some((each) => isRejected(each) && concernsStops(each));
    for (const member of remaining.filter(({ plugins }) => plugins.includes(pluginOf(resource)))) {
      const own = knowledge.of(member, resource);
      const where = `${resource} on ${member.name}`;
      if (!stored.some(isRejected) && own.length < stored.length) yield ['members disagree', where];
      if (!isStopDisputed && stopAmong(own) !== stopAmong(all))
        yield ['members disagree about a stop', where];
      for (const machine of remaining) {
        const version = versionFor(machine, all);
        if (version === undefined || isRejected(version) || own.includes(version)) continue;
        const isForgotten = !stored.includes(version);
        yield [isForgotten ? 'a reported success is forgotten' : 'members disagree', where];
      }
    }
  }

  /** On every node, `tserf status` must list the machines that run an app, and no others. */
  #unsettledStatus(): Problem[] {
    const { remaining } = this.#world;
    const problems: Problem[] = [];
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

  #unsettledMaintenance(): Problem[] {
    const problems: Problem[] = [];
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

  /** A node that is busy, or has failed and is backing off, may take its time. */
  #mustFetch(place: Place, desired: Command): boolean {
    const { machine, service, plugin, resource, obstacles } = place;
    const { isSplit, wiretap, monitor, database } = this.#world;
    if (service.installed[plugin] === desired.version || isSplit) return false;
    if (plugin === 'deploy' && place.isStopped) return false;
    if (obstacles.difference(new Set(['bad file', 'last serving node'])).size > 0) return false;
    const isBusy =
      wiretap.holderOf(service) ||
      monitor.isChanging(service, plugin) ||
      database.isMigrating(service);
    return !isBusy && (machine.agent?.failedMs.get(resource) ?? -1) < desired.issuedMs;
  }

  #places(): Place[] {
    const running = this.#world.machines.filter(({ agent }) => agent?.isStarted);
    return running.flatMap((machine) =>
      machine.plugins.flatMap((plugin) =>
        [...machine.services.values()].map((service) => {
          const resource = resourceOf(plugin, service.name);
          return { machine, service, plugin, resource, ...owedTo(service, plugin) };
        }),
      ),
    );
  }
}

/** What must be gone from a machine once the cluster is at rest. */
function* leftovers(machine: Machine): Generator<Problem> {
  for (const service of machine.services.values()) {
    if (machine.agent?.services.drained.includes(service.name) && shouldServe(service))
      yield ['the drain tag is left behind', `${service}`];
    if (service.spare !== undefined) yield ['a spare keeps running', `${service}`];
  }
  for (const plugin of machine.plugins) {
    const { coordinator, executors } = machine.engine(plugin).parts;
    const isCoordinating = coordinator.rollouts.some(({ end }) => !end);
    if (isCoordinating || executors.all.some(({ isRunning }) => isRunning))
      yield ['a rollout or a step never ends', `${plugin} on ${machine.name}`];
  }
}

function* unsettledSecrets({ service, plugin }: Place): Generator<Problem> {
  if (plugin !== 'deploy') return;
  const { stored, applied } = service.secrets;
  const committed = knownVersion(service, secretsOf(service.name))?.version;
  const detail = `${service} has ${stored} and uses ${applied}, not ${committed}`;
  const isRunning = service.installed.deploy !== undefined && !service.isStopped;
  if (stored !== committed) yield ['a node lacks the committed secrets', detail];
  else if (applied !== stored && isRunning && !isLastServing(service))
    yield ['an app uses outdated secrets', detail];
}

function* unsettledVersion(place: Place): Generator<Problem> {
  const { machine, service, plugin, resource, version: desired, obstacles } = place;
  const { worker, selected, unstarted } = service;
  const installed = service.installed[plugin];
  const detail = `${resource} on ${machine.name} is ${installed}, not ${desired?.version}`;
  if (worker && unstarted.size === 0 && !isDeepStrictEqual(worker, selected))
    yield ['a worker runs another release', `${service}`];
  const wanted = machine.world.stops.wanted(service.name);
  if (wanted === 'stopped' && plugin === 'deploy' && installed && !service.isStopped)
    yield ['an app runs although its last command was a stop', `${service}`];
  const isManaged = machine.plugins.includes('deploy');
  if (wanted === undefined ? place.isStopped : wanted === 'stopped' && isManaged) return;
  if (service.hasBadVersion) yield ['a bad version stays', detail];
  // By now the operator has followed all advice about keys, and no node refuses anything.
  const mustWait = obstacles.difference(new Set(['distrust', 'refusal'])).size > 0;
  if (desired === undefined || mustWait) return;
  if (plugin === 'deploy' && service.isStopped && installed) yield ['an app stays stopped', detail];
  if (installed !== desired.version) yield ['a node stays behind', detail];
  if (unstarted.has(plugin)) yield ['a version is never started', detail];
}

function shouldServe(service: Service): boolean {
  return service.installed.deploy !== undefined && !service.isStopped && !differs(service);
}

const isApp = (service: string) => !service.includes('.');
