// @module-tag ci
import { expect, onTestFinished, test, vi } from 'vitest';
import { InterruptedStepError } from '../../src/resource/resource.js';
import { ChangeJournal } from '../../src/switching/journal.js';
import { minute, second } from './world/clock.js';
import { runningCluster } from './world/cluster.js';

test.for([
  ['shutDown', 1, '1 2 2', undefined],
  ['crash', 1, '1 2 2', undefined],
  ['shutDown', 2, '1 2 2 1', /interrupted twice.*rolled back to 1/],
  ['crash', 2, '1 2 2 1', /interrupted twice.*rolled back to 1/],
  ['shutDown', 4, '1 2 2 1 1', /also failed: .*interrupted twice/],
] as const)('%s during %i commands in a row starts %s', async ([stop, times, starts, reason]) => {
  const { world, web, begin } = await runningCluster(2);
  const { started } = web[0].service();
  const rollout = begin('shop', '2');

  for (let count = 0; count < times; count += 1) {
    await world.until(() => started.length === count + 2);
    web[0][stop](100);
  }
  const { end } = await world.finish(rollout);

  expect(started.join(' ')).toBe(starts);
  expect(end?.reason).toEqual(reason && expect.stringMatching(reason));
});

test.for([
  ['2', ['1', '2'], { state: 'done' }],
  ['bad', ['1', 'bad', '1'], { state: 'failed', output: 'no such table' }],
] as const)(
  'a command that restarts the agent runs once (version %s)',
  async ([version, started, node]) => {
    const { clock, web, deploy } = await runningCluster(2);
    web[0].service().restartsAgent = true;

    const { nodes } = await deploy(version);
    await clock.run(minute);

    expect(web[0].service().started).toEqual(started);
    expect(nodes[0]).toMatchObject(node);
  },
);

test('a step outlasts a restart of the agent that is slow enough to be declared a failure', async () => {
  const { world, web, begin, versions } = await runningCluster(3);
  Object.assign(web[0].service(), { restartsAgent: true, abruptRestartMs: 20 * second });

  const rollout = begin('shop', '2');
  await world.until(() => web[1].missing.get(web[0]) === 'failed');

  expect((await world.finish(rollout)).end?.result).toBe('succeeded');
  expect(versions()).toEqual(['2', '2', '2']);
});

test('a rollout outlasts a slow restart of the agent on a node that is done', async () => {
  const { world, web, begin, versions } = await runningCluster(3);
  const rollout = begin('shop', '2');
  await world.until(() => web[1].service().started.at(-1) === '2');

  web[0].crash(20 * second);
  await world.until(() => web[1].missing.get(web[0]) === 'failed');

  expect((await world.finish(rollout)).end?.result).toBe('succeeded');
  expect(versions()).toEqual(['2', '2', '2']);
});

test.for(['prepare', 'activate', 'start'] as const)(
  'a command of %s that is killed just before the agent runs again',
  async (phase) => {
    const { clock, web, deploy } = await runningCluster(2);
    const resource = web[0].engine().parts.host.resource('shop') ?? expect.unreachable();
    vi.spyOn(resource, phase).mockImplementationOnce(async () => {
      clock.after(200, () => web[0].shutDown(second));
      throw new InterruptedStepError('signal: terminated');
    });

    expect((await deploy('2')).end?.result).toBe('succeeded');
    expect(web[0].service().started).toEqual(['1', '2']);
  },
);

test('a stop during the journal write does not use up an attempt', async () => {
  const { world, web, begin } = await runningCluster(2);
  const enter = vi.spyOn(ChangeJournal.prototype, 'enter');
  onTestFinished(() => enter.mockRestore());
  const rollout = begin('shop', '2');
  await world.until(() => enter.mock.lastCall?.[0].phase === 'start');
  web[0].shutDown(100);
  await world.until(() => web[0].service().started.length === 2);
  web[0].crash(100);

  expect((await world.finish(rollout)).end?.result).toBe('succeeded');
  expect(web[0].service().started).toEqual(['1', '2', '2']);
});

test('a build that keeps killing the agent fails', async () => {
  const { world, web, deploy } = await runningCluster(2);
  const service = web[0].service();
  const resourceOf = service.resource.bind(service);
  const build = vi.fn(
    () => new Promise<void>(() => world.clock.after(second, () => web[0].crash(100))),
  );
  vi.spyOn(service, 'resource').mockImplementation((...args) => ({
    ...resourceOf(...args),
    prepare: build,
  }));
  web[0].crash(100);
  await world.clock.run(10 * second);

  expect((await deploy('2')).end?.reason).toContain('interrupted twice');
  expect(build).toHaveBeenCalledTimes(2);
});
