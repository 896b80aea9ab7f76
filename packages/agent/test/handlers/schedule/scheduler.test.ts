import { IncomingRequest, QueryResponse, RequestError } from '@tserf/core';
import { pause } from '@tserf/core/internal';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { SavedSchedules } from '../../../src/handlers/schedule/saved-schedules.js';
import { parseSchedule } from '../../../src/handlers/schedule/schedule.js';
import { Schedules } from '../../../src/handlers/schedule/schedules.js';
import { supervise } from '../../system/strict-supervise.js';

const startMs = Date.UTC(2030, 0, 1);
const second = () => (Date.now() - startMs) / 1_000;
const until = (at: number) => vi.advanceTimersByTimeAsync(startMs + at * 1_000 - Date.now());

beforeEach(() => void vi.useFakeTimers({ now: startMs }));
afterEach(() => void vi.useRealTimers());

interface Run {
  readonly member: string;
  /** All times are in seconds. */
  readonly scheduled: number;
  readonly started: number;
  finished?: number;
}

/**
 * Simulates members that share one handler, which runs every minute. The failover order is by name.
 */
class World {
  readonly runs: Run[] = [];
  readonly log: string[] = [];
  /**
   * The members that are considered alive, including crashed ones that have not been declared
   * failed yet.
   */
  readonly listed = new Set<string>();
  /** The listed members that have moved to the end of the order. */
  readonly unfit = new Set<string>();
  runSeconds = 2;
  canReach = (_from: string, _to: string) => true;
  sees = (_from: string, _to: string) => true;
  readonly #running = new Map<string, Schedules>();
  readonly #saved = new Map<string, SavedSchedules>();
  /** The state files of the members that have one. */
  readonly disks = new Map<string, unknown>();

  static async of(...names: string[]): Promise<World> {
    const world = new World();
    for (const name of names) await world.start(name);
    return world;
  }

  /** Describes each run, such as `b for 60 at 71`. */
  get summary(): string[] {
    return this.runs.map(
      (run) => `${run.member} for ${run.scheduled} at ${Math.floor(run.started)}`,
    );
  }

  async start(member: string, entry: Parameters<World['configure']>[1] = {}): Promise<void> {
    const schedules = new Schedules({
      supervise,
      self: () => ({ name: member }),
      members: () => [...this.unfit].map((name) => ({ name, tags: { unfit: 'blocked' } })),
      log: (_, text) => this.log.push(`${member}: ${text}`),
      peers: { request: (to, name, payload) => this.#request(member, String(to), name, payload) },
    });
    this.#running.set(member, schedules);
    const save = async (value: unknown) => {
      if (this.#running.get(member) === schedules) this.disks.set(member, value);
    };
    const file = { value: this.disks.get(member), save };
    if (this.disks.has(member)) this.#saved.set(member, new SavedSchedules(file as never));
    this.listed.add(member);
    await this.configure(member, entry);
  }

  async configure(member: string, { seconds = 60, isSingle = true, hasHandler = true } = {}) {
    const schedules = this.#running.get(member);
    const config = { type: 'every', intervalMs: seconds * 1_000 } as const;
    const handler = {
      name: 'job',
      config,
      schedule: await parseSchedule(config),
      isSingle,
      candidates: () =>
        [...this.listed]
          .filter((other) => other === member || (isSingle && this.sees(member, other)))
          .sort()
          .sort((one, other) => Number(this.unfit.has(one)) - Number(this.unfit.has(other))),
      options: (key: string) => this.#saved.get(member)?.optionsFor(key),
      run: async ({ scheduledAt }: { scheduledAt: number }) => {
        const run: Run = { member, scheduled: (scheduledAt - startMs) / 1_000, started: second() };
        this.runs.push(run);
        await pause(this.runSeconds * 1_000);
        if (this.#running.get(member) !== schedules) return false;
        run.finished = second();
        return true;
      },
    };
    schedules?.configure(hasHandler ? [handler] : []);
  }

  crash(member: string): void {
    this.#running.get(member)?.stop();
    this.#running.delete(member);
  }

  overrunOf(member: string): string | undefined {
    return this.#running.get(member)?.schedulerOf('job')?.overrun;
  }

  /** Sends a payload to a member and returns its reply. */
  tell(member: string, payload: unknown): unknown {
    const request = new IncomingRequest({ name: '', payload: JSON.stringify(payload) });
    return this.#running.get(member)?.respond(request);
  }

  async #request(from: string, to: string, _name: string, payload: unknown) {
    await pause(5);
    if (!this.#running.has(to) || !this.canReach(from, to)) {
      await pause(2_000);
      throw new RequestError('TIMEOUT', to, 'no response');
    }
    return new QueryResponse({ from: to, payload: JSON.stringify(this.tell(to, payload)) });
  }
}

describe('a scheduled handler', () => {
  test('runs on every member, but not for occurrences before its start', async () => {
    await until(70);
    const world = new World();
    for (const member of ['a', 'b']) await world.start(member, { isSingle: false });

    await until(130);

    expect(world.summary).toEqual(['a for 120 at 120', 'b for 120 at 120']);
  });

  test('never overlaps itself, and combines missed runs into one', async () => {
    const world = await World.of('a');
    world.runSeconds = 150;
    await until(100);
    world.runSeconds = 2;

    await until(250);

    expect(world.summary).toEqual(['a for 60 at 60', 'a for 180 at 210', 'a for 240 at 240']);
    expect(world.log).toEqual([expect.stringContaining("'job' is behind schedule")]);
  });

  test("doesn't backfill the period in which `where` didn't select the node", async () => {
    const world = await World.of('a');
    world.listed.delete('a');
    await until(130);
    world.listed.add('a');

    await until(190);

    expect(world.summary).toEqual(['a for 180 at 180']);
  });

  test('keeps its progress across a reload, and starts over with a different schedule', async () => {
    const world = await World.of('a');
    await until(61);
    await world.configure('a');
    await until(95);
    await world.configure('a', { seconds: 45 });

    await until(140);

    expect(world.summary).toEqual(['a for 60 at 60', 'a for 135 at 135']);
  });

  test('does not overlap the run that is in progress when reloads change its schedule', async () => {
    const world = await World.of('a');
    world.runSeconds = 50;
    await until(61);
    world.runSeconds = 2;
    await world.configure('a', { seconds: 10 });
    await until(75);
    await world.configure('a', { seconds: 45 });

    await until(120);

    expect(world.summary).toEqual([
      'a for 60 at 60',
      expect.stringMatching(/^a for 90 at 11[01]$/),
    ]);
  });

  test('follows a clock that jumps forward and back', async () => {
    const world = await World.of('a');
    vi.setSystemTime(startMs + 86_410_000);
    await vi.advanceTimersByTimeAsync(5_000);
    vi.setSystemTime(startMs + 10_000);

    await until(65);

    expect(world.runs.map(({ scheduled }) => scheduled)).toEqual([86_400, 60]);
  });
});

test('a run that is still going long after the next one was due is reported until it ends', async () => {
  const world = await World.of('a');
  world.runSeconds = 200;

  await until(170);
  expect(world.overrunOf('a')).toBeUndefined();
  await until(190);
  expect(world.overrunOf('a')).toContain('its run for 2030-01-01T00:01:00.000Z is still going');
  await until(261);
  expect(world.overrunOf('a')).toBeUndefined();
  expect(world.runs[0]?.finished).toBeDefined();
});

describe.for([false, true])('after a restart (single: %s)', (isSingle) => {
  async function withDisk(...names: string[]): Promise<World> {
    const world = new World();
    for (const name of names) {
      world.disks.set(name, []);
      await world.start(name, { isSingle });
    }
    return world;
  }
  async function restart(world: World, stopAt: number, startAt: number): Promise<void> {
    await until(stopAt);
    world.crash('a');
    await until(startAt);
    await world.start('a', { isSingle });
  }

  test('an interrupted run is made up for, but not the times while the agent was off', async () => {
    const world = await withDisk('a');

    await restart(world, 61, 200);
    await until(250);

    expect(world.summary).toEqual(['a for 60 at 60', 'a for 60 at 201', 'a for 240 at 240']);
  });

  test('a finished run is not repeated', async () => {
    const world = await withDisk('a');

    await restart(world, 63, 130);
    await until(170);

    expect(world.summary).toEqual(['a for 60 at 60']);
  });

  test('a run that is interrupted again is given up, with a warning', async () => {
    const world = await withDisk('a');

    await restart(world, 61, 70);
    await restart(world, 72, 80);
    await until(125);

    expect(world.summary).toEqual(['a for 60 at 60', 'a for 60 at 71', 'a for 120 at 120']);
    expect(world.log.at(-1)).toContain('which was interrupted twice');
  });
});

describe('with `single`', () => {
  test('an interrupted run is not made up for if another member has done that', async () => {
    const world = new World();
    world.disks.set('a', []);
    for (const name of 'ab') await world.start(name);
    await until(61);
    world.crash('a');
    world.listed.delete('a');
    await until(80);

    await world.start('a');
    await until(110);

    expect(world.summary).toEqual(['a for 60 at 60', expect.stringMatching('b for 60 at')]);
  });

  test('the run of an owner that has become unfit is not repeated, among many candidates', async () => {
    const world = await World.of(...'abcdefg');
    world.runSeconds = 30;
    await until(65);

    world.unfit.add('a');
    await until(110);

    expect(world.summary).toEqual(['a for 60 at 60']);
  });

  test('only the owner runs, on time', async () => {
    const world = await World.of('a', 'b', 'c', 'd', 'e', 'f');

    await until(190);

    expect(world.summary).toEqual(['a for 60 at 60', 'a for 120 at 120', 'a for 180 at 180']);
    expect(world.log).toEqual([]);
  });

  test('a run that is due during a failover happens late', async () => {
    const world = await World.of('a', 'b', 'c');
    await until(58);
    world.crash('a');
    await until(63.5);
    expect(world.runs).toEqual([]);
    world.listed.delete('a');

    await until(125);

    expect(world.summary).toEqual(['b for 60 at 64', 'b for 120 at 120']);
  });

  test('a run that a crash interrupts is repeated, however long it had been running', async () => {
    const world = new World();
    for (const member of ['a', 'b']) await world.start(member, { seconds: 3_600 });
    world.runSeconds = 1_000;
    await until(4_500);
    world.crash('a');
    world.listed.delete('a');

    await until(4_510);

    expect(world.summary).toEqual(['a for 3600 at 3600', expect.stringMatching('b for 3600 at')]);
  });

  test('a finished run is not repeated by a successor or by a returning owner', async () => {
    const world = await World.of('a', 'b');
    await until(63);
    world.crash('a');
    world.listed.delete('a');
    await until(125);
    await world.start('a');

    await until(185);

    expect(world.summary).toEqual(['a for 60 at 60', 'b for 120 at 120', 'a for 180 at 180']);
  });

  test('an owner that restarts unnoticed makes up for the run that it missed', async () => {
    const world = await World.of('a', 'b');
    await until(59);
    world.crash('a');
    await until(62);
    await world.start('a');

    await until(110);

    expect(world.summary).toEqual([expect.stringMatching(/^a for 60 at 6\d$/)]);
  });

  test('a new owner waits for the run that the previous one has not finished', async () => {
    const world = await World.of('b', 'c');
    world.runSeconds = 80;
    await until(70);
    world.runSeconds = 2;
    await world.start('a');

    await until(170);

    expect(world.summary).toEqual([
      'b for 60 at 60',
      expect.stringMatching(/^a for 120 at 14[01]$/),
    ]);
  });

  test('an owner without the handler is skipped, with a warning', async () => {
    const world = new World();
    for (const member of 'abc') await world.start(member, { hasHandler: member !== 'a' });

    await until(110);

    expect(world.summary).toEqual(['b for 60 at 65']);
    expect(world.log).toEqual([
      expect.stringContaining("its owner 'a' does not have this handler"),
    ]);
  });

  test('each side of a partition runs it, and only one member once it heals', async () => {
    const world = await World.of('a', 'b');
    world.sees = world.canReach = () => false;
    await until(70);
    world.sees = world.canReach = () => true;

    await until(170);

    expect(world.summary).toEqual(['a for 60 at 60', 'b for 60 at 60', 'a for 120 at 120']);
  });

  test('a member with a wrong clock or invalid data cannot suspend it', async () => {
    const world = await World.of('a');
    const key = JSON.stringify(['job', true, 60_000]);
    const progress = { sinceMs: startMs * 2, finishedMs: startMs * 2, isRunning: false };
    expect(world.tell('a', { key, progress })).toMatchObject({ finishedMs: 0 });
    expect(() => world.tell('a', { key, progress: { ...progress, sinceMs: null } })).toThrow();
    expect(world.tell('a', null)).toBeUndefined();

    await until(65);

    expect(world.summary).toEqual(['a for 60 at 60']);
  });

  test('no occurrence is lost or finished twice, whenever members crash and return', async () => {
    const outage = fc.record({
      member: fc.constantFrom('a', 'b'),
      after: fc.integer({ min: 20, max: 70 }),
      down: fc.integer({ min: 1, max: 30 }),
    });
    let lateRuns = 0;
    const property = fc.property(
      fc.array(outage, { minLength: 3, maxLength: 6 }),
      async (outages) => {
        vi.clearAllTimers();
        vi.setSystemTime(startMs);
        const world = await World.of('a', 'b', 'c');
        world.runSeconds = 7.5;
        for (const { member, after, down } of outages) {
          await until(second() + after);
          world.crash(member);
          // Failure detection takes ten seconds.
          await until(second() + Math.min(down, 10));
          if (down > 10) world.listed.delete(member);
          await until(second() + Math.max(0, down - 10));
          await world.start(member);
        }
        const last = Math.ceil(second() / 60) * 60 + 60;
        await until(last + 30);

        const finished = world.runs.filter((run) => run.finished !== undefined);
        const times = Array.from({ length: last / 60 }, (_, index) => (index + 1) * 60);
        expect(finished.map(({ scheduled }) => scheduled)).toEqual(times);
        lateRuns += finished.filter(({ started, scheduled }) => started > scheduled + 3).length;
      },
    );

    await fc.assert(property, { numRuns: 40, seed: 1 });

    expect(lateRuns).toBeGreaterThan(5);
  }, 60_000);
});
