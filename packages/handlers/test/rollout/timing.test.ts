import { expect, test, vi } from 'vitest';
import { lockLimitMs } from '../../src/rollout/lock.js';
import type { Wish } from '../../src/rollout/rollout.js';
import { Rollouts } from '../../src/rollout/rollouts.js';
import { item, minute, type SimulatedNode, second, World } from './world.js';

const about = { item, by: 'ada', plan: { canary: 1, batch: '1', maxFailures: 0 } };

function wish(version: string, to: Wish['to'] = { role: 'web' }): Wish {
  return { ...about, to, version, fetchContent: async () => ({}) };
}

/** Three web servers and two other nodes, which know each other. */
async function started() {
  const { clock, nodes } = new World(1, 3);
  for (const node of nodes) node.start();
  await clock.runUntil(minute);
  const pass = (ms: number) => clock.runUntil(clock.nowMs + ms);
  return { nodes: nodes as [SimulatedNode, ...SimulatedNode[]], pass };
}

test('a node that dies during its step has failed as soon as the cluster knows', async () => {
  const { nodes, pass } = await started();
  const [dying, , , ops] = nodes;
  const rollout = ops?.rollouts?.begin(wish('1'));
  const state = () => rollout?.progress.nodes[0]?.state;
  while (dying.isServing) await pass(100);

  dying.crash(60 * minute);
  await pass(2 * second);
  expect(state()).toBe('working');
  ops?.sees.delete(dying.name);
  await pass(lockLimitMs / 10);

  expect(state()).toBe('failed');
});

test('a rollback undoes the last order, also if an earlier one came from a clock that is an hour ahead', async () => {
  const open = Rollouts.open;
  const opening = vi.spyOn(Rollouts, 'open').mockImplementation((host) => {
    const errorMs = host.self.name === 'n3' ? 60 * minute : 0;
    return open(Object.assign(host, { clockMs: () => host.nowMs() + errorMs }));
  });
  const { nodes, pass } = await started().finally(() => opening.mockRestore());
  const [ahead, right] = nodes.slice(3).map(({ rollouts }) => rollouts as Rollouts) as [
    Rollouts,
    Rollouts,
  ];
  const versionsAfter = async (coordinator: Rollouts, given: Wish) => {
    coordinator.begin(given);
    await pass(3 * minute);
    return nodes.slice(0, 3).map(({ running }) => running?.version);
  };
  await versionsAfter(right, wish('1.0'));
  await versionsAfter(ahead, wish('1.1'));

  expect(await versionsAfter(right, wish('1.2', { zone: 'b' }))).toEqual(['1.1', '1.2', '1.2']);
  expect(await versionsAfter(right, right.intake.rollback(about))).toEqual(['1.1', '1.1', '1.1']);
});
