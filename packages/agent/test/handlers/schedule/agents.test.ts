// @module-tag ci
import { writeFileSync } from 'node:fs';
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
