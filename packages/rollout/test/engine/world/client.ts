import { type CommandFields, Operator, type SubmitOptions } from '../../../src/client/operator.js';
import { readProgress } from '../../../src/client/requests.js';
import type { Envelope } from '../../../src/protocol/envelope.js';
import type { Plan } from '../../../src/protocol/plan.js';
import type { Progress } from '../../../src/protocol/progress.js';
import {
  type Change,
  type EngineRequests,
  engineRequests,
  rollbackPlan,
} from '../../../src/protocol/requests.js';
import type { Spec } from '../../../src/protocol/spec.js';
import type { RolloutRef } from '../../../src/protocol/status.js';
import { epochMs, second } from './clock.js';
import type { Machine, PluginName } from './machine.js';
import { decode } from './network.js';
import { secretsOf } from './secrets.js';
import { ada } from './trust.js';

export interface UpdateOptions extends Partial<SubmitOptions> {
  readonly to?: Spec['to'];
  readonly plan?: Partial<Plan>;
  readonly migrateOn?: string;
  /** Like `-start`, which selects all nodes. */
  readonly starts?: boolean;
}

const defaultPlan: Plan = { canary: 1, batch: '1', maxFailures: 0 };

/** Simulates the CLI of an operator who is connected to one machine's agent. */
export class Client {
  readonly operator: Operator;
  readonly requests: EngineRequests;
  clockErrorMs = 0;
  signer = ada;
  readonly #machine: Machine;
  readonly #plugin: PluginName;
  /** Whether the command that has last asked for its turn has `-start`. */
  #hasStartFlag = false;

  constructor(machine: Machine, plugin: PluginName = 'deploy') {
    const { clock, isSigned } = machine.world;
    const names = Object.keys(engineRequests) as (keyof EngineRequests)[];
    const sign = async (fields: CommandFields) =>
      this.signer.sign({ ...fields, id: clock.newId(), action: plugin });
    this.#machine = machine;
    this.#plugin = plugin;
    this.requests = Object.fromEntries(
      names.map((name) => [name, (input: object) => this.#call(name, input)]),
    ) as never;
    this.operator = new Operator({
      requests: this.requests,
      by: 'ada@laptop',
      sign: isSigned ? sign : undefined,
      environment: {
        clockMs: () => Math.floor(epochMs + clock.nowMs + this.clockErrorMs),
        pause: (ms) => clock.pause(ms),
        randomBytes: (count) => clock.bytes(count),
      },
    });
  }

  /** Uploads a version and starts rolling it out to all web servers, one node at a time. */
  update(resource: string, version: string, options: UpdateOptions = {}) {
    const {
      starts,
      to = starts ? {} : { role: 'web' },
      plan,
      migrateOn,
      waits = true,
      onWait,
    } = options;
    const upload = () => this.#machine.agent?.contentOf(this.#plugin).add({ version, content: {} });
    return this.operator.submit(
      { type: 'update', resource, version, content: {}, to, migrateOn, starts },
      { ...defaultPlan, ...plan },
      { waits, onDraft: upload, ...(onWait && { onWait }) },
    );
  }

  /** Like `tserf secret set`, which restarts the app on all of its nodes. */
  setSecrets(app: string, version: string, { plan, waits = true, onWait }: UpdateOptions = {}) {
    const resource = secretsOf(app);
    const upload = () => this.#machine.agent?.contentOf(this.#plugin).add({ version, content: {} });
    return this.operator.submit(
      { type: 'update', resource, version, content: {}, to: {}, restartsOwner: true },
      { ...defaultPlan, ...plan },
      { waits, onDraft: upload, ...(onWait && { onWait }) },
    );
  }

  /** Like `update`, with `-dry-run`. */
  dryRun(
    resource: string,
    version: string,
    { to = { role: 'web' }, plan, migrateOn }: UpdateOptions = {},
  ) {
    this.#machine.agent?.contentOf(this.#plugin).add({ version, content: {} });
    return this.operator.dryRun(
      { type: 'update', resource, version, content: {}, to, migrateOn },
      { ...defaultPlan, ...plan },
    );
  }

  /** Without a version, the operator confirms the one that the agent proposes. */
  async rollback(resource: string, named?: string, to: Spec['to'] = {}, starts = false) {
    const version = named ?? (await this.operator.proposeRollback(resource, to)).version;
    const change = { type: 'rollback', resource, version, to, starts } as const;
    return this.operator.submit(change, rollbackPlan(), { waits: true });
  }

  restart(resource: string, { to = {}, plan, waits = true, onWait }: UpdateOptions = {}) {
    return this.operator.submit(
      { type: 'restart', resource, to },
      { ...defaultPlan, ...plan },
      { waits, ...(onWait && { onWait }) },
    );
  }

  start(resource: string, { plan, waits = true, onWait }: UpdateOptions = {}) {
    return this.operator.submit(
      { type: 'start', resource },
      { ...defaultPlan, ...plan },
      { waits, ...(onWait && { onWait }) },
    );
  }

  /** Resolves to a rollout's final progress. Waits if the coordinator is down. */
  async follow(started: RolloutRef | Promise<RolloutRef>): Promise<Progress> {
    const { rollout, coordinator } = await started;
    const { world } = this.#machine;
    for (;;) {
      await world.clock.pause(second);
      const engine = world.machine(coordinator).agent?.engines.get(this.#plugin);
      // Polling the progress every second would just slow down the simulation.
      if (engine === undefined || engine.parts.coordinator.running(rollout)) continue;
      const progress = await readProgress(this.requests, { rollout, coordinator });
      if (progress === undefined) throw new Error('the coordinator has forgotten the rollout');
      return progress;
    }
  }

  async #call(name: keyof EngineRequests, input: object): Promise<unknown> {
    const schemas = engineRequests[name];
    const { requests } = this.#machine.engine(this.#plugin);
    this.#noteCommand(name, input);
    const output = await requests[name](decode(schemas.input, JSON.stringify(input)) as never);
    return decode(schemas.output, JSON.stringify(output));
  }

  #noteCommand(name: keyof EngineRequests, input: object): void {
    const { change, envelope } = input as { change: Change; envelope: Envelope };
    const machine = this.#machine;
    if (name === 'turn') this.#hasStartFlag = 'starts' in change && change.starts === true;
    if (name !== 'start' && name !== 'declare') return;
    const hasStartFlag = name === 'start' && this.#hasStartFlag;
    machine.world.commands.issued(machine, envelope, this.signer.name, hasStartFlag);
  }
}
