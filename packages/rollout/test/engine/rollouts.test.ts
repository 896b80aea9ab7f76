import { expect, test, vi } from 'vitest';
import type { Rollout } from '../../src/coordinator/rollout.js';
import type { Engine } from '../../src/engine/engine.js';
import { type Spec, writeSpec } from '../../src/protocol/spec.js';
import { simulate } from './simulate.js';
import { minute, resource, type SimulatedNode, second, World } from './world.js';

const seeds = Array.from({ length: 30 }, (_, index) => index + 1);

const title = 'rollouts keep their promises, whatever goes wrong (seed %i)';

test.each(seeds.slice(0, 9))(title, { timeout: 120_000 }, checkSeed);
test.each(seeds.slice(9))(title, { timeout: 120_000, tags: ['nightly'] }, checkSeed);

async function checkSeed(seed: number): Promise<void> {
  const counts = await simulate(seed, { minutes: 30 });
  expect([...counts].filter(([what]) => what.startsWith('BROKEN'))).toEqual([]);
}

const plan = { canary: 1, batch: '1', maxFailures: 0 };

/** Begins a rollout that changes one node after another. */
function spec(
  coordinator: SimulatedNode | undefined,
  version: string,
  to: Spec['to'] = { role: 'web' },
) {
  const about = { resource, to, by: 'ada', plan, version };
  return coordinator?.engine?.begin({ ...about, fetchContent: async () => ({}) });
}

/** Web servers that run version 1, and a coordinator. Nothing goes wrong by chance. */
async function runningCluster(size: number) {
  const { clock, nodes } = new World(1, size);
  const ops = nodes.at(-1);
  clock.chance = () => false;
  for (const node of nodes) node.start();
  await clock.runUntil(minute);
  spec(ops, '1');
  await clock.runUntil(5 * minute);
  const until = async (holds: () => unknown) => {
    const endMs = clock.nowMs + 10 * minute;
    while (!holds() && clock.nowMs < endMs) await clock.runUntil(clock.nowMs + 2);
    expect(holds()).toBeTruthy();
  };
  return { clock, nodes, ops, until };
}

test('a rollout begins without a node that has just died', async () => {
  const { clock, nodes } = new World(1, 2);
  const [first, dying, ops] = nodes;
  for (const node of nodes) node.start();
  await clock.runUntil(minute);
  dying?.crash(60 * minute);
  clock.after(5 * second, () => ops?.sees.delete(dying?.name ?? ''));

  spec(ops, '1');
  await clock.runUntil(5 * minute);

  expect(first?.running?.version).toBe('1');
});

test('a live node that misses one message at the start still gets the version', async () => {
  const { nodes, ops, until } = await runningCluster(2);
  const slow = nodes[1] as SimulatedNode;

  const rollout = spec(ops, '2');
  // The spec is sent when all leases are held.
  const engine = slow.engine as Engine;
  const answer = engine.answer.bind(engine);
  const answers = vi.spyOn(engine, 'answer').mockImplementation((message) => {
    if (message.type !== 'work' || message.spec === undefined) return answer(message);
    answers.mockRestore();
    return new Promise(() => {});
  });
  await until(() => rollout?.progress.end);

  expect(rollout?.progress.nodes.map(({ state }) => state)).toEqual(['done', 'done']);
  expect(slow.running?.version).toBe('2');
});

test('a coordinator that restarts every ten seconds keeps its leases', async () => {
  const { clock, nodes, ops, until } = await runningCluster(3);
  spec(ops, '2');
  await until(() => nodes[1]?.running?.version === '2');

  for (let restarts = 0; restarts < 6; restarts += 1) {
    ops?.crash(second);
    await clock.runUntil(clock.nowMs + 10 * second);
  }
  await clock.runUntil(clock.nowMs + 5 * minute);

  expect(nodes.slice(0, 3).map(({ running }) => running?.version)).toEqual(['2', '2', '2']);
});

test('when half of the nodes die before their turn, the others return to the desired state', async () => {
  const { clock, nodes, ops } = await runningCluster(2);
  const [first, dying] = nodes;

  const rollout = spec(ops, '2');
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
  const { clock, nodes, ops } = await runningCluster(3);

  spec(ops, '2');
  while (!ops?.disk.has(`rollout ${resource}`)) await clock.runUntil(clock.nowMs + 100);
  ops?.crash(seconds * second);
  await clock.runUntil(clock.nowMs + 10 * minute);

  expect(nodes.slice(0, 3).map(({ running }) => running?.version)).toEqual([
    version,
    version,
    version,
  ]);
});

test('a node that is on the way to another version gets the ordered one, and is no canary', async () => {
  const { nodes, ops, until } = await runningCluster(2);
  const stopped = spec(ops, '2');
  await until(() => !nodes[0]?.isServing);
  stopped?.stop();
  await until(() => stopped?.progress.end);

  const rollout = spec(ops, '1');
  await until(() => rollout?.progress.end);

  expect(rollout?.progress.nodes).toMatchObject([
    { name: 'n1', state: 'unchanged' },
    { name: 'n0', state: 'done' },
  ]);
  expect(nodes[0]?.running?.version).toBe('1');
});

test('agents that restart just before the end store the spec all the same', async () => {
  const { nodes, ops, until } = await runningCluster(3);
  const restarted = nodes.slice(0, 2);
  const rollout = spec(ops, '2');
  await until(() => rollout?.progress.nodes[2]?.phase === 'healthy for 9 of 10 s');

  for (const node of restarted) node.crash(50);
  await until(() => restarted.every(({ engine }) => engine));
  // Only the coordinator's last message may tell them.
  for (const { engine } of nodes) if (engine) dropNews(engine);
  await until(() => rollout?.progress.end);

  const desired = restarted.map(({ name, tags, engine }) =>
    engine?.desiredFor({ name, tags, status: 'alive' }, resource),
  );
  expect(desired).toMatchObject([{ version: '2' }, { version: '2' }]);
});

function dropNews(engine: Engine): void {
  const answer = engine.answer.bind(engine);
  engine.answer = async (message) => (message.type === 'digest' ? {} : answer(message));
}

test('a spec repairs a node whose agent restarts just before its turn', async () => {
  const { nodes, ops, until } = await runningCluster(3);
  for (const node of nodes.slice(0, 2)) node.isChangedByHand = true;
  const rollout = spec(ops, '1');
  await until(() => rollout?.progress.nodes[0]?.state === 'checking');

  nodes[1]?.crash(50);
  await until(() => rollout?.progress.end);

  expect(nodes[1]?.isChangedByHand).toBe(false);
});

test('a version that fills the disk is taken back', async () => {
  const { nodes, ops, until } = await runningCluster(2);
  const [canary] = nodes as [SimulatedNode];
  const rollout = spec(ops, '2');
  await until(() => canary.running?.version === '2');

  canary.isDiskFull = true;
  await until(() => rollout?.progress.end);

  expect(rollout?.progress.end?.reason).toBe('no space left (1 runs again)');
  expect(canary).toMatchObject({ running: { version: '1' }, isServing: true });
});

test('a node with a full disk can coordinate, and fails without a change as a target', async () => {
  const { nodes, ops, until } = await runningCluster(2);
  const [canary] = nodes as [SimulatedNode];
  Object.assign(ops ?? {}, { isDiskFull: true });
  const second = spec(ops, '2');
  await until(() => second?.progress.end);
  expect(second?.progress.end?.result).toBe('succeeded');

  canary.isDiskFull = true;
  const third = spec(ops, '3');
  await until(() => third?.progress.end || !canary.isServing);

  expect(third?.progress.end?.reason).toBe('no space left');
});

test.each([
  [1, 'succeeded', '2'],
  [2, 'failed', '1'],
])('a spec that is in the future for %i of 3 nodes has %s', async (count, result, version) => {
  const { nodes, ops, until } = await runningCluster(3);
  for (const node of nodes.slice(0, count))
    node.refusal =
      'the command is 1h0m0s in the future (is the clock of this node or of the signer wrong?)';

  const rollout = spec(ops, '2');
  await until(() => rollout?.progress.end);

  expect([rollout?.progress.end?.result, nodes[2]?.running?.version]).toEqual([result, version]);
});

test('a restarted coordinator still names the signer, not the user that the spec claims', async () => {
  const { ops, until } = await runningCluster(2);
  const about = { resource, to: { role: 'web' }, plan, version: '2' };
  const signed = writeSpec({ ...about, id: 'id', number: 2, atMs: 0, content: {}, by: 'root' });
  ops?.engine?.begin({ ...about, by: 'ada', signed });
  await until(() => ops?.disk.has(`rollout ${resource}`));

  ops?.crash(second);
  await until(() => ops?.engine?.last(resource));

  expect(ops?.engine?.last(resource)?.progress.by).toBe('ada');
});

test('a node that dies during its step has failed as soon as the cluster knows', async () => {
  const { clock, nodes, ops, until } = await runningCluster(3);
  const [dying] = nodes as [SimulatedNode];
  const rollout = spec(ops, '2');
  await until(() => !dying.isServing);

  dying.crash(60 * minute);
  await clock.runUntil(clock.nowMs + 2 * second);
  expect(rollout?.progress.nodes[0]?.state).toBe('working');
  ops?.sees.delete(dying.name);
  await clock.runUntil(clock.nowMs + 3 * second);

  expect(rollout?.progress.nodes[0]?.state).toBe('failed');
});

test('a rollback undoes the last spec, also if an earlier one came from a clock that is an hour ahead', async () => {
  const { nodes, ops, until } = await runningCluster(3);
  const ahead = nodes[3] as SimulatedNode;
  const versionsAfter = async (rollout: Rollout | undefined) => {
    await until(() => rollout?.progress.end);
    return nodes.slice(0, 3).map(({ running }) => running?.version);
  };
  ahead.clockErrorMs = 60 * minute;
  await versionsAfter(spec(ahead, '2'));
  expect(await versionsAfter(spec(ops, '3', { zone: 'b' }))).toEqual(['2', '3', '3']);

  const rollback = ops?.engine?.begin(ops.engine.admission.rollback({ resource, by: 'ada', plan }));

  expect(await versionsAfter(rollback)).toEqual(['2', '2', '2']);
});
