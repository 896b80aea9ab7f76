// @module-tag ci
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Owners } from '@tserf/core';
import { expect, test } from 'vitest';
import { parseSchedule } from '../../../src/handlers/schedule/schedule.js';
import { eventually } from '../../running.js';
import { HandlerCluster } from '../handler-cluster.js';

test('the next agent runs a script for the occurrence that its crashed owner missed', async () => {
  await using cluster = new HandlerCluster();
  const ranked = new Owners([{ name: 'a' }, { name: 'b' }, { name: 'c' }]).ownersOf('report');
  const [owner = '', successor = ''] = ranked.map(({ name }) => name);
  const agents = [];
  for (const { name } of ranked) agents.push(await cluster.start(name));
  await cluster.untilAllAgree();
  // Load the cron library now, so that the reloads below are quick.
  await parseSchedule({ type: 'cron', expression: '@daily', timezone: 'UTC' });
  // This expression matches only once during the test, so a line can come only from a late run.
  const at = new Date(Math.ceil(Date.now() / 1_000 + 4) * 1_000);
  const fields = [at.getUTCSeconds(), at.getUTCMinutes(), at.getUTCHours(), '* * *'];
  const script = `echo $SERF_SELF_NAME $SERF_EVENT $TSERF_SCHEDULED_AT >>${cluster.dir}/written`;
  // Make the owner's script hang, in case the machine is so slow that the run starts before the
  // owner crashes.
  const scriptOf = (node: string) => (node === owner ? 'sleep 600' : script);
  const entry = { name: 'report', cron: fields.join(' '), single: true };
  await Promise.all(
    ranked.map(({ name }) => cluster.reload(name, [{ ...entry, script: scriptOf(name) }])),
  );
  expect(agents[2]?.handlers()[0]?.nextRun?.member).toBe(owner);
  await eventually(() => Date.now() > at.getTime() - 300);

  await cluster.stop(owner);

  await cluster.untilLines(1);
  expect(cluster.lines()).toEqual([`${successor} schedule ${at.toISOString()}`]);
}, 120_000);

test('a run waits for the quorum, and the list of handlers says so', async () => {
  await using cluster = new HandlerCluster();
  await parseSchedule({ type: 'cron', expression: '@daily', timezone: 'UTC' });
  const first = await cluster.start('a');
  const at = new Date(Math.ceil(Date.now() / 1_000 + 2) * 1_000);
  const cron = [at.getUTCSeconds(), at.getUTCMinutes(), at.getUTCHours(), '* * *'].join(' ');
  const script = `echo $TSERF_SCHEDULED_AT >>${cluster.dir}/written`;
  const handlers = [{ name: 'report', script, cron, single: true, quorum: 2 }];
  await cluster.reload('a', handlers);
  await eventually(() => Date.now() > at.getTime() + 1_500);
  expect(cluster.lines()).toEqual([]);
  expect(first.handlers()).toMatchObject([
    { state: 'no quorum', problem: "it needs 2 live members that match 'where', and has 1" },
  ]);

  await cluster.start('b', handlers);

  await cluster.untilLines(1);
  expect(cluster.lines()).toEqual([at.toISOString()]);
  expect(first.handlers()[0]?.problem).toBeUndefined();
}, 120_000);

test('a run that a restart of the only agent has interrupted is made up for', async () => {
  await using cluster = new HandlerCluster();
  await parseSchedule({ type: 'cron', expression: '@daily', timezone: 'UTC' });
  await cluster.start('a');
  const at = new Date(Math.ceil(Date.now() / 1_000 + 2) * 1_000);
  const cron = [at.getUTCSeconds(), at.getUTCMinutes(), at.getUTCHours(), '* * *'].join(' ');
  const script = `echo $TSERF_SCHEDULED_AT >>${cluster.dir}/written; sleep 600`;
  const handlers = [{ name: 'backup', script, cron, single: true }];
  await cluster.reload('a', handlers);
  await cluster.untilLines(1);

  await cluster.stop('a');
  await cluster.start('a', handlers);

  await cluster.untilLines(2);
  expect(cluster.lines()).toEqual([at.toISOString(), at.toISOString()]);
}, 60_000);

test("a plugin's task makes up for a missed run, although its agent owns nothing at first", async () => {
  await using cluster = new HandlerCluster();
  const plugin = `
    import { ScheduledTasks } from '${new URL('../../../src/experimental.ts', import.meta.url)}';
    export default { name: 'tasks', async setup(context) {
      const tasks = await ScheduledTasks.open(context, 'tasks');
      const nodes = () => context.ownersOf('backup').map(({ name }) => name);
      const run = ({ scheduledAt }) => context.log.info('ran for ' + scheduledAt);
      tasks.set([{ name: 'backup', cron: '0 0 1 1 *', nodes, run }]);
      await new Promise((resolve) => setTimeout(resolve, 1_500));
    } };`;
  writeFileSync(join(cluster.dir, 'tasks.mjs'), plugin);
  const records = join(cluster.dir, 'data/a/tasks/tasks.schedule.json');
  await cluster.start('a', [{ use: './tasks.mjs' }]);
  await eventually(() => existsSync(records));
  await cluster.stop('a');
  writeFileSync(records, readFileSync(records, 'utf8').replace(/"sinceMs": ?\d+/, '"sinceMs":0'));

  await cluster.start('a', [{ use: './tasks.mjs' }]);

  await cluster.untilLogged(`ran for ${Date.UTC(new Date().getUTCFullYear())}`);
}, 60_000);

test.each([false, true])(
  'a plugin owns nothing until its agent is online, and is then told (thread: %s)',
  async (thread) => {
    await using cluster = new HandlerCluster();
    const plugin = `export default {
      name: 'watcher',
      async setup({ watchOwners, log }) {
        await new Promise((resolve) => watchOwners({}, (owners) => {
          log.info('owner: ' + owners.ownerOf('key')?.name);
          resolve();
        }));
      },
    };`;
    writeFileSync(join(cluster.dir, 'watcher.mjs'), plugin);

    await cluster.start('a', [{ use: './watcher.mjs', thread }]);

    await cluster.untilLogged('owner: a');
    expect(cluster.log.flatMap((line) => /owner: (.*)/.exec(line)?.[1] ?? [])).toEqual([
      'undefined',
      'a',
    ]);
  },
  60_000,
);

test.each([false, true])(
  'a scheduled plugin has the usual timeout, retries and counters (thread: %s)',
  async (thread) => {
    await using cluster = new HandlerCluster();
    const plugin = `
      import { once } from 'node:events';
      const attempts = [];
      export default {
        name: 'tick',
        async onSchedule({ scheduledAt }, { signal, eventId, log }) {
          attempts.push(eventId === 'schedule:' + scheduledAt && scheduledAt);
          if (attempts.length === 1) throw new Error('not yet');
          if (attempts.length === 2) await once(signal, 'abort');
          if (attempts.length === 3) log.info('different times: ' + new Set(attempts).size);
        },
      };`;
    writeFileSync(join(cluster.dir, 'tick.mjs'), plugin);
    const retry = { attempts: 2, delay: '1ms' };
    const entry = { use: './tick.mjs', every: '1s', timeout: '1s', retry, thread };

    const agent = await cluster.start('a', [entry]);

    await cluster.untilLogged('tick: different times: 1');
    await eventually(() => Boolean(agent.handlers()[0]?.succeeded));
    expect(agent.handlers()).toMatchObject([{ failed: 1, timedOut: 1, retried: 2 }]);
  },
  60_000,
);
