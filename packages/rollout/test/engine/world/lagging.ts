import { second } from './clock.js';
import type { PluginName } from './machine.js';
import { differs, lacks, lagOf, shouldBeStopped } from './owed.js';
import type { Service } from './service.js';
import type { World } from './world.js';

/** How long a node may take to notice that an invariant doesn't hold, and to act. */
const toleranceMs = 45 * second;

/** Checks how nodes route and warn while they lack their desired state or have pending settings. */
export class Lagging {
  readonly #world: World;
  #sinceMs = new Map<string, number>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Samples the cluster's state. Must be called every few seconds. */
  look(): void {
    const world = this.#world;
    const { nowMs } = world.clock;
    const all = world.machines.flatMap(({ agent, services }) =>
      agent?.isStarted ? [...services.values()].filter(({ installed }) => installed.deploy) : [],
    );
    const sinceMs = new Map<string, number>();
    for (const service of world.isSplit ? [] : all) {
      const peers = all.filter(({ name }) => name === service.name);
      const where = `${service.name} on ${service.machine.name}`;
      const broken = shouldBeStopped(service)
        ? unstopped(service)
        : [...misrouted(service, peers), ...misreported(service)];
      for (const invariant of broken) {
        const key = `${invariant} ${where}`;
        const firstMs = Math.max(this.#sinceMs.get(key) ?? nowMs, service.disturbedMs);
        sinceMs.set(key, firstMs);
        if (nowMs - firstMs > toleranceMs) world.violate(invariant, where);
      }
    }
    this.#sinceMs = sinceMs;
  }
}

function* unstopped(service: Service): Generator<string> {
  const isBusy = isLeased(service) || service.machine.world.database.isMigrating(service);
  if (!service.isStopped && !isBusy) yield 'an app that should be stopped runs';
}

function* misrouted(service: Service, peers: readonly Service[]): Generator<string> {
  const { machine, name } = service;
  const isOnStandby = machine.agent?.services.node.known(name)?.availability === 'behind';
  if (isOnStandby && service.isHealthy && !peers.some(({ isServing }) => isServing))
    yield 'the last node stays on standby';
  if (isLeased(service)) return;
  const substitutes = peers.filter((peer) => peer.isServing && !differs(peer));
  const mustStandBy = (plugin: PluginName) => {
    const lag = lagOf(service, plugin);
    return lag === 'missed' || (lag === 'reassigned' && 2 * substitutes.length >= peers.length);
  };
  if (service.isServing && substitutes.length > 0 && machine.plugins.some(mustStandBy))
    yield 'a node that is behind gets requests';
}

function* misreported(service: Service): Generator<string> {
  const { machine, name } = service;
  const { agent, plugins } = machine;
  if (agent === undefined || isLeased(service)) return;
  const warns = (key: string, subject = '') =>
    agent.warnings.get(key)?.some((text) => text.startsWith(name) && text.includes(subject));
  for (const plugin of plugins) {
    const isWarning = warns(`${plugin} behind`);
    const hasVersion = service.installed[plugin] !== undefined;
    if (hasVersion && lacks(service, plugin) && !isWarning)
      yield 'a node is behind without a warning';
    // Only a change that succeeds makes up for a failed rollback. A later rollback doesn't.
    const awaitsRepair =
      machine.world.monitor.hasReturned(service) &&
      warns(`${plugin} behind`, 'the rollback did not finish');
    // A node that could not write its journal doesn't know what it has.
    if (isWarning && !differs(service) && !machine.disk.wasFull && !awaitsRepair)
      yield 'a current node warns that it is behind';
  }
  if (!plugins.includes('deploy')) return;
  const isPending = service.settings !== service.appliedSettings;
  // A spare instance that a silent balancer keeps running is drift too.
  if (!warns('deploy behind') && isPending !== Boolean(warns('deploy drift', 'env MODE')))
    yield 'the warning about pending settings is wrong';
}

function isLeased(service: Service): boolean {
  return service.machine.world.wiretap.holderOf(service) !== undefined;
}
