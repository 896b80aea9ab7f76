// @module-tag ci
// @module-tag needs/haproxy
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../../harness/eventually.ts';
import { freePort } from '../../harness/ports.ts';
import { generous, Site } from '../../harness/site.ts';
import { get, Traffic } from '../../harness/traffic.ts';

const site = new Site();
const { haproxy } = site;
const toWeb = '-to=role=web';
const shop = { drain: '1s', healthy_for: '5s' };
/** The messages sent by the `notify` plugin. */
let messages = '';
const chat = createServer(async (request, response) => {
  const { text } = (await json(request)) as { text: string };
  messages += `${text}\n`;
  response.end();
});

beforeAll(async () => {
  await haproxy.start();
  const rule = {
    path: '/haproxy.cfg',
    validate: 'haproxy -c -f {}',
    reload: `cp {} ${haproxy.config}; kill -USR2 ${haproxy.pid}`,
    health: `http://127.0.0.1:${haproxy.port}/`,
    healthy_for: '2s',
  };
  const chatPort = await freePort();
  chat.listen(chatPort, '127.0.0.1');
  const webhook = { url: `http://127.0.0.1:${chatPort}/` };
  const notify = { use: '@tserf/handlers/notify', with: { webhook, group_wait: '1s' } };
  await Promise.all([
    site.start(['balancer'], { handlers: [haproxy.plugin], files: [rule], tags: { role: 'lb' } }),
    site.start(['web-1'], { shop, handlers: [notify] }),
    site.start(['web-2'], { shop }),
  ]);
  await site.deploy('balancer', '1.0', toWeb, '-batch=2');
  await eventually(async () => expect(await get(haproxy.port)).toBe('1.0 hello'), generous);
});

afterAll(async () => {
  await site.tearDown();
  chat.close();
});

test('no request is lost while releases, their files and the load balancer change', async () => {
  const traffic = new Traffic(haproxy.port);

  await site.deploy('balancer', '1.1', toWeb, '-batch=1');
  await site.push('balancer', '/greeting', 'good morning', toWeb, '-batch=1');
  await site.push(
    'balancer',
    '/haproxy.cfg',
    `# new\n${readFileSync(haproxy.config)}`,
    '-to=role=lb',
  );
  const undone = await site.run('balancer', 'deploy', 'rollback', 'shop', '1.0', '-batch=1');
  await traffic.stop();

  expect(undone.code, site.report(undone)).toBe(0);
  expect(traffic.failures, site.report()).toEqual([]);
  expect(Object.keys(traffic.served)).toEqual([
    '1.0 hello',
    '1.1 hello',
    '1.1 good morning',
    '1.0 good morning',
  ]);
});

test('a release that crashes after three seconds reaches only one node', async () => {
  const source = site.writeRelease('2.0', { livesMs: 3_000 });

  const { code, result } = await site.run('balancer', 'deploy', 'shop', '2.0', source, toWeb);

  expect(code).toBe(1);
  expect(result.nodes, site.report(result)).toMatchObject([
    { name: 'web-1', state: 'failed', reason: expect.stringContaining('rolled back to 1.0') },
    { name: 'web-2', state: 'waiting' },
  ]);
  await site.serves('1.0 good morning', 'web-1', 'web-2');
});

test.each([
  ['succeeded', 'INFO', 'shop 1.1 succeeded on 2 nodes (ada@example.com)'],
  ['failed', 'ERR', 'shop 2.0 failed on web-1 (ada@example.com): '],
])(
  "a deploy that has %s is reported in its coordinator's log and in the chat",
  async (result, level, text) => {
    const lines = site.agent('balancer').process.stdout.split('\n');

    expect(
      lines.find((line) => line.includes(text)),
      site.report(),
    ).toContain(`[${level}`);
    await eventually(() => expect(messages).toContain(`event deploy-${result}: ${text}`), generous);
  },
);

test('new and returning nodes get the release and its files before any request', async () => {
  await site.cutPower('web-2');
  const members = async () =>
    new Map((await site.agent('balancer').members()).map((member) => [member.name, member]));
  await eventually(
    async () => expect((await members()).get('web-2')?.status).toBe('failed'),
    generous,
  );
  await site.deploy('balancer', '2.1', '-batch=1', '-allow-downtime', toWeb);
  const traffic = new Traffic(haproxy.port);

  await site.start(['web-2']);
  await site.start(['web-3'], { shop });
  await site.serves('2.1 good morning', 'web-1', 'web-2', 'web-3');
  await eventually(
    async () => expect((await members()).get('web-3')?.tags).not.toHaveProperty('drain'),
    generous,
  );
  await traffic.stop();

  expect(traffic.failures, site.report()).toEqual([]);
  expect(Object.keys(traffic.served)).toEqual(['2.1 good morning']);
});
