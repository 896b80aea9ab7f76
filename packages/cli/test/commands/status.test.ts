import { clusterStatus, type KnownNode, type StatusFacts } from '@tserf/agent/experimental';
import { fakeAgent, fakeMember, recordIo } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { main } from '../../src/main/main.js';
import { run } from '../support/terminal.js';

const minuteMs = 60_000;
const nowMs = 100 * minuteMs;

const web = (node: string, version = '1.7'): KnownNode => ({
  node,
  services: [{ name: 'notes', condition: 'ready', version }],
});
const db: KnownNode = { node: 'db-1', services: [{ name: 'postgres', condition: 'ready' }] };

function agentWith(facts: Partial<StatusFacts>, leases?: Record<string, object[]>) {
  const { inventory = [] } = facts;
  const members = inventory.map(({ node, absence }) =>
    fakeMember({ name: node, status: absence ? 'left' : 'alive' }),
  );
  const all = { nowMs, graceMs: 5 * minuteMs, members, inventory, records: [], ...facts };
  const idle = Object.fromEntries(members.map(({ name }) => [name, []]));
  return fakeAgent({ call: () => clusterStatus(all), ask: () => leases ?? idle });
}

const absence = { cause: 'stopped', sinceMs: nowMs - 6 * minuteMs } as const;
const holder = {
  id: 'one',
  coordinator: 'web-1',
  description: '"deploy notes 1.8" by ada',
  sinceMs: nowMs - 12_000,
  isPreemptible: false,
};

const troubled = () =>
  agentWith(
    {
      inventory: [web('web-1', '1.8'), web('web-2'), { ...web('web-3'), absence }, db],
      records: [
        {
          type: 'maintenance',
          node: 'web-2',
          by: 'ada',
          reason: 'kernel',
          atMs: 0,
          untilMs: nowMs + 30 * minuteMs,
        },
      ],
    },
    {
      'web-1': [{ holder, services: ['notes'] }],
      'web-2': [{ holder, services: ['notes'] }],
      'db-1': [{ holder: { ...holder, id: 'reconciliation', isPreemptible: true }, services: [] }],
    },
  );

test('a healthy cluster shows one line per service, and exits with 0', async () => {
  const agent = agentWith({ inventory: [web('web-1'), web('web-2'), db] });

  expect(await run(['status'], agent)).toMatchObject({
    code: 0,
    stdout: 'All 2 services are up.\n\nnotes     1.7  2/2 serving\npostgres  -    1/1 serving\n',
  });
});

test('different versions of tserf are listed, newest first, and are not a problem', async () => {
  const withTserf = (...versions: string[]) =>
    versions.map((tserfVersion, index) => ({ ...web(`web-${index + 1}`), tserfVersion }));
  const mixed = withTserf('0.9.1', '0.10.0', '0.9.1');
  const status = (inventory: KnownNode[], ...flags: string[]) =>
    run(['status', ...flags], agentWith({ inventory }));

  expect((await status([...withTserf('0.9.1', '0.9.1'), db])).stdout).not.toContain('tserf');
  expect(await status(mixed)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(
      'The nodes run different versions of tserf:\n0.10.0 on web-2\n0.9.1 on web-1, web-3\n',
    ),
  });
  expect((await status([...mixed, { ...db, tserfVersion: '0.8.0', absence }])).stdout).toContain(
    '0.8.0 on db-1 (offline)',
  );
  expect(JSON.parse((await status(mixed, '-format=json')).stdout).nodes[1]).toMatchObject({
    name: 'web-2',
    tserf_version: '0.10.0',
  });
});

test('services come first, then nodes with a suggested command, then rollouts', async () => {
  const { code, stdout } = await run(['status'], troubled());

  expect(code).toBe(1);
  expect(stdout.split('\n')).toEqual([
    'notes is degraded.',
    '',
    'notes     1.7, 1.8  1/3 serving  offline on web-3; maintenance on web-2',
    'postgres  -         1/1 serving',
    '',
    'web-3  shut down 6 min ago, overdue  start it, or: tserf retire web-3',
    'web-2  maintenance, 30 min left      kernel, by ada; when done: tserf maintenance end web-2',
    '',
    'Running: "deploy notes 1.8" by ada, for 12 s, from web-1',
    '',
  ]);
});

test('a paused rollout is shown with the commands that end the pause', async () => {
  const paused = { ...holder, isPaused: true, cancel: { command: 'deploy', resource: 'notes' } };
  const leases = { 'web-1': [{ holder: paused, services: ['notes'] }] };

  const { stdout } = await run(['status'], agentWith({ inventory: [web('web-1')] }, leases));

  expect(stdout).toMatch(/^Paused: .*tserf deploy promote notes.*tserf deploy cancel notes$/m);
});

test('an outage exits with 2, and says how to clear it if its nodes were ephemeral', async () => {
  const agent = agentWith({ inventory: [db, { ...web('a b'), isEphemeral: true, absence }] });

  const { code, stdout } = await run(['status'], agent);

  expect(code).toBe(2);
  expect(stdout).toContain("to remove its services: tserf retire 'a b'");
});

test('many missing nodes still fit on one screen', async () => {
  const inventory = Array.from({ length: 100 }, (_, at) => ({ ...web(`web-${at}`), absence }));

  const { stdout } = await run(['status'], agentWith({ inventory }));

  expect(stdout.split('\n').length).toBeLessThan(24);
  expect(stdout).toMatch(/offline on 100 nodes.*and 90 more/s);
});

test('-format=json has the services, the nodes and the rollouts', async () => {
  const { stdout } = await run(['status', '-format=json'], troubled());

  expect(JSON.parse(stdout)).toMatchObject({
    headline: { level: 'warning' },
    services: [{ name: 'notes', state: 'degraded', in_grace: false, serving: 1, total: 3 }, {}],
    nodes: [
      { name: 'web-3', state: 'stopped', overdue: true, since_ms: absence.sinceMs },
      {},
      {},
      {},
    ],
    rollouts: [{ coordinator: 'web-1', services: ['notes'] }],
  });
});

test('a Serf agent reports failed members, and is sent nothing that would close the connection', async () => {
  const agent = fakeAgent({
    members: [fakeMember({ name: 'a' }), fakeMember({ name: 'b', status: 'failed' })],
    stats: { runtime: { version: 'go1.22' } },
  });

  const { code, stdout } = await run(['status'], agent);

  expect(code).toBe(1);
  expect(stdout).toMatch(/^b has failed.*tserf force-leave b.*This agent runs Serf/s);
  expect(agent.calls.map(([request]) => request)).toEqual(['stats', 'members']);
});

test('-watch shows the status full-screen until q is pressed', async () => {
  const { io, press, stdout } = recordIo({ size: { columns: 60, rows: 20 } });

  const running = main(['status', '-watch'], io, troubled());
  await expect.poll(stdout).toContain('1/3 serving');
  press('q');

  expect(await running).toBe(1);
});

test('a silent node is not taken to have no rollout', async () => {
  const agent = agentWith({ inventory: [web('web-1'), db] }, { 'web-1': [] });
  expect((await run(['status'], agent)).stdout).toContain('No response from db-1, so a running');
});
