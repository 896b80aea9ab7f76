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
  return fakeAgent({
    members: members.map(fakeMember),
    ask: () => Object.fromEntries(answers),
    call: () => [],
  });
}

test('services that are down come first, and make the exit code 1', async () => {
  const nodes = [{ name: 'a' }, { name: 'b', tags: { down: 'shop,redis' } }];
  const agent = agentWith(nodes, answer('a', web), answer('b', web, redis));

  const { code, stdout } = await run(['uptime'], agent);

  expect(code).toBe(1);
  expect(stdout.split('\n').map((line) => line.split(/ {2,}/))).toEqual([
    ['NODE', 'SERVICE', 'STATE', 'FOR', 'DAY', 'WEEK', 'MONTH', 'LAST FAILURE'],
    ['b', 'redis', 'down', '40 s', '50 %', '-', '-', 'status 503\\x1b[2J'],
    ['b', 'shop', 'down', '-', '-', '-', '-', 'the node names it in its tag "down"'],
    ['a', 'web', 'up', '2.3 d', '100 %', '99.99 %', '-', '-'],
    ['b', 'web', 'up', '2.3 d', '100 %', '99.99 %', '-', '-'],
    [''],
  ]);
});

test('nodes in maintenance are shown as such, and leave the exit code 0', async () => {
  const inMaintenance = { type: 'maintenance', by: 'ada', atMs: Date.now(), untilMs: Date.now() };
  const agent = fakeAgent({
    members: [fakeMember({ name: 'a' }), fakeMember({ name: 'b', status: 'failed' })],
    ask: () => Object.fromEntries([answer('a', redis)]),
    call: () => ['a', 'b'].map((node) => ({ ...inMaintenance, node })),
  });

  const { code, stdout } = await run(['uptime'], agent);

  expect(code).toBe(0);
  expect(stdout).toMatch(/^a +redis +maintenance .*\nb +- +maintenance .* the node is off$/m);
});

test('warnings follow the services, and leave the exit code 0', async () => {
  const nodes = [
    { name: 'a', tags: { warn: 'disk' } },
    { name: 'b', tags: { warn: 'shop' } },
  ];
  const agent = agentWith(nodes, answer('a', { ...web, name: 'disk', message: '93 % full' }));

  const { code, stdout } = await run(['uptime'], agent);

  expect(code).toBe(0);
  expect(
    stdout
      .split('\n')
      .slice(2)
      .map((line) => line.split(/ {2,}/)),
  ).toEqual([
    [''],
    ['NODE', 'WARNING', 'FOR', 'DETAILS'],
    ['a', 'disk', '2.3 d', '93 % full'],
    ['b', 'shop', '-', 'the node names it in its tag "warn"'],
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

test('an answer that cannot be read does not hide others', async () => {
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

test('asks only the nodes that are named, which must exist', async () => {
  const agent = agentWith([{ name: 'a' }, { name: 'b', tags: { down: 'x' } }], answer('a', web));

  expect(await run(['uptime', 'a'], agent)).toMatchObject({ code: 0 });
  expect(agent.calls).toContainEqual(['ask', 'tserf', 'services', {}, ['a']]);
  expect(await run(['uptime', 'c'], agent)).toMatchObject({
    code: 1,
    stdout: 'Error asking for services: there is no member "c"\n',
  });
});

test('an agent of Serf knows what the tags say', async () => {
  const { connect } = fakeAgent({
    members: [fakeMember({ name: 'a', tags: { down: 'web' } })],
    isSerf: true,
  });

  expect((await run(['uptime'], { connect })).stdout).toMatch(/\na +web +down/);
});

test('-watch shows the table on the whole terminal until q', async () => {
  const agent = agentWith([{ name: 'a' }], answer('a', web));
  const { io, press, stdout } = recordIo({ size: { columns: 30, rows: 10 } });

  const running = main(['uptime', '-watch'], io, agent);
  await expect.poll(stdout).toContain('web');
  press('q');

  expect(await running).toBe(0);
});
