// @module-tag ci
import { createServer } from 'node:http';
import { type AddressInfo, createServer as createTcpServer } from 'node:net';
import { TestCluster, TestHandler, testMember } from '@tserf/agent/testing';
import { SMTPServer } from 'smtp-server';
import { afterEach, expect, test, vi } from 'vitest';
import { webhooks } from '../../src/notify/channels/webhooks.js';
import notify from '../../src/notify/index.js';
import { optionsSchema } from '../../src/notify/options.js';
import { protocol } from '../../src/notify/protocol.js';

const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0)) await close();
});

/**
 * A server that records what is posted to it. Like some real ones, it echoes the URL when it
 * rejects a message.
 */
async function channel(status: (body: string) => number = () => 200) {
  const posts: { readonly type: string | undefined; readonly body: string }[] = [];
  const paths: string[] = [];
  const server = createServer(async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    const code = status(body);
    response.writeHead(code).end(code < 300 ? 'ok' : `cannot post to ${request.url}`);
    if (code >= 300) return;
    posts.push({ type: request.headers['content-type'], body });
    paths.push(`${request.url}`);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  closing.push(() => server.close());
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { posts, paths, origin, url: `${origin}/T0KEN` };
}

const generous = { timeout: 30_000 };

const members = ['web-1', 'web-2'].map((name) => testMember({ name }));

test('with `alerts: false` only events are sent, and `joins` adds new nodes', async () => {
  const { posts, url } = await channel();
  const options = { webhook: { url }, group_wait: '1ms', alerts: false, joins: true };
  await using handler = await TestHandler.start(notify, { options, members });

  await handler.update('web-1', { down: 'shop' });
  await handler.join(testMember({ name: 'web-3' }));
  await vi.waitFor(() => expect(posts).toHaveLength(1), generous);

  expect(posts[0]?.body).toBe('{"text":"joined: web-3"}');
});

test('an event is only delayed by an earlier one with the same text', async () => {
  const { posts, url } = await channel();
  const options = { webhook: { url }, group_wait: '10ms', repeat_window: '1h' };
  const handler = await TestHandler.start(notify, { on: ['user'], options });

  for (const [index, version] of ['v1', 'v2'].entries()) {
    await handler.event('deploy', version);
    await vi.waitFor(() => expect(posts).toHaveLength(index + 1), generous);
  }
  await handler.event('deploy', 'v2');
  await handler.event('deploy', 'v3');
  await vi.waitFor(() => expect(posts).toHaveLength(3), generous);
  await handler.stop();

  expect(posts.at(-1)?.body).toBe('{"text":"event deploy: v2, v3"}');
});

test('pending messages are sent when the agent stops, and the body may be any text or JSON', async () => {
  const { posts, url } = await channel();
  const body = { topic: 'ops', title: '{{ node }}: {{ title | upcase }}', tags: ['{{ text }}', 1] };
  const on = ['user:deploy'];
  const handler = await TestHandler.start(notify, { on, options: { webhook: { url, body } } });
  const plain = await TestHandler.start(notify, {
    on,
    options: { webhook: { url, body: '{{ text }}' } },
  });

  await handler.event('deploy', 'v1 "final"');
  await handler.stop();
  await plain.event('deploy', 'v2');
  await plain.stop();

  expect(JSON.parse(posts[0]?.body ?? '')).toEqual({
    topic: 'ops',
    title: 'self: EVENT DEPLOY: V1 "FINAL"',
    tags: ['event deploy: v1 "final"', 1],
  });
  expect(posts[1]).toEqual({ type: 'text/plain', body: 'event deploy: v2' });
});

test('an undeliverable message is reported as a problem until it is sent', async () => {
  let status = 503;
  const { posts, url } = await channel(() => status);
  const options = { webhook: { url }, group_wait: '1ms' };
  const handler = await TestHandler.start(notify, { options, members });

  await handler.event('deploy-failed', 'shop 1.1');
  await vi.waitFor(() => expect(handler.problem).toMatch(/HTTP 503 cannot post to \/…$/), generous);
  status = 200;
  await handler.stop();

  expect(posts).toHaveLength(1);
  expect(handler.problem).toBeUndefined();
});

test('a message that the channel refuses is shortened, then dropped, and never holds back others', async () => {
  const { posts, url } = await channel((body) =>
    body.includes('poison') ? 404 : body.length > 600 ? 400 : 200,
  );
  const options = { webhook: { url }, group_wait: '1ms' };
  const handler = await TestHandler.start(notify, { on: ['user'], options });
  await Promise.all([1, 2, 3].map((index) => handler.event(`long-${index}`, 'x'.repeat(450))));
  await vi.waitFor(() => expect(posts).toHaveLength(1), generous);
  expect(posts[0]?.body).toMatch(/^{"text":"(event long-[12]: x+…\\n){2}and 1 more"}$/);

  await handler.event('poison', '');
  await vi.waitFor(
    () => expect(handler.problem).toMatch(/HTTP 404 cannot post to \/…; the message was dropped$/),
    generous,
  );
  await handler.event('later', '');
  await vi.waitFor(() => expect(posts.at(-1)?.body).toBe('{"text":"event later"}'), generous);
  await vi.waitFor(() => expect(handler.problem).toBeUndefined());
  expect(handler.counters).toMatchObject({ 'messages dropped': 1 });
  await handler.stop();
});

test('each service gets the body that it expects, with untrusted markup escaped', async () => {
  const { posts, paths, origin, url } = await channel();
  const handler = await TestHandler.start(notify, {
    on: ['*'],
    options: {
      slack: url,
      discord: url,
      telegram: { token: '1:b', chat: -5, server: origin },
      ntfy: { topic: 'ops', server: `${origin}/` },
      pagerduty: { key: 'KEY', server: origin },
      group_wait: '1ms',
    },
    members,
    reply: () => ({
      'web-1': [
        {
          name: 'shop',
          state: 'down',
          isFlapping: false,
          reason: '<!here> [a](b)',
          lastHour: '0'.repeat(60),
        },
      ],
    }),
  });

  await handler.update('web-1', { down: 'shop' });
  await vi.waitFor(() => expect(posts).toHaveLength(5), generous);
  await handler.stop();

  const text = 'shop is down: 0 of 1 serving (<!here> [a](b))';
  const bodies = new Map(
    posts.map(({ body }, index) => [`${paths[index]} ${body.split('"')[1]}`, JSON.parse(body)]),
  );
  expect(Object.fromEntries(bodies)).toEqual({
    '/T0KEN text': {
      text: 'shop is down: 0 of 1 serving (&lt;!here&gt; [a](b))',
      mrkdwn: false,
      unfurl_links: false,
    },
    '/T0KEN?wait=true content': {
      content: 'shop is down\\: 0 of 1 serving \\(\\<!here\\> \\[a\\]\\(b\\)\\)',
      allowed_mentions: { parse: [] },
      flags: 4,
    },
    '/bot1:b/sendMessage chat_id': {
      chat_id: -5,
      text,
      link_preview_options: { is_disabled: true },
    },
    '/ topic': {
      topic: 'ops',
      message: text,
    },
    '/v2/enqueue routing_key': {
      routing_key: 'KEY',
      event_action: 'trigger',
      dedup_key: 'tserf outage shop',
      payload: {
        summary: text,
        source: 'self',
        severity: 'critical',
      },
    },
  });
});

test('a response with invalid gzip does not block the channel', async () => {
  const answer = 'HTTP/1.1 400 Bad Request\r\nContent-Encoding: gzip\r\n\r\nno gzip';
  const server = createTcpServer((socket) => socket.once('data', () => socket.end(answer)));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  closing.push(() => server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const handler = await TestHandler.start(notify, { options: { webhook: { url } } });

  const [result] = await handler.call(protocol.requests.test, {});
  await handler.stop();

  expect(result?.problem).toBe('HTTP 400 no gzip');
});

test('a test message shows which channels work', async () => {
  const { posts, origin, url } = await channel((body) => (body.includes('WRONG') ? 400 : 200));
  const handler = await TestHandler.start(notify, {
    options: {
      webhook: { url },
      ntfy: { topic: 'WRONG', server: origin },
      pagerduty: { key: 'KEY', server: origin },
    },
  });
  const results = await handler.call(protocol.requests.test, {});
  await handler.stop();

  const { host } = new URL(url);
  expect(results).toEqual([
    { channel: `ntfy (${host})`, problem: 'HTTP 400 cannot post to /' },
    { channel: `pagerduty (${host})` },
    { channel: `webhook (${host})` },
  ]);
  const actions = posts.flatMap(({ body }) => JSON.parse(body).event_action ?? []);
  expect(actions).toEqual(['trigger', 'resolve']);
});

test('an invalid header is refused without revealing its value', async () => {
  const webhook = { url: 'http://x', headers: { authorization: 'Bearer\nS3CRET' } };

  await expect(TestHandler.start(notify, { options: { webhook } })).rejects.toThrow(
    /^webhook.headers.authorization: must not contain a line break or another control character$/,
  );
});

test('a failure is reported without revealing the password in the address', async () => {
  const webhook = { url: 'http://me:S3CRET@127.0.0.1:1/' };
  const handler = await TestHandler.start(notify, { options: { webhook } });

  const answer = JSON.stringify(await handler.call(protocol.requests.test, {}));
  await handler.stop();

  expect(answer).toMatch(/connection refused/);
  expect(answer).not.toContain('S3CRET');
});

test('the credentials in a webhook URL are sent, and redacted if the server echoes them', async () => {
  const logins: unknown[] = [];
  const server = createServer(({ headers: { authorization } }, response) => {
    logins.push(authorization);
    response.writeHead(401).end(`${authorization} or p@w is wrong`);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  closing.push(() => server.close());
  const url = `http://ada:p%40w@127.0.0.1:${(server.address() as AddressInfo).port}/`;
  await using handler = await TestHandler.start(notify, { options: { webhook: { url } } });

  const [result] = await handler.call(protocol.requests.test, {});

  expect(logins).toEqual([`Basic ${btoa('ada:p@w')}`]);
  expect(result?.problem).toBe('HTTP 401 Basic … or … is wrong');
});

test('a warning is sent with its message, and is an incident of lower severity', async () => {
  const warnings = [{ name: 'disk', message: '93 % full' }];
  const { posts, origin } = await channel();
  const handler = await TestHandler.start(notify, {
    options: { pagerduty: { key: 'KEY', server: origin }, group_wait: '1ms' },
    members,
    inventory: () => [{ name: 'web-1', warnings }],
  });

  await vi.waitFor(() => expect(posts).toHaveLength(1), generous);
  warnings.pop();
  await vi.waitFor(() => expect(posts).toHaveLength(2), generous);
  await handler.stop();

  const dedup_key = 'tserf warning disk on web-1';
  const summary = 'warning on web-1 (disk): 93 % full';
  expect(posts.map(({ body }) => JSON.parse(body))).toMatchObject([
    { event_action: 'trigger', dedup_key, payload: { summary, severity: 'warning' } },
    { event_action: 'resolve', dedup_key },
  ]);
});

test('sends mail', async () => {
  const mails: string[] = [];
  const server = new SMTPServer({
    disabledCommands: ['STARTTLS'],
    onAuth: ({ username, password }, _session, done) =>
      password === 's3cret' ? done(null, { user: username }) : done(new Error('wrong password')),
    async onData(stream, _session, done) {
      mails.push(Buffer.concat(await stream.toArray()).toString());
      done();
    },
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  closing.push(() => new Promise<void>((resolve) => server.close(resolve)));
  const { port } = server.server.address() as AddressInfo;
  const mail = { from: 'tserf@example.com', to: ['ops@example.com'] };
  const start = (password: string) =>
    TestHandler.start(notify, {
      options: {
        mail: { server: `smtp://127.0.0.1:${port}`, user: 'me', password, ...mail },
        group_wait: '1ms',
      },
      members,
    });

  const handler = await start('s3cret');
  await handler.event('push-failed', 'env');
  await vi.waitFor(() => expect(mails).toHaveLength(1), generous);
  await handler.stop();
  const refused = await start('wr0ng');
  await refused.event('push-failed', 'env');
  await vi.waitFor(() => expect(refused.problem).toBeDefined(), generous);
  await refused.stop();

  expect(mails).toEqual([expect.stringMatching(/^Subject: event push-failed: env\r$/m)]);
  expect(mails[0]).toMatch(/\r\nevent push-failed: env\r\n\r\nSent by tserf on self\.\r\n/);
  expect(refused.problem).toMatch(/^cannot send to mail \(127\.0\.0\.1:\d+\): .*wrong password/);
  expect(refused.problem).not.toContain('wr0ng');
});

test.each([
  [{}, 'needs a channel: slack, discord, telegram, ntfy, pagerduty, webhook or mail'],
  [{ slack: 'slack.com' }, 'must be http://… or https://…'],
  [{ webhook: { url: 'http://x', body: ['{{ txt }}'] } }, "webhook.body: unknown variable 'txt'"],
  [{ webhook: { url: 'http://x', body: '{{ text' } }, 'webhook.body: '],
  [
    { webhook: { url: 'http://x' }, repeat_window: '5' },
    'repeat_window: time: missing unit in duration "5" (example: 30s)',
  ],
])('%j is refused', async (options, reason) => {
  await expect(TestHandler.start(notify, { options })).rejects.toThrow(reason);
});

test.for([
  ['slack', 'https://hooks.slack.com/services/T01/B02/secret', 'T01/B02'],
  ['slack', 'https://chat.example.com/hooks/secret', undefined],
  ['discord', 'https://discord.com/api/webhooks/123/se-cret', '123'],
  ['discord', 'https://discord.com/api/webhooks/123/secret?thread_id=4', undefined],
  ['telegram', { token: '123:secret', chat: -45 }, '123:-45'],
  ['ntfy', { topic: 'secret' }, undefined],
  ['pagerduty', { key: 'secret' }, undefined],
  ['webhook', { url: 'https://example.com/secret' }, undefined],
] as const)('other nodes recognize %s with %j by %s', ([type, options, publicId]) => {
  expect(webhooks[type].parse(options).publicId).toBe(publicId);
});

test("a webhook's password may contain a slash", () => {
  expect(webhooks.webhook.parse({ url: 'https://ada:p/w@x/' }).url).toBe('https://ada:p%2Fw@x/');
});

test('the review names the channels to which every node would send its own copy', () => {
  const notesFor = (options: object) =>
    notify.review?.(optionsSchema.parse(options), { isForOtherHost: false }).notes;
  const slack = 'https://hooks.slack.com/services/T0/B0/xyz';
  const webhook = { url: 'https://example.com/T0KEN' };

  expect(notesFor({ slack, webhook })).toEqual([
    "every node with webhook (example.com) sends its own copy: set 'shared_as' to take turns",
  ]);
  expect(notesFor({ slack, webhook, shared_as: 'ops' })).toEqual([]);
});

test('the default webhook keeps a chat from reading mentions and Markdown in an event', async () => {
  const { posts, url } = await channel();
  const handler = await TestHandler.start(notify, { on: ['user'], options: { webhook: { url } } });

  await handler.event('note', '@channel <!here> [a](b) *c* _d_ by ada@my_laptop');
  await handler.stop();

  expect(JSON.parse(posts[0]?.body ?? '')).toEqual({
    text: 'event note: @\u200bchannel <\u200b!here> [a]\\(b) \\*c\\* \\_d\\_ by ada@my_laptop',
  });
});

test("a named cluster's messages and incidents have its name", async () => {
  const { posts, origin, url } = await channel();
  const options = { slack: url, pagerduty: { key: 'KEY', server: origin } };
  const config = { cluster: 'staging' };
  await using cluster = await TestCluster.start(notify, { nodes: ['a'], options, config });

  await cluster.node('a').call(protocol.requests.test, {});

  const bodies = posts.map(({ body }) => JSON.parse(body));
  const text = '[staging] test: this is a test message from a';
  expect(bodies).toContainEqual(expect.objectContaining({ text }));
  expect(bodies.flatMap((body) => body.dedup_key ?? [])).toEqual(
    Array(2).fill('tserf [staging] test'),
  );
});
