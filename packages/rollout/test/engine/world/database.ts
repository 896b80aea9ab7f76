import { versionKey } from '../../../src/protocol/migration.js';
import type { VersionSpec } from '../../../src/protocol/spec.js';
import type { StepError } from '../../../src/resource/resource.js';
import type { Agent } from './agent.js';
import { minute, second } from './clock.js';
import type { Machine } from './machine.js';
import type { Service } from './service.js';
import type { World } from './world.js';

/** How long the members may take to hear that a node is back. */
const gossipMs = 2 * second;

interface Run {
  readonly spec: VersionSpec;
  readonly agent: Agent;
  /** Undefined while it is running, and after an interruption. */
  result?: 'succeeded' | 'failed';
  /** The machines that knew of its success when a node first switched to the version. */
  witnesses?: readonly { readonly machine: Machine; readonly disk: object }[];
}

/** The shared database that a cluster's apps migrate. It checks the migration invariants. */
export class Database {
  readonly runs: Run[] = [];
  /** Maps versions to the error with which their migration fails. */
  readonly failures = new Map<string, StepError>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  /** One entry per run, such as `2 on web-1`. */
  get log(): string[] {
    return this.runs.map(({ spec, agent }) => `${spec.version} on ${agent.machine.name}`);
  }

  isMigrating({ machine, name }: Service): boolean {
    return this.runs.some(
      ({ agent, spec, result }) => agent === machine.agent && spec.resource === name && !result,
    );
  }

  async migrate(agent: Agent, spec: VersionSpec): Promise<void> {
    const world = this.#world;
    const run: Run = { spec, agent };
    world.count('migration', `${spec.resource} ${spec.version} on ${agent.machine.name}`);
    this.#checkStart(run);
    const service = agent.machine.service(spec.resource);
    world.stops.check(service, 'migrates');
    world.signers.check(service, 'deploy', 'migrates', spec.version);
    this.runs.push(run);
    await agent.pause(world.migrateMs ?? 0);
    const failure = this.failures.get(spec.version);
    run.result = failure === undefined ? 'succeeded' : 'failed';
    if (failure !== undefined) throw failure;
  }

  /** Called when an app goes forward to a version. */
  activating({ name, machine }: Service, spec: VersionSpec | undefined): void {
    const world = this.#world;
    if (world.migrateMs === undefined || spec === undefined) return;
    const runs = this.runs.filter(
      (run) => isSameVersion(run.spec, spec) && run.result === 'succeeded',
    );
    if (runs.length === 0)
      world.violate(
        'a version starts before it has migrated',
        `${name} ${spec.version} on ${machine.name}`,
      );
    const informed = world.machines.filter(({ disk }) =>
      disk.state.deploy.get(`migrations/${name}.json`)?.includes(versionKey(spec)),
    );
    for (const run of runs)
      run.witnesses ??= informed.map((machine) => ({ machine, disk: machine.disk }));
  }

  #checkStart({ spec, agent }: Run): void {
    const world = this.#world;
    const detail = `${spec.resource} ${spec.version} on ${agent.machine.name}`;
    if (spec.type !== 'update') world.violate(`a ${spec.type} migrates`, detail);
    if (this.runs.some((run) => run.spec.id === spec.id))
      world.violate('a rollout migrates twice', detail);
    // Skip the remaining checks after a recent partition. Without consensus, a coordinator knows
    // only what the reachable nodes have seen.
    world.monitor.noteNetwork();
    if (world.monitor.splitMs > world.clock.nowMs - 2 * minute) return;
    // The coordinator takes its census when it gets the command, and cannot ask a node that is away then.
    const censusMs = world.commands.find(spec.id)?.issuedMs ?? world.clock.nowMs;
    for (const run of this.runs.filter((each) => each.spec.resource === spec.resource)) {
      if (run.result === undefined && run.agent.machine.agent === run.agent)
        world.violate('two migrations overlap', detail);
      const isRemembered = run.witnesses?.some(
        ({ machine, disk }) =>
          machine.disk === disk &&
          machine.services.has(spec.resource) &&
          machine.agent !== undefined &&
          machine.agent.startedMs < censusMs - gossipMs,
      );
      const isRequested = spec.type === 'update' && spec.migrateOn !== undefined;
      if (isRemembered && !isRequested && isSameVersion(run.spec, spec))
        world.violate('a version migrates again', detail);
    }
  }
}

function isSameVersion(one: VersionSpec, other: VersionSpec): boolean {
  return one.resource === other.resource && one.version === other.version;
}
