// @module-tag ci
import { join } from 'node:path';
import { detailSchema, historySchema, type Resource, stateSchema } from '@tserf/dashboard/api';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { root } from '../harness/pages.ts';
import { Running } from '../harness/processes.ts';
import { generous } from '../harness/site.ts';

/* The test runs against the cluster from examples/dashboard. */

let example: Running;
let url: URL;

beforeAll(async () => {
  example = new Running(process.execPath, [
    join(root, 'examples/dashboard/run.mjs'),
    'dashboard',
    '5',
  ]);
  await example.printed(/Find all three/, 240_000);
  url = new URL(/http:\S+/.exec(example.stdout)?.[0] ?? '');
});

afterAll(async () => {
  example.signal('SIGINT');
  await example.exited;
});

/** Queries db-1, which neither coordinates nor takes part in the rollouts. */
const read = async (path: string) =>
  (await fetch(`${url.origin.replace('.1:', '.4:')}/api/${path}`)).json();

const shop = async () => stateSchema.parse(await read('state')).resources[0] as Resource;

const shopBecomes = (part: object) =>
  eventually(async () => expect(await shop()).toMatchObject(part), generous);

test('any agent shows the failed node, the failing check and the broken release', async () => {
  await eventually(async () => {
    const { headline, services, nodes } = stateSchema.parse(await read('state'));
    expect(headline).toEqual({ level: 'critical', text: 'db is down.' });
    expect(services.slice(0, 2)).toMatchObject([
      { name: 'db', state: 'outage', checks: { lastHour: expect.stringContaining('0') } },
      { name: 'lb', state: 'degraded', serving: 1, total: 2 },
    ]);
    const bad = nodes.filter(({ status, problems }) => status !== 'alive' || problems.length > 0);
    expect(bad.sort((a, b) => a.name.localeCompare(b.name))).toMatchObject([
      {
        name: 'db-1',
        cores: expect.any(Number),
        problems: [{ name: 'db', reason: 'connection refused' }],
      },
      { name: 'lb-2', status: 'failed', since: expect.any(Number) },
    ]);
    expect(detailSchema.parse(await read('nodes/db-1')).checks[0]?.lastHour).toContain('0');
    const { entries } = historySchema.parse(await read('history?kind=release'));
    expect(entries[0]).toMatchObject({ type: 'failed', version: '1.2', nodes: ['web-1'] });
  }, generous);
  await shopBecomes({
    spec: { version: '1.1', previous: '1.0' },
    rollout: { nodes: [{ state: 'failed', output: expect.stringContaining('is hidden') }, {}] },
  });
  const headers = { authorization: url.hash.replace('#token=', 'Bearer ') };
  await eventually(async () => {
    const answer = await fetch(`${url.origin}/api/state`, { headers });
    const [app] = stateSchema.parse(await answer.json()).resources;
    expect(app?.rollout?.nodes[0]?.output).toContain('discounts');
  }, generous);
  expect(stateSchema.parse(await read('state')).refusals.event).toContain('lacks the permission');
  expect(await (await fetch(url)).text()).toContain('page.js');
});
