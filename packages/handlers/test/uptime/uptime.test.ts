import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { CallError } from '@tserf/agent/plugin';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import uptime from '../../src/uptime/index.js';
import { protocol } from '../../src/uptime/protocol.js';

let dir: string;
let server: Server;
let status: number;
/** The URL of a service that responds with `status`. */
let address: string;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-uptime-'));
  status = 200;
  server = createServer((_, response) => response.writeHead(status).end());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  address = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
});
afterEach(() => {
  server.close();
  rmSync(dir, { recursive: true });
});

const quick = { every: '20ms', timeout: '5s' };

test.each([
  ['uptime', /^(\d+ days? )?\d+:\d\d$/, ['uptime']],
  ['load', /^(\d+\.\d\d ){3}on \d+ cores$/, ['load', 'cores']],
  ['memory', /^\d+\.\d of \d+\.\d GiB used \(\d+ %\)$/, ['used', 'total']],
  ['disk', /^\d+\.\d of \d+\.\d GiB used \(\d+ %\)$/, ['used', 'total']],
  ['versions', /, Node\.js v\d\S+, tserf \d/, ['os', 'node', 'tserf']],
])('responds to the query %s as text and as JSON', async (query, text, keys) => {
  await using handler = await TestHandler.start(uptime);

  expect(await handler.query(query)).toMatch(text);
  expect(Object.keys(JSON.parse((await handler.query(query, 'json')) ?? ''))).toEqual(keys);
});

test('reports all metrics in response to both declared and ordinary queries', async () => {
  await using handler = await TestHandler.start(uptime);

  const figures = {
    uptime: expect.any(Number),
    load: [expect.any(Number), expect.any(Number), expect.any(Number)],
    cores: expect.any(Number),
    memory: { used: expect.any(Number), total: expect.any(Number) },
    disk: { used: expect.any(Number), total: expect.any(Number) },
    node: process.version,
  };
  expect(await handler.ask(protocol.queries.machine, {})).toMatchObject({ output: figures });
  expect(JSON.parse((await handler.query('machine')) ?? '')).toMatchObject(figures);
});

test('an unreadable disk affects only the response about the disk', async () => {
  await using handler = await TestHandler.start(uptime, { options: { disk: '/no/such/dir' } });

  await expect(handler.query('disk')).rejects.toThrow('/no/such/dir');
  const figures = JSON.parse((await handler.query('machine')) ?? '');
  expect(figures).toMatchObject({ memory: { total: expect.any(Number) } });
  expect(figures).not.toHaveProperty('disk');
});

test('lists services that are down in the tag, and reports the state of each', async () => {
  const options = {
    checks: { web: { http: address, ...quick }, redis: { tcp: 'tcp://127.0.0.1:1', ...quick } },
  };
  await using handler = await TestHandler.start(uptime, { options });

  await vi.waitFor(() => expect(handler.member('self').tags).toEqual({ down: 'redis' }));
  await vi.waitFor(async () =>
    expect(handler.services).toEqual([
      {
        name: 'web',
        state: 'up',
        isFlapping: false,
        responseMs: expect.any(Number),
        ...everything(1),
      },
      {
        name: 'redis',
        state: 'down',
        isFlapping: false,
        ...everything(0),
        reason: 'connection refused',
      },
    ]),
  );
});

const everything = (share: number) => ({
  forMs: expect.any(Number),
  lastHour: expect.stringMatching(`^-{57}[-${share}]{3}$`),
  day: share,
  week: share,
  month: share,
});

test('keeps availability across a restart, even with a wrong clock', async () => {
  const options = { checks: { web: { http: address, ...quick } } };
  const run = async (work: (handler: TestHandler) => Promise<void>) => {
    await using handler = await TestHandler.start(uptime, { options, dir });
    await work(handler);
  };
  await run((handler) => vi.waitFor(async () => expect(handler.services[0]?.state).toBe('up')));
  const file = join(dir, 'check-history.json');
  const saved = JSON.parse(readFileSync(file, 'utf8')).data;
  const hour = 3_600_000;
  saved.services[0][1] = {
    isDown: true,
    reason: 'status 503',
    sinceMs: 0,
    hours: { 0: [0, hour] },
    days: { 0: [0, hour] },
  };

  for (const savedMs of [Date.now() - 2 * hour, Date.now() + 24 * hour]) {
    writeFileSync(file, JSON.stringify({ version: 1, data: { ...saved, clockMs: hour, savedMs } }));
    await run(async (handler) => {
      const [web] = handler.services;
      expect(web).toMatchObject({ state: 'down', reason: 'status 503', day: 0 });
      const hours = Math.round((web?.forMs ?? 0) / hour);
      expect(hours).toBe(savedMs < Date.now() ? 3 : 1);
      expect(handler.member('self').tags).toEqual({ down: 'web' });
    });
  }
});

test.each(['', '{"services":', '{"clockMs":-1}', '\0'.repeat(100)])(
  'starts fresh if the file is damaged: %j',
  async (content) => {
    writeFileSync(join(dir, 'check-history.json'), content);
    const options = { checks: { web: { http: address, ...quick } } };
    await using handler = await TestHandler.start(uptime, { options, dir });

    await vi.waitFor(async () => expect(handler.services[0]?.state).toBe('up'));
    expect(handler.warnings).toContainEqual(expect.objectContaining({ name: 'state-file' }));
  },
);

test('reports an unwritable directory, and keeps monitoring', async () => {
  const options = { checks: { web: { http: address, ...quick } } };
  // As on a full disk, the file cannot be created.
  const path = join(dir, 'file');
  writeFileSync(path, '');
  await using handler = await TestHandler.start(uptime, { options, dir: join(path, 'dir') });

  status = 503;
  await vi.waitFor(() => expect(handler.member('self').tags).toEqual({ down: 'web' }));
  await vi.waitFor(() => expect(handler.problem).toContain('cannot save the check history'));
});

test('forgets a service that is no longer configured', async () => {
  const options = { checks: { web: { http: address, ...quick } } };
  status = 503;
  await using handler = await TestHandler.start(uptime, { options });
  await vi.waitFor(() => expect(handler.member('self').tags).toEqual({ down: 'web' }));

  await handler.reconfigure({});

  expect(handler.services).toEqual([]);
});

test('a service checked by other members is down only when all of them agree', async () => {
  const check = { http: address, from: 2, failures: 1, recoveries: 1, ...quick };
  const answers: Record<string, object> = {
    a: { problem: 'status 503' },
    b: { problem: 'status 503' },
  };
  const members = ['a', 'b', 'c'].map((name) => testMember({ name }));
  const state = async () => handler.services[0]?.state;
  await using handler = await TestHandler.start(uptime, {
    options: { checks: { site: check } },
    members,
    reply: () => answers,
  });

  await vi.waitFor(async () => expect(await state()).toBe('down'));
  expect(handler.services[0]?.reason).toMatch(/^status 503 \(seen from [ab], [ab]\)$/);
  answers['b'] = {};
  await vi.waitFor(async () => expect(await state()).toBe('up'));
});

test('other members apply the options of a check, and report its time and warning', async () => {
  const check = { http: address, from: 2, status: 401, contains: 'ok', ...quick };
  await using handler = await TestHandler.start(uptime, {
    options: { checks: { site: check } },
    members: ['a', 'b'].map((name) => testMember({ name })),
    reply: () => ({ a: { responseMs: 20, warning: 'expires' }, b: { responseMs: 10 } }),
  });

  await expect.poll(() => handler.warnings).toMatchObject([{ name: 'site' }]);
  expect(handler.services).toMatchObject([{ state: 'up', responseMs: 10 }]);
  expect(handler.asked.at(-1)).toMatchObject({ input: { status: 401, contains: 'ok' } });
});

test("a check's warning survives a restart, until the first check", async () => {
  const start = (reply: object) =>
    TestHandler.start(uptime, {
      options: { checks: { site: { http: address, from: 1, ...quick } } },
      members: [testMember({ name: 'a' })],
      reply: () => ({ ...reply }),
      dir,
    });
  const first = await start({ a: { warning: 'expires' } });
  await expect.poll(() => first.warnings).toHaveLength(1);
  await first.stop();

  await using second = await start({});

  expect(second.warnings).toMatchObject([{ name: 'site', message: 'expires' }]);
});

test('by default, runs no checks for other members', async () => {
  await using handler = await TestHandler.start(uptime);

  const reply = await handler.ask(protocol.queries.check, { timeout: 1_000, http: address });

  expect(reply).toMatchObject({ code: 'REFUSED' });
});

test('warns while the other members refuse to run its checks', async () => {
  await using handler = await TestHandler.start(uptime, {
    options: { checks: { site: { http: address, from: 1, ...quick } } },
    members: [testMember({ name: 'a' })],
    reply: () => ({ a: new CallError('REFUSED', 'no') }),
  });

  await expect.poll(() => handler.warnings).toMatchObject([{ name: 'remote-checks' }]);
  await handler.reconfigure({});
  expect(handler.warnings).toEqual([]);
});

test('does not search private pages for other members, even in an allowed network', async () => {
  await using handler = await TestHandler.start(uptime, {
    options: { remote_checks: ['0.0.0.0/8'] },
  });
  const request = { timeout: 1_000, http: address.replace('127.0.0.1', '0.0.0.0'), contains: 'a' };

  expect(await handler.ask(protocol.queries.check, request)).toMatchObject({
    output: { problem: expect.stringContaining('requires a public address') },
  });
});

test('runs checks for other members, but no commands, and within rate limits', async () => {
  await using handler = await TestHandler.start(uptime, { options: { remote_checks: true } });
  const ask = (request: object) =>
    handler.ask(protocol.queries.check, { timeout: 30_000, ...request });

  expect(await ask({ command: `touch ${dir}/file` })).toMatchObject({ code: 'INVALID_INPUT' });
  expect(await ask({ http: address, command: 'true' })).toMatchObject({ code: 'INVALID_INPUT' });
  const replies = await Promise.all(Array.from({ length: 50 }, () => ask({ http: address })));

  const outcomes = replies.map((reply) => (reply.status === 'ok' ? reply.output : reply.code));
  expect(outcomes).toEqual([
    ...Array(20).fill({ responseMs: expect.any(Number) }),
    ...Array(30).fill('BUSY'),
  ]);
  expect(readdirSync(dir)).toEqual([]);
});

test('refuses to check an address that is not public', async () => {
  await using handler = await TestHandler.start(uptime, { options: { remote_checks: true } });
  const request = { timeout: 1_000, http: address.replace('127.0.0.1', '0.0.0.0') };

  expect(await handler.ask(protocol.queries.check, request)).toMatchObject({
    output: { problem: expect.stringContaining('not a public address') },
  });
});
