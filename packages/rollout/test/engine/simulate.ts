import { reasonOf } from '@tserf/agent/experimental';
import { controlVerbs } from '../../src/protocol/control.js';
import { isInEffect } from '../../src/protocol/history.js';
import type { Progress } from '../../src/protocol/progress.js';
import { RollbackRefusedError } from '../../src/protocol/rollback.js';
import type { Remedy, RolloutRef } from '../../src/protocol/status.js';
import { StepError } from '../../src/resource/resource.js';
import { Churn } from './world/churn.js';
import { Client, type UpdateOptions } from './world/client.js';
import { Clock, minute, second } from './world/clock.js';
import { Convergence } from './world/convergence.js';
import { Faults } from './world/faults.js';
import { Lagging } from './world/lagging.js';
import { type MachineOptions, type PluginName, pluginNames } from './world/machine.js';
import { type MaintenanceIntent, submitMaintenance } from './world/maintenance-client.js';
import { isStartOwed } from './world/owed.js';
import { adviceOnKeys, Revocation } from './world/revocation.js';
import { rollbackViolations, type Started } from './world/rollback-check.js';
import { secretsOf } from './world/secrets.js';
import { pluginOf, resourceOf } from './world/service.js';
import { World } from './world/world.js';

const troubledMs = 8 * minute;

/** Long enough for the backoff of a node whose reconciliation has failed several times. */
const settleLimitMs = 40 * minute;

const lookMs = 5 * second;

export interface SimulationResult {
  /** The violated invariants, with the first occurrence of each. */
  readonly violations: Readonly<Record<string, string>>;
  /** Counts by kind of event, such as `update succeeded` or `fault: crash`. */
  readonly counts: ReadonlyMap<string, number>;
}

/**
 * Runs operators against a random cluster while injecting faults. Once the faults stop, all nodes
 * must converge, and one more deploy must succeed. A last deploy finds only one server running. The
 * run is deterministic for a given seed.
 *
 * @param tell Called with each line of the trace.
 */
export function simulate(seed: number, tell?: (line: string) => void): Promise<SimulationResult> {
  return new Simulation(seed, tell).run();
}

class Simulation {
  readonly #world: World;
  readonly #convergence: Convergence;
  readonly #lagging: Lagging;
  readonly #services: readonly string[];
  /** These follow from the seed itself, so that any range of seeds has its share of each. */
  readonly #features: Readonly<Record<'autoscaling' | 'moves' | 'secrets' | 'stops', boolean>>;
  readonly #revocation: Revocation | undefined;
  readonly #updates: Started[] = [];
  #versions = 0;
  #isTroubled = true;

  constructor(seed: number, tell: ((line: string) => void) | undefined) {
    const dice = new Clock(-seed);
    this.#services = dice.chance(0.5) ? ['shop'] : ['shop', 'blog'];
    const machines = randomMachines(dice, this.#services);
    this.#features = {
      autoscaling: seed % 5 < 2,
      moves: seed % 7 < 3,
      secrets: seed % 11 < 7,
      stops: seed % 17 > 11,
    };
    if (this.#features.moves)
      machines.push({
        name: 'web-spare',
        tags: { role: 'web', zone: 'b' },
        services: [],
        plugins: pluginNames,
      });
    const isSigned = seed % 4 !== 0;
    const undrained = this.#services.filter(() => dice.chance(0.3));
    const migrateMs = seed % 3 === 0 ? undefined : dice.pick([2, 10, 40]) * second;
    const overlapping = (seed % 13) % 2 === 1 ? ['shop'] : [];
    const workerStopMs = dice.pick([0.3, 8, 20]) * second;
    const balancer = dice.pick(['ops', undefined]);
    this.#world = new World({
      seed,
      machines,
      isSigned,
      undrained,
      overlapping,
      workerStopMs,
      balancer,
      migrateMs,
      tell,
    });
    this.#world.tell(JSON.stringify({ undrained, overlapping, workerStopMs, balancer }));
    this.#convergence = new Convergence(this.#world);
    this.#lagging = new Lagging(this.#world);
    if (isSigned && seed % 19 > 12) this.#revocation = new Revocation(this.#world);
    // Signed commands need clocks that agree within five minutes.
    for (const machine of this.#world.machines)
      if (dice.chance(0.3))
        machine.clockErrorMs = dice.between(-1, 1) * (isSigned ? 2 : 60) * minute;
    for (const machine of machines) this.#world.tell(JSON.stringify(machine));
  }

  async run(): Promise<SimulationResult> {
    const world = this.#world;
    const { clock } = world;
    await clock.run(5 * second);
    await this.#deployWithoutFaults(this.#services);

    const faults = new Faults(world);
    faults.onDataLoss = (machine) => this.#convergence.losingData(machine);
    const churn = new Churn(world, faults.onDataLoss);
    if (this.#features.autoscaling) churn.autoscale(this.#services);
    if (this.#features.moves) churn.moveApps(this.#otherServers());
    this.#revocation?.schedule();
    this.#keepOperating();
    if (this.#features.stops) void this.#deployPastStop(faults);
    // Maintenance needs clocks that agree within five minutes, even without signatures.
    if (world.machines.every(({ clockErrorMs }) => Math.abs(clockErrorMs) <= 2 * minute))
      this.#keepMaintaining();
    await this.#watch(troubledMs);
    this.#isTroubled = false;
    faults.heal();
    world.tell('all faults have ended');

    await this.#watch(30 * second);
    await this.#followAdviceOnKeys();
    await this.#settle();
    for (const service of this.#services) world.count(`app left ${world.stops.wanted(service)}`);
    world.network.loss = 0;
    if (this.#features.stops) await this.#startAll();
    await this.#replaceLostFile('shop');
    await this.#deployWithoutFaults(['shop']);
    await this.#settle();
    await this.#checkRolloutStatus();
    await this.#deployToLastServer();
    return { violations: Object.fromEntries(world.violations), counts: world.counts };
  }

  /** Starts the apps that are still stopped on any node. */
  async #startAll(): Promise<void> {
    const world = this.#world;
    for (const service of this.#services) {
      const hasStop = world.knowledge.ofCluster(service).some(({ type }) => type === 'stop');
      if (!hasStop && world.stops.wanted(service) === 'running') continue;
      await this.#replaceLostFile(service);
      const end = await world.finish(this.#start(service, { batch: '50%' }));
      if (end?.result !== 'succeeded')
        world.violate('a start without faults fails', `${end?.reason}`);
    }
    await this.#followAdviceOnKeys();
    await this.#settle();
  }

  /** Starts an app. If its version is lost or no longer trusted, deploys a new one with `-start`. */
  async #start(service: string, plan: UpdateOptions['plan'] = {}): Promise<End> {
    const world = this.#world;
    const client = new Client(world.machine('ops'));
    const isOwed = isStartOwed(world, service);
    const end = await endOf(client.follow(client.start(service)));
    const hasVersion = world.knowledge.ofCluster(service).some(({ version }) => version);
    if (isOwed || (end?.result === 'succeeded' && hasVersion)) return end;
    const version = this.#newVersion();
    this.#updates.push({ resource: service, version, to: {} });
    return endOf(client.follow(client.update(service, version, { starts: true, plan })));
  }

  /**
   * Repeats with a trusted key whatever a status asks for, until none does. A command may fail while
   * the cluster is recovering.
   */
  async #followAdviceOnKeys(): Promise<void> {
    if (this.#revocation === undefined) return;
    const world = this.#world;
    const endMs = world.clock.nowMs + settleLimitMs;
    for (let quietRounds = 0; quietRounds < 2; quietRounds += 1) {
      await this.#watch(30 * second);
      for (const service of this.#services)
        for (const resource of [resourceOf('files', service), secretsOf(service), service]) {
          const advice = await adviceOnKeys(world, service, resource);
          if (advice === undefined) continue;
          if (world.clock.nowMs > endMs)
            return world.violate('advice does not help', `${advice} ${resource}`);
          world.count(`advised to ${advice}`, resource);
          quietRounds = -1;
          if (resource === service) await this.#replaceLostFile(service);
          await world
            .finish(this.#repeat(service, resource, advice))
            .catch((error) => world.tell(`the remedy has failed: ${reasonOf(error)}`));
        }
    }
  }

  async #repeat(service: string, resource: string, remedy: Remedy['code']): Promise<unknown> {
    const world = this.#world;
    const client = new Client(world.machine('ops'), pluginOf(resource));
    const starts = resource === service && world.stops.wanted(service) === 'running';
    // Nodes that lack a release because of the key leave a single one serving.
    const plan = { allowDowntime: true };
    if (remedy === 'stop-or-start')
      return starts ? this.#start(service, plan) : client.operator.stop(service);
    const version = this.#newVersion();
    const options = { to: {}, starts, plan };
    if (resource === secretsOf(service))
      return client.follow(client.setSecrets(service, version, options));
    this.#updates.push({ resource, version, to: {} });
    return client.follow(client.update(resource, version, options));
  }

  /** The permanent servers except `web-1`, which always has all apps and plugins. */
  #otherServers() {
    return this.#world.machines.filter(({ name }) => name.startsWith('web-') && name !== 'web-1');
  }

  /** The status of a plugin must not wait for a node that is gone or no longer has the app. */
  async #checkRolloutStatus(): Promise<void> {
    const world = this.#world;
    for (const plugin of pluginNames) {
      const { requests } = new Client(world.machine('ops'), plugin);
      const { resources } = await world.finish(
        requests.status({ resource: resourceOf(plugin, 'shop') }),
      );
      for (const { name, isCurrent } of resources[0]?.nodes ?? []) {
        const { isTerminated, hasDiedUnknown, services } = world.machine(name);
        if (hasDiedUnknown) continue;
        if (isTerminated || !services.has('shop') || (plugin === 'deploy' && !isCurrent))
          world.violate('the status of a plugin is not in sync', `${plugin} on ${name}`);
      }
    }
  }

  /**
   * Crashes all servers but one, in half of the runs after taking the app off them. Whatever has come
   * and gone before, a rollout must be refused exactly if a crashed server still has the app,
   * unless its versions overlap. If they would, a silent balancer must cause a refusal too.
   */
  async #deployToLastServer(): Promise<void> {
    const world = this.#world;
    const others = this.#otherServers();
    if (world.clock.chance(0.5)) {
      for (const machine of others) if (machine.services.has('shop')) machine.reconfigure([]);
      await this.#watch(15 * second);
    }
    for (const machine of others) {
      // A restart that an earlier fault has scheduled must not bring it back.
      machine.isTerminated = true;
      machine.crash();
    }
    await this.#watch(30 * second);
    const isExpectedBack = others.some(({ services }) => services.has('shop'));
    const client = new Client(world.machine('ops'));
    const { pool } = world.machine('web-1').service();
    if (world.clock.chance(0.5)) pool?.become('silent');
    const started =
      this.#features.secrets && world.clock.chance(0.3)
        ? client.setSecrets('shop', this.#newVersion())
        : client.update('shop', this.#newVersion(), {
            to: world.clock.pick([{}, { role: 'web' }]),
          });
    const { end } = await world.finish(client.follow(started));
    const detail = `${end?.result}: ${end?.reason}`;
    if (pool?.state === 'silent') {
      world.count('last server kept for its balancer');
      if (!detail.includes('-allow-downtime')) world.violate('a refusal names no remedy', detail);
      return;
    }
    if (pool !== undefined) {
      world.count('last server overlapped');
      if (end?.result !== 'succeeded') world.violate('an overlapping change is held up', detail);
      return;
    }
    world.count(isExpectedBack ? 'last server kept' : 'only server restarted');
    if (isExpectedBack && end?.code !== 'last-serving-node')
      world.violate('a server that is expected back is ignored', detail);
    const isInDoubt =
      end?.code === 'last-serving-node' &&
      world.machines.some(({ isEphemeral, hasDiedUnknown }) => isEphemeral && hasDiedUnknown);
    if (!isExpectedBack && !isInDoubt && end?.result !== 'succeeded')
      world.violate('a node without the app prevents a rollout', detail);
  }

  async #watch(ms: number): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += lookMs) {
      await this.#world.clock.run(lookMs);
      this.#world.monitor.noteNetwork();
      this.#convergence.look();
      this.#lagging.look();
    }
  }

  async #settle(): Promise<void> {
    const world = this.#world;
    const endMs = world.clock.nowMs + settleLimitMs;
    while (this.#convergence.unsettled().length > 0 && world.clock.nowMs < endMs)
      await this.#watch(lookMs);
    for (const [invariant, detail] of this.#convergence.unsettled())
      world.violate(invariant, detail);
  }

  /**
   * An app cannot start, or stays drained, if its file was lost with all the machines that had it,
   * or if a bad one was committed while no live node could check it. The operator pushes a good file
   * only where its status asks for a new rollout.
   */
  async #replaceLostFile(service: string): Promise<void> {
    const world = this.#world;
    const file = resourceOf('files', service);
    await this.#watch(30 * second);
    const { requests } = new Client(world.machine('ops'), 'files');
    const { resources } = await world.finish(requests.status({ resource: file }));
    for (const { name, remedies } of resources[0]?.nodes ?? []) {
      if (!remedies?.some(({ code }) => code === 'repeat')) continue;
      world.count('lost file pushed again', `${file} to ${name}`);
      // A push to all nodes might have to restart the last one that is serving.
      await this.#deployWithoutFaults([file], { to: { name } });
    }
  }

  async #deployWithoutFaults(
    resources: readonly string[],
    options: UpdateOptions = {},
  ): Promise<void> {
    const world = this.#world;
    await world
      .finish(Promise.all(resources.map((resource) => this.#mustDeploy(resource, options))))
      .catch((error) => world.violate('a deploy without faults never ends', reasonOf(error)));
  }

  async #mustDeploy(resource: string, options: UpdateOptions): Promise<void> {
    const client = new Client(this.#world.machine('ops'), pluginOf(resource));
    if (this.#isTroubled) this.#pickSigner(client);
    const version = this.#newVersion();
    this.#updates.push({
      resource,
      version,
      to: options.to ?? { role: 'web' },
    });
    const started = client.update(resource, version, {
      ...options,
      plan: { batch: '50%' },
    });
    const end = await endOf(client.follow(started));
    if (end?.result !== 'succeeded')
      this.#world.violate('a deploy without faults fails', `${end?.result}: ${end?.reason}`);
  }

  /** Keeps issuing commands, often from several operators at once. */
  #keepOperating(): void {
    const { clock } = this.#world;
    clock.after(clock.between(5, 80) * second, () => {
      if (!this.#isTroubled) return;
      do void this.#command();
      while (clock.chance(0.3));
      this.#keepOperating();
    });
  }

  /**
   * Stops an app on one side of a partition, and then deploys it on the other, which rarely happens
   * by chance.
   */
  async #deployPastStop(faults: Faults): Promise<void> {
    const world = this.#world;
    const { clock } = world;
    const service = clock.pick(this.#services);
    await clock.pause(clock.between(0, 4) * minute);
    const isolated = clock.pick(
      world.remaining.filter(({ name, plugins }) => name !== 'web-1' && plugins.includes('deploy')),
    );
    faults.cutOff(isolated);
    await this.#issue(new Client(isolated), service, (client) => this.#stop(client, service));
    await clock.pause(clock.between(5, 25) * second);
    const version = this.#newVersion();
    this.#updates.push({ resource: service, version, to: {} });
    await this.#issue(new Client(world.machine('web-1')), service, async (client) => {
      const onWait = () => this.#giveUpIfHealed();
      const options = { to: {}, plan: { batch: '100%', allowDowntime: true }, onWait };
      const progress = await client.follow(client.update(service, version, options));
      this.#convergence.reported(progress);
      if (isInEffect(progress.end?.result) && world.stops.wanted(service) === 'stopped')
        world.count('deploy in ignorance of a stop');
    });
  }

  #giveUpIfHealed(): void {
    if (!this.#isTroubled) throw new Error('the operator has given up');
  }

  /** Keeps putting nodes into maintenance, often several at once. Some are brought back early. */
  #keepMaintaining(): void {
    const { clock } = this.#world;
    clock.after(clock.between(10, 150) * second, () => {
      if (!this.#isTroubled) return;
      do {
        const node = clock.pick(this.#world.remaining).name;
        const forMs = clock.pick([20, 60, 150]) * second;
        void this.#maintain({ verb: 'start', node, forMs, allowDowntime: clock.chance(0.05) });
        if (clock.chance(0.5))
          clock.after(clock.between(0, forMs), () => void this.#maintain({ verb: 'end', node }));
      } while (clock.chance(0.4));
      this.#keepMaintaining();
    });
  }

  /** Retries like the CLI, so that commands race with queued rollouts for the leases. */
  async #maintain(intent: MaintenanceIntent): Promise<void> {
    const world = this.#world;
    const via = world.clock.pick(world.remaining);
    let previous: string | undefined;
    for (let tries = 0; tries < 30 && this.#isTroubled; tries += 1) {
      const reply = await submitMaintenance(via, intent);
      const reason = reply.status === 'done' ? '' : reply.reason;
      const result = reason.includes('is the last node') ? 'kept the last node' : reply.status;
      if (result !== previous)
        world.count(
          `maintenance ${intent.verb} ${result}`,
          `${intent.node} on ${via.name} ${reason}`,
        );
      if (reply.status === 'done' || reply.status === 'refused') return;
      previous = result;
      await world.clock.pause(second);
    }
  }

  async #command(): Promise<void> {
    const world = this.#world;
    const { clock } = world;
    const plugin: PluginName = clock.chance(0.65) ? 'deploy' : 'files';
    const service = clock.pick(this.#services);
    const isSecrets = this.#features.secrets && plugin === 'deploy' && clock.chance(0.35);
    const resource = isSecrets ? secretsOf(service) : resourceOf(plugin, service);
    const machine = clock.pick(world.remaining.filter(({ plugins }) => plugins.includes(plugin)));
    const client = new Client(machine, plugin);
    await this.#issue(client, resource, async () => {
      if (this.#features.stops && resource === service && clock.chance(0.3))
        return this.#stop(client, service);
      const rollout = await this.#submit(client, service, resource);
      const id = rollout.rollout.slice(0, 6);
      world.tell(`${machine.name} has started ${id} for ${resource} (${client.signer.name})`);
      this.#intervene(client, resource, rollout);
      this.#convergence.reported(await client.follow(rollout));
    });
  }

  /** Runs a command as one of the operators. It may be refused. */
  async #issue(client: Client, resource: string, command: (client: Client) => Promise<void>) {
    const world = this.#world;
    const { clock } = world;
    this.#pickSigner(client);
    if (clock.chance(0.2)) client.clockErrorMs = clock.between(-20, 20) * second;
    try {
      await command(client);
    } catch (error) {
      const isBug =
        error instanceof TypeError || error instanceof RangeError || Object(error).issues;
      if (isBug) world.violate('a command throws', reasonOf(error));
      else world.count('command refused', `${resource}: ${reasonOf(error)}`);
    }
  }

  async #stop(client: Client, service: string): Promise<void> {
    await client.operator.stop(service);
    this.#world.count('stop', `${service} (${client.signer.name})`);
  }

  #pickSigner(client: Client): void {
    client.signer = this.#revocation?.pickSigner() ?? client.signer;
  }

  #submit(client: Client, service: string, resource: string): Promise<RolloutRef> {
    const world = this.#world;
    const { clock } = world;
    const isSecrets = resource === secretsOf(service);
    if (this.#features.stops && resource === service && clock.chance(0.3))
      return client.start(service);
    if (!isSecrets && clock.chance(0.25)) return this.#rollBack(client, service, resource);
    const isRestart = resource === service && clock.chance(0.2);
    const version = isRestart ? 'restart' : this.#someVersion(resource);
    const plan = {
      batch: clock.pick(['1', '25%', '50%', '100%']),
      maxFailures: clock.pick([0, 0, 1]),
      allowDowntime: clock.chance(0.05),
      pauseMs: clock.chance(0.15) ? 30 * second : undefined,
    };
    const starts = !isRestart && this.#mayStart(service, resource);
    const to = starts ? {} : this.#someSelector();
    this.#updates.push({ resource, version, to });
    world.tell(`command: ${resource} ${version} ${JSON.stringify({ to, starts, ...plan })}`);
    let hasWaited = false;
    const onWait = () => {
      if (!hasWaited) world.count('command queued', `${resource} ${version}`);
      hasWaited = true;
      this.#giveUpIfHealed();
    };
    const options = { to, starts, plan, waits: clock.chance(0.85), onWait };
    if (isSecrets) return client.setSecrets(service, version, options);
    return isRestart
      ? client.restart(resource, options)
      : client.update(resource, version, options);
  }

  /** Decides whether to add `-start` to a deploy or a rollback. */
  #mayStart(service: string, resource: string): boolean {
    return this.#features.stops && resource === service && this.#world.clock.chance(0.4);
  }

  #someSelector(): Started['to'] {
    const wide = [{}, {}, { role: 'web' }, { role: 'web' }];
    const narrow = [{ role: 'web', zone: 'a' }, { zone: 'b' }, { name: 'web-1' }];
    return this.#world.clock.pick([...wide, ...narrow]);
  }

  /** Confirms the proposed version or names any earlier one, and follows the advice in a refusal. */
  async #rollBack(client: Client, service: string, resource: string): Promise<RolloutRef> {
    const world = this.#world;
    const { clock } = world;
    const earlier = this.#updates.filter((update) => update.resource === resource);
    const version = clock.chance(0.5) ? clock.pick(earlier.map((each) => each.version)) : undefined;
    const starts = this.#mayStart(service, resource);
    const to = !starts && clock.chance(0.3) ? this.#someSelector() : {};
    const started = await client.rollback(resource, version, to, starts).catch((error) => {
      const choices = error instanceof RollbackRefusedError ? error.refusal.choices : [];
      // Loading the library for regular expressions takes real time.
      const choice = choices.find((each) => !each.to['name']?.includes('|'));
      if (choice === undefined) throw error;
      world.count('rollback chosen from a refusal', JSON.stringify(choice));
      return client.rollback(resource, choice.version, choice.to);
    });
    // Only apps have a version on every server from the start.
    if (resource === service && !started.isAttached) this.#checkRollback(started);
    return started;
  }

  #checkRollback({ rollout, coordinator }: RolloutRef): void {
    const world = this.#world;
    const { parts } = world.machine(coordinator).engine();
    const running = parts.coordinator.progress(rollout);
    const spec = running?.spec;
    if (spec?.type !== 'rollback') return;
    // Machines that come and go may have been unknown to an earlier coordinator.
    const machines = world.remaining.filter(
      ({ name, plugins, services }) =>
        (name === 'web-1' || (/^web-\d$/.test(name) && !this.#features.moves)) &&
        parts.host.member(name) !== undefined &&
        plugins.includes('deploy') &&
        services.has(spec.resource),
    );
    const known = world.knowledge.of(world.machine(coordinator), spec.resource);
    const desired = known.filter(({ version }) => version !== undefined);
    const facts = { updates: this.#updates, desired, machines };
    world.count('rollback checked');
    for (const violation of rollbackViolations(spec, facts)) world.violate(...violation);
  }

  /**
   * Picks a version, usually a new one. Sometimes it repeats an earlier version, which must not be
   * migrated again.
   */
  #someVersion(resource: string): string {
    const { clock, database } = this.#world;
    const earlier = database.runs.filter(({ spec }) => spec.resource === resource);
    if (earlier.length > 0 && clock.chance(0.25)) {
      const { version } = clock.pick(earlier).spec;
      this.#world.count('repeated version', `${resource} ${version}`);
      return version;
    }
    const version = this.#newVersion(clock.chance(0.2) ? 'bad' : 'v');
    if (clock.chance(0.1)) database.failures.set(version, new StepError('duplicate column'));
    return version;
  }

  /** Promotes most paused rollouts, and cancels or unlocks a few at random times. */
  #intervene({ operator }: Client, resource: string, rollout: RolloutRef): void {
    const world = this.#world;
    const { clock } = world;
    for (const verb of controlVerbs) {
      if (!clock.chance({ promote: 0.8, cancel: 0.1, unlock: 0.05 }[verb])) continue;
      clock.after(
        (verb === 'promote' ? clock.between(12, 35) : clock.between(0, 25)) * second,
        () =>
          operator.control(verb, resource, rollout).then(
            () => world.count(verb, rollout.rollout.slice(0, 6)),
            // The rollout may have finished, or its coordinator may be down.
            () => undefined,
          ),
      );
    }
  }

  #newVersion(prefix = 'v'): string {
    this.#versions += 1;
    return `${prefix}${this.#versions}`;
  }
}

type End = { readonly result: string; readonly reason?: string | undefined } | undefined;

function endOf(progress: Promise<Progress>): Promise<End> {
  return progress.then(
    ({ end }) => end,
    (error) => ({ result: 'error', reason: reasonOf(error) }),
  );
}

/**
 * Generates a random cluster, favoring small ones, where the rule about the last serving node
 * matters. Some machines lack a plugin or an app.
 */
function randomMachines(dice: Clock, services: readonly string[]): MachineOptions[] {
  const servers = Array.from({ length: dice.pick([2, 2, 3, 3, 4, 5, 8]) }, (_, index) => ({
    name: `web-${index + 1}`,
    tags: { role: 'web', zone: index % 2 === 0 ? 'a' : 'b' },
    services: services.filter((service) => index === 0 || service === 'shop' || dice.chance(0.7)),
    plugins: index === 0 || dice.chance(0.7) ? pluginNames : [dice.pick(pluginNames)],
  }));
  return [...servers, { name: 'ops', tags: { role: 'ops' }, services: [], plugins: pluginNames }];
}
