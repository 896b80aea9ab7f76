import { isDeepStrictEqual } from 'node:util';
import { hasVersion } from '../../../src/protocol/spec.js';
import { second } from './clock.js';
import type { Activation } from './monitor.js';
import { knownVersion } from './owed.js';
import type { Instance, Program, Service } from './service.js';
import type { ObservedRollout, Order } from './wiretap.js';
import type { World } from './world.js';

/** Two failed checks, and the time to select the old instance. */
const returnLimitMs = 5 * second;

/** The ten seconds for which a node trusts a silent coordinator, and the time to act on that. */
const silenceLimitMs = 12 * second;

const sampleMs = 500;

/** One attempt to move an app to another program. It survives restarts of the agent. */
interface Switch {
  /** Undefined if the node acts on its own. */
  readonly order: Order | undefined;
  readonly from: Program;
  /** The process that ran before. */
  readonly old: Instance;
  /** Whether the program `from` had been started, and had outlasted its own rollout. */
  readonly isFromSettled: boolean;
  state: 'forward' | 'done' | 'returning' | 'returned';
  hasHadTraffic: boolean;
  hasRestored: boolean;
  /** The secrets that the node knew to be committed when it chose what to go back to. */
  committedSecrets?: string | undefined;
}

/** Checks how a node switches an app, by what its processes and its visitors see. */
export class SwitchMonitor {
  readonly #world: World;
  readonly #switches = new Map<Service, Switch>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Called for the first activation of a change, unless the change is being resumed. */
  began(service: Service, order: Order | undefined): void {
    const last = this.#switches.get(service);
    const isSameRollout = order !== undefined && last?.order?.rollout === order.rollout;
    if (isSameRollout && order.step === 'apply' && last.state !== 'returned')
      last.state = 'forward';
    else if (isSameRollout && order.step !== 'apply') last.state = 'returning';
    else if (order !== undefined && order.step !== 'apply') this.#switches.delete(service);
    else this.#watch(service, order, last);
  }

  activating(service: Service, { direction }: Activation): void {
    const current = this.#switches.get(service);
    if (current === undefined) return;
    current.committedSecrets = service.secrets.committed;
    if (direction === 'back') current.state = 'returning';
    // A node that has withdrawn its port goes on once it has the lease again.
    else if (current.order === this.#world.wiretap.lastOrder(service, 'deploy'))
      current.state = 'forward';
  }

  /** Called when the node declares that the app is no longer changing. */
  ended(service: Service): void {
    const current = this.#switches.get(service);
    if (current?.state === 'forward') current.state = 'done';
    else if (current?.state === 'returning') current.state = 'returned';
  }

  /** Called when a process starts. Going back must restore what ran before. */
  starting(service: Service, program: Program): void {
    const current = this.#switches.get(service);
    if (current?.state !== 'returning' || !current.isFromSettled) return;
    const { from, order } = current;
    const spec = order?.rollout.spec;
    // If going back fails, the node may return to the version or the secrets that it was leaving.
    if (program.version !== from.version) return;
    const isSecretsRollout = hasVersion(spec) && spec.resource.endsWith('/secrets');
    if (current.hasRestored && isSecretsRollout && program.secrets === spec.version) return;
    current.hasRestored = true;
    const world = this.#world;
    const detail = `${service} starts ${Object.values(program)} after ${Object.values(from)}`;
    world.count(from.settings === service.settings ? 'release restored' : 'settings restored');
    if (program.settings !== from.settings)
      world.violate('going back does not restore the settings', detail);
    // A commit that has arrived since then takes another restart.
    const wasKnown = current.committedSecrets === service.secrets.committed;
    if (wasKnown && service.secrets.isOutdated(program.secrets))
      world.violate('going back restores outdated secrets', detail);
  }

  /** Called when the pool moves to an instance, or the app returns to the rotation with one. */
  gotTraffic(service: Service, instance: Instance | undefined): void {
    const current = this.#switches.get(service);
    if (current?.state !== 'forward' || current.hasHadTraffic || instance === current.old) return;
    current.hasHadTraffic = true;
    const rollout = current.order?.rollout;
    if (rollout === undefined || current.from.version === undefined) return;
    if (instance?.version === current.from.version || service.restartsAgent) return;
    // An earlier rollout has committed this version for the node, which needs no lease to install it.
    if (instance && instance.version === knownVersion(service, service.name)?.version) return;
    // Without a drain, a restart in place has had its visitors all along.
    const isInPlace = instance?.port === current.old.port;
    if (isInPlace && this.#world.drainMsOf(service.name) === undefined) return;
    this.#world.count('traffic for an uncommitted release');
    if (!this.#world.wiretap.withRepeats(rollout).some((each) => this.#mayExpose(service, each)))
      this.#world.violate(
        'an uncommitted release gets traffic without a lease',
        `${instance?.version} of ${service}`,
      );
  }

  #mayExpose(service: Service, rollout: ObservedRollout): boolean {
    const { wiretap, clock } = this.#world;
    const { agent } = service.machine;
    // A pool may still follow the last word of an agent that has died.
    if (agent === undefined || wiretap.isCommitted(rollout)) return true;
    if (wiretap.silenceMs(agent, rollout.coordinator) > silenceLimitMs) return false;
    return clock.nowMs - wiretap.leaseEndMs(agent, rollout) < 2 * second;
  }

  #watch(service: Service, order: Order | undefined, last: Switch | undefined): void {
    const { selected: from, active: old } = service;
    const { version, settings, secrets } = old;
    const isStarted = isDeepStrictEqual(from, { version, settings, secrets });
    const isFromSettled = isStarted && (last === undefined || this.#hasSettled(last, from));
    const current: Switch = {
      order,
      from,
      old,
      isFromSettled,
      state: 'forward',
      hasHadTraffic: false,
      hasRestored: false,
    };
    this.#switches.set(service, current);
    if (service.pool !== undefined) void this.#watchTraffic(service, current);
  }

  /** A version that was left behind by a failed rollout has no settings to go back to. */
  #hasSettled({ state, from, isFromSettled, order }: Switch, running: Program): boolean {
    const isSameVersion = running.version === from.version;
    if (state === 'returned')
      return isSameVersion && running.settings === from.settings && isFromSettled;
    return isSameVersion || order === undefined || this.#world.wiretap.isCommitted(order.rollout);
  }

  /** While the old instance works, a failing or canceled release must not keep its visitors. */
  async #watchTraffic(service: Service, current: Switch): Promise<void> {
    const world = this.#world;
    const { machine, pool } = service;
    const { agent } = machine;
    let overdueMs = 0;
    while (machine.agent === agent && ['forward', 'returning'].includes(current.state)) {
      const { old, order } = current;
      const isOnNew = pool?.port !== old.port && pool?.published !== old.port;
      // If both instances have failed, the node restarts the old program on the new port.
      const isCanceled = order?.haltedMs !== undefined && !current.hasRestored;
      const isUnwanted = !service.isHealthy || isCanceled;
      const mustReturn = isOnNew && isUnwanted && service.spare === old && service.works(old);
      overdueMs = mustReturn ? overdueMs + sampleMs : 0;
      if (overdueMs === sampleMs && service.isWorkerStopping)
        world.count('traffic due back while a worker stops');
      if (overdueMs > returnLimitMs)
        return world.violate('the traffic does not return to the old instance', `${service}`);
      await world.clock.pause(sampleMs);
    }
  }
}
