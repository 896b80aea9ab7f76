// @module-tag ci
// Jobs under systemd are tested in test/apps/systemd.

import { abortable, pause } from '@tserf/agent/experimental';
import {
  defineHandler,
  type HandlerContext,
  type StateFile,
  type StateFormat,
} from '@tserf/agent/plugin';
import { TestHandler, type TestInventoryNode, testMember } from '@tserf/agent/testing';
import type { Rollouts } from '@tserf/rollout';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { parseDefinition, writtenDefinitionSchema } from '../../src/deploy/app/definition.js';
import { type Job, optionsSchema } from '../../src/deploy/app/options.js';
import type { JobRun } from '../../src/deploy/app/runtime.js';
import { AppJobs } from '../../src/deploy/jobs/app-jobs.js';
import { jobsResult } from '../../src/deploy/jobs/command.js';
import { failoverOrder } from '../../src/deploy/jobs/placement.js';

const startMs = Date.UTC(2030, 0, 1);
const until = (second: number) =>
  vi.advanceTimersByTimeAsync(startMs + second * 1_000 - Date.now());
const job = (run: string, cron = '*/5 * * * *'): Job => ({
  cron,
  timezone: 'UTC',
  run,
  timeout: 1,
});

/** A node with the app `shop`. Its jobs take 20 seconds, and the command `false` fails. */
class Server {
  jobs: Record<string, Job> = { report: job('v1') };
  standing: ReturnType<Rollouts['standing']> = 'current';
  service: { name: string; owner?: string } = { name: 'shop' };
  condition: 'ready' | 'empty' = 'ready';
  isInMaintenance = false;
  handler: TestHandler | undefined;
  scheduled: AppJobs | undefined;
  isStopped = false;
  /** The command of each run, and the second at which it started. */
  readonly runs: [string, number][] = [];
  readonly name: string;
  readonly #all: readonly Server[];
  #saved: unknown;

  constructor(name: string, all: readonly Server[]) {
    this.name = name;
    this.#all = all;
  }

  async start(): Promise<void> {
    const setup = async (context: HandlerContext) => {
      const parts = { apps: () => new Map([['shop', this]]), standing: () => this.standing };
      this.scheduled = await AppJobs.open({ ...context, stateFile: this.#stateFile }, parts);
      this.scheduled.start();
    };
    this.isStopped = false;
    this.handler = await TestHandler.start(defineHandler({ name: 'deploy', setup }), {
      node: this.name,
      members: this.#all.flatMap(({ name }) => (name === this.name ? [] : testMember({ name }))),
      inventory: () => this.#all.map(inventoryOf),
      responders: {
        'deploy-jobs.schedule': async ({ name, payload }, member) => {
          const { handler, jobs = {} } = this.#all.find((each) => each.name === member) ?? {};
          if (handler === undefined) throw new Error('it is down');
          if (Object.keys(jobs).length === 0) return undefined;
          return (await handler.request(name, payload)).payload;
        },
      },
    });
  }

  async stop(): Promise<void> {
    await this.handler?.stop();
    this.handler = undefined;
    this.isStopped = true;
  }

  async runJob({ name, signal }: JobRun): Promise<void> {
    const { run = '' } = this.jobs[name] ?? {};
    this.runs.push([run, Math.floor((Date.now() - startMs) / 1_000)]);
    await abortable(signal, () => pause(20_000));
    if (run === 'false') throw new Error('exit status 1');
  }

  /** A real disk would not keep up with virtual time. */
  readonly #stateFile = async <Value>(_path: string, format: StateFormat<Value>) => {
    const file = {
      value: format.schema.parse(this.#saved ?? format.empty),
      save: async (value: Value) => {
        file.value = value;
        this.#saved = value;
      },
    };
    return file as unknown as StateFile<Value>;
  };
}

function inventoryOf(server: Server): TestInventoryNode {
  const { name, service, condition, standing, isStopped, isInMaintenance } = server;
  const services = [{ ...service, condition, isBehind: standing === 'behind' }];
  return { name, services, isAlive: !isStopped, hasShutDown: isStopped, isInMaintenance };
}

/** Starts servers, and returns them in the order in which they take the job `report`. */
async function start(count: number): Promise<[Server, Server, ...Server[]]> {
  const nodes = Array.from({ length: count }, (_, index) => ({
    name: `web-${index + 1}`,
    isInMaintenance: false,
    isBehind: false,
  }));
  const servers: Server[] = [];
  for (const name of failoverOrder('job.shop.report', nodes))
    servers.push(new Server(name, servers));
  for (const server of servers) {
    await server.start();
    onTestFinished(() => server.stop());
  }
  return servers as [Server, Server];
}

function listOn(...servers: Server[]) {
  const reports = servers.map(
    ({ name, scheduled }) => [name, scheduled?.reportsOf('shop') ?? []] as const,
  );
  return jobsResult('shop', new Map(reports), []);
}

/** Matches a time at or a few seconds after this one. */
const soonAfter = (second: number) => expect.toSatisfy((at) => at >= second && at < second + 10);

describe('a job', () => {
  // The first run is due at 300 seconds.
  beforeEach(() => void vi.useFakeTimers({ now: startMs + 280_000 }));
  afterEach(() => void vi.useRealTimers());

  test('runs on one node that has a release, even if that runs only a worker', async () => {
    const servers = await start(3);
    const [empty, worker] = servers;
    Object.assign(empty, { condition: 'empty', jobs: {} });
    worker.service = { name: 'shop.worker', owner: 'shop' };

    await until(400);

    expect(servers.map(({ runs }) => runs)).toEqual([[], [['v1', 300]], []]);
  });

  test('does not wait for a node of another app whose name begins alike', async () => {
    const [other, own] = await start(2);
    Object.assign(other, { service: { name: 'shop.example.com' }, jobs: {} });

    await until(400);

    expect(own.runs).toEqual([['v1', 300]]);
  });

  test('moves off a node in maintenance, without repeating the run in progress', async () => {
    const [first, second] = await start(5);
    await until(301);
    first.isInMaintenance = true;

    await until(650);

    expect([first.runs, second.runs]).toEqual([[['v1', 300]], [['v1', 600]]]);
  });

  test('runs on the only node, even if that is in maintenance and behind', async () => {
    const [only] = await start(1);
    Object.assign(only, { isInMaintenance: true, standing: 'behind' });

    await until(310);

    expect(only.runs).toEqual([['v1', 300]]);
  });

  test('that the new release has dropped does not run on a node that is behind', async () => {
    const [behind, current] = await start(2);
    behind.standing = 'behind';
    current.jobs = {};

    await until(400);

    expect(behind.runs).toEqual([]);
  });

  test('that falls due during a change waits, and runs with the release that remains', async () => {
    const [first, second] = await start(2);
    await until(290);
    Object.assign(first, { standing: 'unsettled', jobs: { other: job('broken') } });
    await until(340);
    Object.assign(first, { standing: 'current', jobs: { report: job('v2') } });

    await until(400);

    expect([first.runs, second.runs]).toEqual([[['v2', soonAfter(340)]], []]);
  });

  test.for([
    ['before', 290, [['v1', soonAfter(400)]]],
    [
      'during',
      310,
      [
        ['v1', 300],
        ['v1', soonAfter(400)],
      ],
    ],
    ['after', 330, [['v1', 300]]],
  ] as const)('finishes once if the only agent stops %s its run', async ([, stopsAt, runs]) => {
    const [only] = await start(1);
    await until(stopsAt);
    await only.stop();
    await until(400);

    await only.start();
    await until(500);

    expect(only.runs).toEqual(runs);
    expect(only.handler?.warnings).toEqual([]);
  });

  test('that a stop interrupts or misses is neither a warning nor made up', async () => {
    const [only] = await start(1);
    only.jobs = { report: job('false') };
    await until(305);
    only.standing = 'stopped';
    await until(310);
    expect(listOn(only).text).toContain('the app is stopped');
    only.standing = 'current';
    await until(400);
    expect(only.handler?.warnings).toEqual([]);

    only.standing = 'stopped';
    await until(700);
    only.standing = 'current';
    await until(910);

    expect(only.runs.map(([, second]) => second)).toEqual([300, 900]);
  });

  test('keeps its last run through a stop of the app and a restart of the agent', async () => {
    const [only] = await start(1);
    only.jobs = { report: job('false') };
    await until(330);
    only.standing = 'stopped';
    await until(340);
    expect(listOn(only).text).toMatch(/40 s ago +failed on web-1 +none: the app is stopped/);
    expect(only.handler?.warnings).toEqual([]);

    await only.stop();
    await until(700);
    await only.start();
    only.standing = 'current';
    await until(720);

    expect(listOn(only).text).toMatch(/7 min ago +failed on web-1/);
    expect(only.handler?.warnings).toHaveLength(1);
    expect(only.runs).toHaveLength(1);
  });

  test('is taken over only once its node has had time to restart its agent', async () => {
    const [first, second] = await start(2);
    await until(305);

    await first.stop();
    await until(400);

    expect(second.runs).toEqual([['v1', soonAfter(335)]]);
  });

  test.for<[string, Partial<Server>]>([
    ['succeeds', { jobs: { report: job('true') } }],
    ['succeeds on a new schedule', { jobs: { report: job('true', '* * * * *') } }],
    ['succeeds on another node', { isInMaintenance: true }],
    ['is removed', { jobs: {} }],
  ])('that fails is a warning, also after a restart, until it %s', async ([, change]) => {
    const [first, second] = await start(2);
    first.jobs = { report: job('false') };
    await until(330);
    await first.stop();
    await first.start();
    await until(500);
    const message = `exit status 1 (to see its output, run "tserf logs shop -process=report -to name=${first.name}")`;
    expect(first.handler?.warnings).toMatchObject([{ name: 'job.shop.report', message }]);
    expect(second.runs).toEqual([]);

    Object.assign(first, change);
    await until(650);

    expect(first.handler?.warnings).toEqual([]);
  });

  test('that has failed is listed, until it succeeds by hand on any node', async () => {
    const [first, second] = await start(2);
    first.jobs = { report: job('false') };
    await until(310);
    expect(listOn(first, second).text).toContain(`running on ${first.name}`);
    await until(330);
    expect(listOn(first, second)).toMatchObject({
      text: expect.stringMatching(`30 s ago +failed on ${first.name} +in 4.5 min`),
      exitCode: 1,
    });
    expect(listOn(second).text).toContain('unknown');

    const failing = () => Promise.reject(new Error('exit status 2'));
    await expect(second.scheduled?.runNow('shop', 'report', failing)).rejects.toThrow('status 2');
    expect(first.handler?.warnings).toHaveLength(1);
    await second.scheduled?.runNow('shop', 'report', async () => {});

    expect(first.handler?.warnings).toEqual([]);
    expect(listOn(first, second).text).toContain(`succeeded on ${second.name}`);
  });

  test.for([0, 1])(
    'never runs by hand and on schedule at once (by hand on node %i)',
    async (index) => {
      const servers = await start(2);
      const byHand = () => servers[index]?.scheduled?.runNow('shop', 'report', () => pause(60_000));
      await until(290);

      void byHand();
      await until(360);

      expect(servers[0].runs).toEqual([['v1', soonAfter(350)]]);
      await expect(byHand()).rejects.toThrow('already running');
    },
  );

  test("that doesn't exist cannot be run by hand", async () => {
    const [only] = await start(1);

    await expect(only.scheduled?.runNow('shop', 'constructor', vi.fn())).rejects.toThrow(
      "shop has no job 'constructor' (it has report)",
    );
  });

  test('waits while eight others of its app are running', async () => {
    const [only] = await start(1);
    only.jobs = Object.fromEntries([...'abcdefghi'].map((name) => [name, job(name)]));

    await until(400);

    expect(only.runs.map(([, at]) => at)).toEqual([...Array(8).fill(300), soonAfter(320)]);
  });
});

describe('a schedule', () => {
  test.for([
    ['61 * * * *', 'UTC', /4:5: 'jobs.a.cron'.* 61/],
    ['0 0 30 2 *', 'UTC', /4:5: 'jobs.a.cron'.* any future date/],
    ['* * * * * *', 'UTC', /4:5: 'jobs.a.cron' must have five fields/],
    ['@reboot', 'UTC', /4:5: 'jobs.a.cron'.* not supported/],
    ['@daily', 'Mars', /5:5: 'jobs.a.timezone'.* unknown time zone/],
  ] as const)(
    'of %s in %s is refused in a file and in an entry',
    async ([cron, timezone, problem]) => {
      const text = `jobs:\n  a:\n    run: x\n    cron: "${cron}"\n    timezone: ${timezone}`;
      const shop = { jobs: { a: { run: 'x', cron, timezone } } };

      await expect(parseDefinition(Buffer.from(text))).rejects.toThrow(problem);
      expect(optionsSchema.safeParse({ apps: { shop } }).error?.issues).toMatchObject([
        { path: ['apps', 'shop', 'jobs', 'a', expect.any(String)] },
      ]);
    },
  );

  test('on record stays readable if its time zone is no longer known', () => {
    const jobs = { a: { run: 'x', cron: '@daily', timezone: 'Mars' } };

    expect(writtenDefinitionSchema.safeParse({ jobs }).success).toBe(true);
  });
});
