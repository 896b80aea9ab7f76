import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readStatus, ScheduledTasks } from '../../../src/experimental.js';
import { defineHandler } from '../../../src/plugin.js';
import { TestCluster, TestHandler, waitFor } from '../../../src/testing/index.js';

test('a task with an invalid schedule is a warning, and does not hold up the others', async () => {
  let runs = 0;
  const plugin = defineHandler({
    name: 'tasks',
    async setup(context) {
      const task = { cron: '* * * * * *', nodes: () => ['self'], run: () => runs++ };
      const tasks = await ScheduledTasks.open(context, 'tasks');
      tasks.set([
        { ...task, name: 'bad', timezone: 'Mars' },
        { ...task, name: 'good' },
      ]);
    },
  });

  await using handler = await TestHandler.start(plugin);

  await waitFor(() => runs > 0);
  expect(handler.warnings).toMatchObject([{ name: 'bad', message: expect.stringMatching(/Mars/) }]);
});

test('a run waits while no node may do it, as without a quorum', async () => {
  const second = (new Date().getUTCSeconds() + 2) % 60;
  let nodes: string[] = [];
  let askedWhileDue = 0;
  let runs = 0;
  const plugin = defineHandler({
    name: 'tasks',
    async setup(context) {
      const tasks = await ScheduledTasks.open(context, 'tasks');
      const ask = () => {
        askedWhileDue++;
        return nodes;
      };
      tasks.set([{ name: 'report', cron: `${second} * * * * *`, nodes: ask, run: () => runs++ }]);
    },
  });
  await using _ = await TestHandler.start(plugin);
  await waitFor(() => askedWhileDue > 0);

  nodes = ['self'];

  await waitFor(() => runs > 0);
});

test('in threads, a failure is a warning until another node has run the task', {
  tags: ['ci'],
  timeout: 180_000,
}, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-tasks-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'tasks.mjs');
  writeFileSync(
    file,
    `import { ScheduledTasks } from '${new URL('../../../src/experimental.ts', import.meta.url)}';
    export default { name: 'tasks', async setup(context) {
      const order = ['a', 'b'];
      function run() {
        if (context.self.name === 'a') throw new Error('no tape');
      }
      const tasks = await ScheduledTasks.open(context, 'tasks');
      tasks.set([{ name: 'backup', cron: '* * * * * *', nodes: () => order, run }]);
      context.onRequest('swap', () => order.reverse());
    } };`,
  );
  await using cluster = await TestCluster.start(file, {
    nodes: ['a', 'b'],
    entry: { thread: true },
  });
  const node = cluster.node('b');
  const warnings = async () =>
    (await readStatus(node.client)).status.nodes.flatMap((each) => each.warnings);
  const patience = { timeout: 60_000 };
  await expect.poll(warnings, patience).toMatchObject([{ name: 'backup', message: 'no tape' }]);

  for (const name of ['a', 'b']) await node.request(name, 'swap');

  await expect.poll(warnings, patience).toEqual([]);
});
