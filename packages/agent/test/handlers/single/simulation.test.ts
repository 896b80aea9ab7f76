// @module-tag ci
// Set TSERF_SEEDS to a number of seeds, or to FIRST-LAST, to run others.
import { UserEvent } from '@tserf/core';
import { pause } from '@tserf/core/internal';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { RandomSource } from '../../../../simulator/src/determinism/random-source.js';
import { a, b, c, d, e, f, g, type Kind, type Process, type Run, run, World } from './world.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const faults = ['crash', 'stop', 'leave', 'reload', 'block', 'partition'] as const;

/** How long a member takes to hear of a failure, and of anything else. */
const detectionMs = { least: 1_000, most: 8_000 };
const gossipMs = 150;

/** A run counts as just finished for this long, which covers the requests that report it. */
const reportingMs = 30;

/** Injects one fault after another, while events are being sent. */
class Scenario {
  readonly world = new World();
  /** When each process stopped being a working candidate. */
  readonly lossesMs = new Map<Process, number[]>();
  readonly partitions: { readonly fromMs: number; toMs: number }[] = [];
  /** The processes that had the handler when they received each event. */
  readonly receivers = new Map<string, { to: Process[]; isTargeted: boolean; atMs: number }>();
  readonly counts = new Map<string, number>();
  readonly #random: RandomSource;
  readonly #kinds: Record<string, Kind> = {};
  readonly #names: readonly string[];
  readonly #sent: ReturnType<World['event']>[] = [];

  constructor(seed: number) {
    const random = new RandomSource(seed);
    this.#random = random;
    this.#names = [a, b, c, d, e, f, g].slice(0, random.integer(3, 7));
    for (const name of this.#names.slice(0, -3))
      if (random.chance(0.3)) this.#kinds[name] = random.pick(['plain', 'library', 'serf']);
    const runMs = random.pick([1, 50, 400]);
    this.world.options = { concurrency: random.pick([1, 1, 3]) };
    this.world.runMs = () => random.between(0, 2 * runMs);
    this.world.latencyMs = () => random.between(0.2, 3);
  }

  async play(): Promise<void> {
    await this.world.add(this.#names, this.#kinds);
    let isOver = false;
    const injecting = this.#inject(4).then(() => {
      isOver = true;
    });
    while (!isOver) {
      this.#send();
      await run(this.#random.exponential(400));
    }
    await injecting;
    for (let quietMs = 0; quietMs < 20_000; quietMs += 1_000) {
      const before = this.world.runs.length;
      await run(1_000);
      if (this.world.runs.length > before) quietMs = 0;
    }
  }

  #send(): void {
    const random = this.#random;
    const isTargeted = random.chance(0.15);
    const name = `${this.#sent.length}`;
    const event = this.world.event(name, isTargeted ? { from: a, id: 1 } : {});
    const reached = [...this.world.processes.values()].filter(() =>
      random.chance(isTargeted ? 0.5 : 0.97),
    );
    const to: Process[] = [];
    this.#sent.push(event);
    this.receivers.set(name, { to, isTargeted, atMs: performance.now() });
    for (const process of reached)
      void pause(random.exponential(20)).then(() => {
        if (process.isUp && process.handler !== undefined) to.push(process);
        return process.take(new UserEvent(event));
      });
  }

  async #inject(count: number): Promise<void> {
    for (let index = 0; index < count; index += 1) {
      await pause(this.#random.between(1_500, 4_000));
      const agents = this.#names.filter((name) => this.#kinds[name] === undefined);
      const name = this.#random.chance(0.7) ? (agents[0] as string) : this.#random.pick(agents);
      const fault = this.#random.pick(faults);
      this.counts.set(fault, (this.counts.get(fault) ?? 0) + 1);
      await this[fault](this.world.get(name));
    }
  }

  async crash(process: Process): Promise<void> {
    this.#lose(process);
    process.crash();
    await this.#restart(process.name);
  }

  async stop(process: Process): Promise<void> {
    this.#lose(process);
    await process.stop();
    await this.#restart(process.name);
  }

  async leave(process: Process): Promise<void> {
    const { name } = process;
    process.own(false);
    process.see({ ...process.member, status: 'leaving' });
    await this.#spread(name, { status: 'leaving' });
    await pause(1_000);
    // Gossip says that it has left a second before it stops.
    this.#lose(process);
    await this.#spread(name, { status: 'left' });
    await pause(1_000);
    await process.stop();
    await pause(this.#random.between(300, 3_000));
    await this.#join(name);
  }

  async reload(process: Process): Promise<void> {
    this.#lose(process);
    process.reload(false);
    await pause(this.#random.between(1_000, 5_000));
    process.reload(true);
  }

  async block(process: Process): Promise<void> {
    const blockedMs = this.#random.between(5_500, 12_000);
    process.block(blockedMs);
    this.#lose(process);
    await pause(5_000);
    for (const tags of [{ unfit: 'blocked' }, {}]) {
      process.see({ ...process.member, tags });
      await this.#spread(process.name, { tags });
      if ('unfit' in tags) await pause(blockedMs);
    }
  }

  async partition({ name }: Process): Promise<void> {
    const side = new Set([name, this.#random.pick(this.#names)]);
    const isAcross = (one: string, other: string) => side.has(one) !== side.has(other);
    const partition = { fromMs: performance.now(), toMs: Infinity };
    const tell = (status: 'failed' | 'alive', least: number, most: number) =>
      Promise.all(
        this.#names.flatMap((one) =>
          this.#names
            .filter((other) => isAcross(one, other))
            .map(async (other) => {
              await pause(this.#random.between(least, most));
              this.world.get(one).see({ ...this.world.get(other).member, status });
            }),
        ),
      );
    this.partitions.push(partition);
    this.world.canReach = (from, to) => !isAcross(from, to);
    await tell('failed', detectionMs.least, detectionMs.most);
    await pause(this.#random.between(0, 5_000));
    this.world.canReach = () => true;
    await tell('alive', 0, 2_000);
    partition.toMs = performance.now() + 2_000;
    await pause(3_000);
  }

  #lose(process: Process): void {
    this.lossesMs.set(process, [...(this.lossesMs.get(process) ?? []), performance.now()]);
  }

  async #restart(name: string): Promise<void> {
    await pause(this.#random.between(300, 1_000));
    if (this.#random.chance(0.5)) {
      await pause(this.#random.between(0, detectionMs.most));
      await this.#spread(name, { status: 'failed' });
      await pause(this.#random.between(0, 3_000));
    }
    await this.#join(name);
  }

  /** The newcomer gets the member list at once, and perhaps a replay. The others hear of it later. */
  async #join(name: string): Promise<void> {
    const process = await this.world.start(name);
    await pause(this.#random.between(0, 100));
    for (const other of this.world.processes.values()) process.see(other.member);
    for (const event of this.#random.chance(0.5) ? this.#sent.slice(-512) : [])
      if (event.id === undefined) void process.take(new UserEvent({ ...event, isReplayed: true }));
    process.own(true);
    await this.#spread(name, { status: 'alive' });
  }

  async #spread(name: string, changes: object): Promise<void> {
    const others = [...this.world.processes.values()].filter((other) => other.name !== name);
    await Promise.all(
      others.map(async (other) => {
        await pause(this.#random.between(0, gossipMs));
        other.see({ ...other.seen(name), ...changes });
      }),
    );
  }
}

/** Describes the events that were lost, or repeated without one of the documented reasons. */
function violationsOf({ world, receivers, lossesMs, partitions, counts }: Scenario): string[] {
  const byEvent = Map.groupBy(world.runs, ({ what }) => what);
  const wasLostDuring = ({ process, startedMs, finishedMs = Infinity }: Run) =>
    lossesMs.get(process)?.some((ms) => ms > startedMs - 2_500 && ms < finishedMs + reportingMs);
  const isInPartition = ({ startedMs, finishedMs = Infinity }: Run) =>
    partitions.some(({ fromMs, toMs }) => finishedMs > fromMs - reportingMs && startedMs < toMs);
  const abandoned = world.log.join();
  return [...receivers].flatMap(([name, { to, isTargeted }]) => {
    const runs = byEvent.get(name) ?? [];
    const count = (what: string) => counts.set(what, (counts.get(what) ?? 0) + 1);
    const story = runs.map((each) => `${each.process.name} ${each.startedMs}-${each.finishedMs}`);
    const survivors = to.filter((process) => process.isUp && !lossesMs.has(process));
    if (runs.length > 1) count('repeated');
    if (runs.length > 0 && !to.some((each) => runs.at(-1)?.process === each)) count('passed on');
    if (runs.every(({ finishedMs }) => finishedMs === undefined)) {
      const isReported = runs.length >= 2 && abandoned.includes(`user-event: ${name} `);
      return survivors.length > 0 && !isReported ? [`${name} was lost: ${story}`] : [];
    }
    if (isTargeted && runs.some(({ process }) => !to.includes(process)))
      return [`${name} ran on a member that it wasn't for: ${story}`];
    const isExcused = (earlier: Run, index: number) =>
      wasLostDuring(earlier) || runs.slice(index, index + 2).some(isInPartition);
    return runs.slice(0, -1).every(isExcused) ? [] : [`${name} was repeated: ${story}`];
  });
}

test('no event is lost, and none is repeated without a reason, whatever happens to the candidates', async () => {
  const [first = 1, last = 20] = /(?:(\d+)-)?(\d+)/
    .exec(process.env['TSERF_SEEDS'] ?? '')
    ?.slice(1)
    .map((text) => Number(text ?? 1)) ?? [undefined];
  const totals = new Map<string, number>();
  const violations: string[] = [];
  for (let seed = first; seed <= last; seed += 1) {
    vi.useFakeTimers();
    const scenario = new Scenario(seed);
    await scenario.play();
    violations.push(...violationsOf(scenario).map((text) => `seed ${seed}: ${text}`));
    for (const [what, count] of scenario.counts) totals.set(what, (totals.get(what) ?? 0) + count);
    // An idle handler has no timers, and so has nothing left to do.
    if (vi.getTimerCount() > 0) violations.push(`seed ${seed}: it never came to rest`);
    vi.useRealTimers();
  }

  expect(violations).toEqual([]);
  expect([...totals.keys()].sort()).toEqual([...faults, 'passed on', 'repeated'].sort());
}, 3_600_000);
