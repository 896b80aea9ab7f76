import { clusterStatus, type StatusFacts } from '@tserf/agent/experimental';
import { fakeAgent, fakeMember, recordIo } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { main } from '../../src/main/main.js';
import { run } from '../support/terminal.js';

const answer = (from: string, ...services: object[]) =>
  [
    from,
    services.map((service) => ({ isFlapping: false, lastHour: '-'.repeat(60), ...service })),
  ] as const;

const web = {
  name: 'web',
  state: 'up',
  isFlapping: false,
  forMs: 200_000_000,
  day: 1,
  week: 0.99999,
};
const redis = {
  name: 'redis',
  state: 'down',
  forMs: 40_000,
  reason: 'status 503\u001b[2J',
  day: 0.5,
};

function agentWith(
  members: Parameters<typeof fakeMember>[0][],
  ...answers: ReturnType<typeof answer>[]
) {
  return agentKnowing({ members: members.map(fakeMember) }, ...answers);
}

function agentKnowing(facts: Partial<StatusFacts>, ...answers: ReturnType<typeof answer>[]) {
  const none = { nowMs: 100_000, graceMs: 300_000, members: [], inventory: [], records: [] };
  return fakeAgent({
    call: () => clusterStatus({ ...none, ...facts }),
    ask: () => Object.fromEntries(answers),
  });
}

test('a node that says that a service is down is believed before its tag arrives', async () => {
  const facts = {
    members: [fakeMember({ name: 'a' })],
    inventory: [{ node: 'a', services: [{ name: 'redis', condition: 'ready' } as const] }],
  };

  const { code, stdout } = await run(['uptime'], agentKnowing(facts, answer('a', redis)));

  expect([code, stdout]).toEqual([1, expect.stringMatching(/^a +redis +down /m)]);
});

test('services that are down come first, and set the exit code to 1', async () => {
  const nodes = [{ name: 'a' }, { name: 'b', tags: { down: 'shop,redis' } }];
  const agent = agentWith(nodes, answer('a', web), answer('b', web, redis));

  const { code, stdout } = await run(['uptime'], agent);

  expect(code).toBe(1);
  expect(stdout.split('\n').map((line) => line.split(/ {2,}/))).toEqual([
    ['NODE', 'SERVICE', 'STATE', 'FOR', 'DAY', 'WEEK', 'MONTH', 'LAST FAILURE'],
    ['b', 'redis', 'down', '40 s', '50 %', '-', '-', 'status 503\\x1b[2J'],
    ['b', 'shop', 'down', '-', '-', '-', '-', 'the node lists it in its "down" tag'],
    ['a', 'web', 'up', '2.3 d', '100 %', '99.99 %', '-', '-'],
    ['b', 'web', 'up', '2.3 d', '100 %', '99.99 %', '-', '-'],
    [''],
  ]);
});

test('a service whose load balancer is not running is rejected, not down', async () => {
  const members = [fakeMember({ name: 'a' }), fakeMember({ name: 'lb' })];
  const pool = { name: 'proxy', service: 'web', unused: [], isTruncated: false };
  const inventory: StatusFacts['inventory'] = [
    { node: 'a', services: [{ name: 'web', condition: 'ready' }] },
    { node: 'lb', services: [], pools: [{ ...pool, state: 'down' }] },
  ];
  const agent = agentKnowing({ members, inventory }, answer('a', web));

  const { code, stdout } = await run(['uptime', 'a'], agent);

  expect(stdout).toMatch(/^a +web +rejected .* proxy on lb is not running$/m);
  expect(code).toBe(1);
});

test('warnings follow the services, and set the exit code to 1', async () => {
  const members = [fakeMember({ name: 'a' }), fakeMember({ name: 'b' })];
  const inventory = [
    { node: 'a', services: [], warnings: [{ name: 'disk', message: '92 % full' }] },
    { node: 'b', services: [], warnings: [{ name: 'shop', message: 'expires' }] },
  ];
  const agent = agentKnowing(
    { members, inventory },
    answer('a', { ...web, name: 'disk', message: '93 % full' }),
  );

  const { code, stdout } = await run(['uptime'], agent);

  expect(code).toBe(1);
  expect(
    stdout
      .split('\n')
      .slice(2)
      .map((line) => line.split(/ {2,}/)),
  ).toEqual([
    [''],
    ['NODE', 'WARNING', 'FOR', 'DETAILS'],
    ['a', 'disk', '2.3 d', '93 % full'],
    ['b', 'shop', '-', 'expires'],
    [''],
  ]);
});

test('a node that has failed is down', async () => {
  const agent = agentWith([{ name: 'a' }, { name: 'b', status: 'failed' }], answer('a', web));

  const { code, stdout } = await run(['uptime', '-format=json'], agent);

  expect(code).toBe(1);
  expect(JSON.parse(stdout)).toMatchObject([
    { node: 'b', state: 'down', reason: 'the node has failed' },
    { node: 'a', service: 'web', state: 'up', flapping: false, for_ms: 200_000_000 },
  ]);
});

const services = [{ name: 'web', condition: 'ready' }] as const;

test('the services of a node that has shut down are down', async () => {
  const absence = { cause: 'stopped', sinceMs: 40_000 } as const;
  const agent = agentKnowing({ inventory: [{ node: 'b', services, absence }] });

  const { code, stdout } = await run(['uptime', 'b'], agent);

  expect(code).toBe(1);
  expect(stdout).toMatch(/\nb +web +down +60 s .* the node has shut down\n$/);
});

test('nodes in maintenance are shown as such, and do not affect the exit code', async () => {
  const inMaintenance = { type: 'maintenance', by: 'ada', atMs: 0, untilMs: 200_000 } as const;
  const facts = {
    members: [
      fakeMember({ name: 'a', tags: { down: 'redis' } }),
      fakeMember({ name: 'b', status: 'failed' }),
    ],
    records: ['a', 'b'].map((node) => ({ ...inMaintenance, node })),
  };

  const { code, stdout } = await run(['uptime'], agentKnowing(facts, answer('a', redis)));

  expect(code).toBe(0);
  expect(stdout).toMatch(/^a +redis +maintenance .*\nb +- +maintenance .* the node is offline$/m);
});

test.each([100, 60, 30])('the table fits in %i columns without breaking words', async (columns) => {
  const reason = 'http://127.0.0.1:80/up: the response has status 503, but 2xx was expected';
  const agent = agentWith(
    [{ name: 'frankfurt-web-1' }],
    answer('frankfurt-web-1', { ...redis, reason }),
  );

  const { stdout } = await run(['uptime'], {
    ...agent,
    size: { columns, rows: 24 },
    env: { NO_COLOR: '1' },
  });

  expect(stdout.split('\n').filter(({ length }) => length > columns)).toEqual([]);
  expect(stdout.replace(/\s+/g, ' ')).toContain(reason);
});

test('a service that several plugins check has one row', async () => {
  const agent = agentWith([{ name: 'a' }], answer('a', redis, { ...web, name: 'redis' }));

  const { stdout } = await run(['uptime', '-format=json'], agent);

  expect(JSON.parse(stdout)).toMatchObject([{ service: 'redis', state: 'down' }]);
});

test('a malformed response does not hide the others', async () => {
  const agent = agentWith(
    [{ name: 'a' }, { name: 'b' }],
    answer('b', { name: 7 }),
    answer('a', web),
  );

  expect(await run(['uptime'], agent)).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/\na +web +up .*\n$/),
  });
});

test('queries only the named nodes, which must exist', async () => {
  const agent = agentWith([{ name: 'a' }, { name: 'b', tags: { down: 'x' } }], answer('a', web));

  expect(await run(['uptime', 'a'], agent)).toMatchObject({ code: 0 });
  expect(agent.calls).toContainEqual(['ask', 'tserf', 'services', {}, ['a']]);
  expect(await run(['uptime', 'c'], agent)).toMatchObject({
    code: 1,
    stdout: 'Error retrieving services: there is no member "c"\n',
  });
});

test('a Serf agent reports what the tags say', async () => {
  const { connect } = fakeAgent({
    members: [fakeMember({ name: 'a', tags: { down: 'web' } })],
    isSerf: true,
    stats: { runtime: { version: 'go1.22' } },
  });

  expect((await run(['uptime'], { connect })).stdout).toMatch(/\na +web +down/);
});

test('-watch shows the table full-screen until q is pressed', async () => {
  const agent = agentWith([{ name: 'a' }], answer('a', web));
  const { io, press, stdout } = recordIo({ size: { columns: 30, rows: 10 } });

  const running = main(['uptime', '-watch'], io, agent);
  await expect.poll(stdout).toContain('web');
  press('q');

  expect(await running).toBe(0);
});
