import type { Admission } from '../../src/coordinator/admission.js';
import type { Rollout, RolloutRequest } from '../../src/coordinator/rollout.js';
import { leaseTtlMs } from '../../src/protocol/lease.js';
import type { Report } from '../../src/protocol/messages.js';
import { readSpec, remember, type Spec, writeSpec } from '../../src/protocol/spec.js';
import { signed } from './victim.js';
import { minute, resource, type SimulatedNode, second, World } from './world.js';

const plan = { canary: 1, batch: '25%', maxFailures: 0 };
const quietMs = 15 * minute;

/** Between two checks of the promises. */
const lookMs = 5 * second;

export interface SimulationOptions {
  /** How long everything goes wrong. */
  readonly minutes?: number;
  /** Gets each line of the story. */
  readonly tell?: (line: string) => void;
}

/**
 * Rollouts in a cluster in which everything goes wrong for a while: partitions, lost and repeated messages, crashes, new and full disks,
 * wrong clocks, bad versions. Then it has 15 quiet minutes. Resolves to how often everything happened. `BROKEN` begins a broken promise;
 * `rare` begins what only a consensus could avoid, because both parts of a divided network act.
 */
export async function simulate(
  seed: number,
  { minutes = 90, tell }: SimulationOptions = {},
): Promise<ReadonlyMap<string, number>> {
  return new Simulation(seed, minutes * minute, tell).run();
}

class Simulation {
  readonly #world: World;
  readonly #size: number;
  readonly #running = new Set<Rollout>();
  /** By rollout. */
  readonly #endedMs = new Map<string, number>();
  /** The specs whose success was reported to the operator. */
  readonly #promised: Spec[] = [];
  #networkChangedMs = 0;

  readonly #busyMs: number;

  constructor(seed: number, busyMs: number, tell?: (line: string) => void) {
    this.#busyMs = busyMs;
    this.#size = 3 + (seed % 22);
    this.#world = new World(seed, this.#size, tell);
  }

  async run(): Promise<ReadonlyMap<string, number>> {
    const { clock, nodes } = this.#world;
    for (const node of nodes) clock.after(clock.between(0, 5) * second, () => node.start());
    this.#often(60, 600, (node) => this.#giveSpecs(node));
    this.#often(30, 400, (node) =>
      node.crash((clock.chance(0.5) ? clock.between(1, 10) : clock.between(10, 1_200)) * second),
    );
    this.#often(600, 6_000, (node) => {
      node.crash(minute);
      node.disk.clear();
      node.running = undefined;
    });
    this.#often(2_000, 9_000, () => {
      for (const node of nodes) node.crash(clock.between(20, 90) * second);
    });
    this.#often(300, 3_000, () => this.#divide(0.4));
    this.#often(300, 3_000, () => this.#divide(0));
    this.#often(300, 1_500, (node) => {
      node.isDeafTo.add(clock.pick(nodes));
      clock.after(clock.between(10, 900) * second, () => node.isDeafTo.clear());
    });
    this.#often(300, 1_500, (node) => {
      node.isDiskFull = true;
      clock.after(clock.between(10, 300) * second, () => (node.isDiskFull = false));
    });
    this.#often(200, 900, (node) => {
      if ('zone' in node.tags) node.tags = { role: 'web', zone: clock.pick(['a', 'b']) };
    });
    this.#often(20, 120, () => {
      const old = this.#world.recorded.at(Math.floor(clock.random() * this.#world.recorded.length));
      if (old?.to.isUp) old.deliver();
    });
    this.#often(100, 900, (node) => this.#tellImpossible(node));
    clock.after(this.#busyMs, () => {
      this.#divide(0);
      for (const node of nodes) {
        node.isDeafTo.clear();
        node.start();
      }
    });
    for (let atMs = lookMs; atMs <= this.#busyMs + quietMs; atMs += lookMs) {
      await clock.runUntil(atMs);
      await this.#look();
    }
    await this.#compareAll();
    return this.#world.counts;
  }

  #often(low: number, high: number, happen: (node: SimulatedNode) => void): void {
    const { clock, nodes } = this.#world;
    clock.after(clock.between(low, high) * second, () => {
      if (clock.nowMs >= this.#busyMs) return;
      happen(clock.pick(nodes));
      this.#often(low, high, happen);
    });
  }

  #divide(share: number): void {
    for (const node of this.#world.nodes) node.side = Number(this.#world.clock.chance(share));
    this.#networkChangedMs = this.#world.clock.nowMs;
    this.#world.membersChange();
  }

  /** Sometimes two people do it at the same time. */
  #giveSpecs(node: SimulatedNode): void {
    const { clock, nodes } = this.#world;
    void this.#giveSpec(node);
    if (clock.chance(0.3)) void this.#giveSpec(clock.pick(nodes));
  }

  async #giveSpec(node: SimulatedNode): Promise<void> {
    const { clock, badVersions } = this.#world;
    const to: Spec['to'] = clock.chance(0.8) ? { role: 'web' } : { role: 'web', zone: 'a' };
    const request = { resource, by: 'ada', plan };
    const version = clock.newId();
    const isRollback = clock.chance(0.2);
    const isBad = clock.chance(0.25);
    if (node.engine === undefined || isRunning(node.engine.last(resource))) return;
    if (isBad && !isRollback) badVersions.set(version, undefined);
    try {
      const { engine } = node;
      const whole = isRollback
        ? engine.admission.rollback(request)
        : { ...request, to, version, fetchContent: async () => ({ version }) };
      const given = this.#world.isSigned ? await this.#sign(engine.admission, whole) : whole;
      this.#running.add(engine.begin(given));
    } catch {
      // There is nothing to which it could roll back.
    }
  }

  /** Does what the command line does. */
  async #sign(admission: Admission, request: RolloutRequest): Promise<RolloutRequest> {
    const { clock } = this.#world;
    const { basis, number, ...draft } = await admission.draft(request);
    const { isRollback } = request;
    const fields = { ...draft, id: clock.newId(), isRollback, isKept: isRollback };
    const text = signed(Math.max(number, Math.floor(clock.nowMs)), { ...fields, plan });
    return admission.signed([text, ...(isRollback ? basis : [])].join('\n'));
  }

  /** Somebody who wants to do harm gives a spec with a number that nobody can exceed. */
  #tellImpossible(node: SimulatedNode): void {
    const number = this.#world.clock.pick([Number.MAX_SAFE_INTEGER, 1e12, 1e9]);
    const spec = writeSpec({
      id: 'impossible',
      number,
      atMs: 0,
      resource,
      to: { role: 'web' },
      version: 'x',
      by: '',
      plan,
    });
    void node.engine?.answer({ type: 'behind', resource, spec: spec.text });
  }

  /** Checks the promises that must hold at any time. */
  async #look(): Promise<void> {
    const { nodes, clock } = this.#world;
    for (const rollout of this.#running) if (!isRunning(rollout)) this.#takeEnd(rollout);
    const isTroubled =
      clock.nowMs - this.#networkChangedMs < minute ||
      nodes.some(({ isDeafTo }) => isDeafTo.size > 0);
    const broken = isTroubled ? 'rare, in a network with trouble:' : 'BROKEN';
    const reports = new Map<SimulatedNode, Report>();
    for (const node of nodes) {
      const report = await reportOf(node);
      if (report !== undefined) reports.set(node, report);
      const [rollout = ''] = report?.step?.key.split(' ') ?? [];
      const endedMs = this.#endedMs.get(rollout) ?? Number.POSITIVE_INFINITY;
      if (report?.step?.result === 'running' && clock.nowMs - endedMs > 4 * leaseTtlMs)
        this.#world.count('BROKEN an old message changes a node', node.name);
    }
    for (const side of [0, 1]) {
      const there = nodes.filter((node) => node.isUp && node.side === side);
      const out = there.filter((node) => !node.isServing && !node.isExcused);
      if (out.length > Math.ceil(this.#size / 4))
        this.#world.count(
          `${broken} more than a batch out of use`,
          out.map(({ name }) => name).join(),
        );
      const leasesOf = (rollout: Rollout) =>
        there.filter((node) => reports.get(node)?.owner?.rollout === rollout.progress.id).length;
      const active = [...this.#running].filter(
        (each) =>
          each.progress.spec !== undefined && leasesOf(each) > each.progress.nodes.length / 2,
      );
      const names = active.flatMap(({ progress }) =>
        progress.nodes.filter(({ state }) => state !== 'absent').map(({ name }) => name),
      );
      if (new Set(names).size < names.length) this.#world.count(`${broken} two rollouts`);
    }
  }

  #takeEnd(rollout: Rollout): void {
    const { progress } = rollout;
    const { id, action, end, spec } = progress;
    this.#running.delete(rollout);
    this.#endedMs.set(id, this.#world.clock.nowMs);
    this.#world.count(`${action} ${end?.result}`, end?.reason);
    if (end?.result === 'succeeded' && spec !== undefined) this.#promised.push(spec);
  }

  /** Checks what must hold after the quiet minutes. */
  async #compareAll(): Promise<void> {
    const { nodes, badVersions } = this.#world;
    const known = new Set<string>();
    for (const node of nodes) {
      const answer = await node.engine?.answer({ type: 'specs', offset: 0 });
      const specs = (answer?.specs ?? []).flatMap((text) => readSpec(text) ?? []);
      known.add(
        specs
          .map(({ id }) => id)
          .sort()
          .join(),
      );
      if (specs.some(({ id }) => id === 'impossible'))
        this.#world.count('BROKEN an impossible number counts', node.name);
      if (!this.#promised.every((spec) => remember(specs, spec) === specs))
        this.#world.count('BROKEN a reported success is forgotten', node.name);
      const report = await reportOf(node);
      const desired = readSpec(report?.desired);
      const hasIt = node.running?.version === desired?.version;
      // A node that nobody wants to have a version may keep one whose spec has failed.
      const isGood = desired === undefined || hasIt || report?.problem !== undefined;
      if (node.tags['role'] === 'web' && !isGood)
        this.#world.count(
          'BROKEN behind',
          `${node.name} has ${node.running?.version}, not ${desired?.version}`,
        );
      if (badVersions.has(node.running?.version ?? ''))
        this.#world.count('BROKEN a bad version stays', node.name);
    }
    if (known.size > 1) this.#world.count('BROKEN members disagree');
  }
}

/** The question takes no lease, because its token is wrong. */
async function reportOf({ engine }: SimulatedNode): Promise<Report | undefined> {
  const lease = { rollout: 'none', coordinator: '', isReconcile: true, seq: 0, fencingToken: '' };
  return (await engine?.answer({ type: 'work', resource, ...lease }))?.reports?.[resource];
}

function isRunning(rollout: Rollout | undefined): boolean {
  return rollout !== undefined && rollout.progress.end === undefined;
}
