import { expect, test } from 'vitest';
import { simulate } from './simulate.js';
import { item, minute, type SimulatedNode, second, World } from './world.js';

const seeds = Array.from({ length: 30 }, (_, index) => index + 1);

test.each(seeds)(
  'rollouts keep their promises, whatever goes wrong (seed %i)',
  async (seed) => {
    const counts = await simulate(seed, { minutes: 30 });
    expect([...counts].filter(([what]) => what.startsWith('BROKEN'))).toEqual([]);
  },
  120_000,
);

/** Begins a rollout that changes one node after another. */
function order(coordinator: SimulatedNode | undefined, version: string) {
  const plan = { canary: 1, batch: '1', maxFailures: 0 };
  const about = { item, to: { role: 'web' }, by: 'ada', plan, version };
  return coordinator?.rollouts?.begin({ ...about, fetchContent: async () => ({}) });
}

test('a rollout begins without a node that has just died', async () => {
  const { clock, nodes } = new World(1, 2);
  const [first, dying, ops] = nodes;
  for (const node of nodes) node.start();
  await clock.runUntil(minute);
  dying?.crash(60 * minute);
  clock.after(5 * second, () => ops?.sees.delete(dying?.name ?? ''));

  order(ops, '1');
  await clock.runUntil(5 * minute);

  expect(first?.running?.version).toBe('1');
});

test('when half of the nodes die before their turn, the others return to what is wanted', async () => {
  const { clock, nodes } = new World(1, 2);
  const [first, dying, ops] = nodes;
  for (const node of nodes) node.start();
  await clock.runUntil(minute);
  order(ops, '1');
  await clock.runUntil(5 * minute);

  const rollout = order(ops, '2');
  while (first?.running?.version !== '2') await clock.runUntil(clock.nowMs + second);
  dying?.crash(60 * minute);
  await clock.runUntil(clock.nowMs + 5 * minute);

  expect(rollout?.progress.end).toMatchObject({ result: 'interrupted' });
  expect(first?.running?.version).toBe('1');
});

test.each([
  [20, '2'],
  [120, '1'],
])('after %i s without its coordinator, a rollout ends at version %s', async (seconds, version) => {
  const { clock, nodes } = new World(1, 3);
  const ops = nodes.at(-1);
  for (const node of nodes) node.start();
  await clock.runUntil(minute);
  order(ops, '1');
  await clock.runUntil(5 * minute);

  order(ops, '2');
  while (!ops?.disk.has(`rollout ${item}`)) await clock.runUntil(clock.nowMs + 100);
  ops?.crash(seconds * second);
  await clock.runUntil(clock.nowMs + 10 * minute);

  expect(nodes.slice(0, 3).map(({ running }) => running?.version)).toEqual([
    version,
    version,
    version,
  ]);
});

test('an order changes a node that still has its version, but is on the way to another', async () => {
  const { clock, nodes } = new World(1, 2);
  const [, late, ops] = nodes;
  for (const node of nodes) node.start();
  await clock.runUntil(minute);
  order(ops, '1');
  await clock.runUntil(5 * minute);
  const stopped = order(ops, '2');
  while (late?.isServing) await clock.runUntil(clock.nowMs + 100);
  stopped?.stop();
  while (stopped?.progress.end === undefined) await clock.runUntil(clock.nowMs + 100);

  const rollout = order(ops, '1');
  while (rollout?.progress.end === undefined) await clock.runUntil(clock.nowMs + 100);

  expect(rollout.progress.end.result).toBe('succeeded');
  expect(rollout.progress.nodes.map(({ state }) => state)).toEqual(['done', 'done']);
  expect(late?.running?.version).toBe('1');
});
