// @module-tag ci
// @module-tag needs/bind
// @module-tag needs/haproxy
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { TestHandler, testMember } from '@tserf/agent/testing';
import dns from '@tserf/handlers/dns';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test, vi } from 'vitest';
import { Agent, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';

const secret = 'c2VjcmV0IG9mIHRoZSB0ZXN0cw==';
const longMs = 60_000;

/**
 * A BIND server with the zones cluster.test and 127.in-addr.arpa, which the `ddns` key may update.
 */
class Bind {
  readonly port: number;
  readonly #dir: string;
  #process: Running | undefined;

  constructor(dir: string, port: number) {
    this.#dir = dir;
    this.port = port;
    const zones = ['cluster.test', '127.in-addr.arpa', 'locked.test'].map((zone) => {
      const records = '@ SOA localhost. root.localhost. 1 60 60 3600 60\n@ NS localhost.';
      writeFileSync(join(dir, zone), `$TTL 60\n${records}\n`);
      const allowed = zone === 'locked.test' ? 'none' : 'key ddns';
      return `zone "${zone}" { type primary; file "${zone}"; allow-update { ${allowed}; }; };`;
    });
    const options = [
      `directory "${dir}"; pid-file none; session-keyfile none;`,
      `listen-on port ${port} { 127.0.0.1; }; listen-on-v6 { none; };`,
      'recursion no; dnssec-validation no; notify no;',
    ];
    const key = `key "ddns" { algorithm hmac-sha256; secret "${secret}"; };`;
    const text = [`options { ${options.join('\n')} };`, 'controls { };', key, ...zones].join('\n');
    writeFileSync(join(dir, 'named.conf'), text);
  }

  async start(): Promise<void> {
    this.#process = new Running('named', ['-g', '-n', '1', '-c', join(this.#dir, 'named.conf')]);
    await this.#process.printed(/ running\n/);
  }

  async stop(): Promise<void> {
    this.#process?.signal('SIGTERM');
    await this.#process?.exited;
  }

  /** Runs a query and returns its records, one per line. */
  dig(name: string, type = 'A'): Promise<string[]> {
    return dig(this.port, name, type);
  }

  /** Changes the zone as another client would. */
  async update(...commands: readonly string[]): Promise<void> {
    const file = join(this.#dir, 'nsupdate');
    writeFileSync(file, [`server 127.0.0.1 ${this.port}`, ...commands, 'send', ''].join('\n'));
    const { code, stderr } = await run('nsupdate', ['-y', `hmac-sha256:ddns:${secret}`, file]);
    if (code !== 0) throw new Error(stderr);
  }
}

async function dig(port: number, name: string, type = 'A', ...flags: string[]): Promise<string[]> {
  const question = type === 'PTR' ? ['-x', name] : [name, type];
  const { code, stdout } = await run('dig', [
    '@127.0.0.1',
    '-p',
    `${port}`,
    '+short',
    ...flags,
    ...question,
  ]);
  if (code !== 0) throw new Error(stdout);
  return stdout.split('\n').filter(Boolean).sort();
}

let dir: string;
let bind: Bind;

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-dns-'));
});
beforeEach(async () => {
  const own = mkdtempSync(join(dir, 'bind-'));
  bind = new Bind(own, await freePort());
  await bind.start();
});
afterEach(killAll);
afterAll(() => rmSync(dir, { recursive: true, force: true }));

function optionsFor(change: object = {}) {
  const key = { name: 'ddns', secret };
  return {
    zone: 'cluster.test',
    reverse_zones: ['127.in-addr.arpa'],
    update: { server: `127.0.0.1:${bind.port}`, key, cleanup_after: '0s', ...change },
  };
}

test('cluster members appear and disappear in both BIND and the built-in server', async () => {
  const port = await freePort();
  const handlers = [
    { use: '@tserf/handlers/dns', with: { zone: 'cluster.test', port, ttl: '1s' } },
    { use: '@tserf/handlers/dns', name: 'bind', with: optionsFor() },
  ];
  const file = join(dir, 'agent.json');
  writeFileSync(file, JSON.stringify({ profile: 'local', handlers }));
  const start = (node: string, ...flags: string[]) =>
    Agent.start(tserf, { node, tags: { role: 'web', port: '8080' }, flags });
  const agent = await start('web-1', `-config-file=${file}`);
  const leaving = await start('web-2', '-profile=local');
  const failing = await start('web-3', '-profile=local');
  for (const other of [leaving, failing]) await agent.join(other);

  const service = (...nodes: string[]) =>
    nodes.map((node) => `0 0 8080 ${node}.node.cluster.test.`);
  const expectServices = (...nodes: string[]) =>
    eventually(
      async () => {
        for (const server of [port, bind.port])
          expect(await dig(server, '_web._tcp.cluster.test', 'SRV')).toEqual(service(...nodes));
      },
      { withinMs: longMs },
    );

  await expectServices('web-1', 'web-2', 'web-3');
  // The reverse zone is updated after the forward zone.
  await eventually(async () => expect(await dig(bind.port, '127.0.0.1', 'PTR')).toHaveLength(3), {
    withinMs: longMs,
  });
  for (const server of [port, bind.port]) {
    expect(await dig(server, 'WEB-2.node.cluster.test')).toEqual(['127.0.0.1']);
    expect(await dig(server, 'web-2.node.cluster.test', 'TXT')).toEqual([
      '"port=8080"',
      '"role=web"',
    ]);
    expect(await dig(server, '127.0.0.1', 'PTR')).toHaveLength(3);
  }
  await failing.kill();
  await expectServices('web-1', 'web-2');
  await leaving.leave();
  await expectServices('web-1');
});

test('300 members are written in batches, and foreign records are never deleted', async () => {
  await bind.update(
    'update add web-7.node.cluster.test 60 TXT "written by hand"',
    'update add web-7.node.cluster.test 60 A 127.0.0.99',
    // This record is identical to one that the cluster would create, but the cluster still doesn't
    // own it.
    'update add db.cluster.test 60 A 127.0.0.2',
  );
  const members = Array.from({ length: 300 }, (_, index) =>
    testMember({
      name: `web-${index}`,
      address: `127.0.${Math.floor(index / 200)}.${(index % 200) + 2}`,
      tags: { role: index === 0 ? 'db' : `web-${index % 4}`, port: index === 7 ? '80' : '' },
    }),
  );
  const handler = await TestHandler.start(dns, { options: optionsFor(), members });
  await eventually(() => expect(handler.log).toHaveLength(2), { withinMs: longMs });

  const first = 'web-0.node.cluster.test';
  const last = 'web-299.node.cluster.test';
  expect([await bind.dig(first), await bind.dig(last)]).toEqual([['127.0.0.2'], ['127.0.1.101']]);
  expect(await bind.dig('web-1.cluster.test')).toHaveLength(75);
  expect(await bind.dig('127.0.1.101', 'PTR')).toEqual([`${last}.`]);
  expect(await bind.dig('web-7.node.cluster.test')).toEqual(['127.0.0.99']);
  expect(await bind.dig('_web-3._tcp.cluster.test', 'SRV')).toEqual([]);
  expect(handler.problem).toContain("'web-7.node.cluster.test' was skipped");
  expect(handler.problem).toContain("'db.cluster.test' was skipped");

  await handler.fail(...members.map(({ name }) => name));
  await eventually(
    async () => {
      expect(await bind.dig(last)).toEqual([]);
      expect(await bind.dig('web-7.node.cluster.test')).toEqual(['127.0.0.99']);
    },
    { withinMs: longMs },
  );
  expect(await bind.dig('web-7.node.cluster.test', 'TXT')).toEqual(['"written by hand"']);
  expect(await bind.dig('db.cluster.test')).toEqual(['127.0.0.2']);
  await handler.stop();
});

test('after a restart, stale records are deleted, but only once the other members have had time to join', async () => {
  const web = (name: string, address: string) =>
    testMember({ name, address, tags: { role: 'web' } });
  const a = web('a', '127.0.0.2');
  const b = web('b', '127.0.0.3');
  const c = web('c', '127.0.0.4');
  const before = await TestHandler.start(dns, { options: optionsFor(), members: [a, b, c] });
  await eventually(async () => expect(await bind.dig('web.cluster.test')).toHaveLength(3), {
    withinMs: longMs,
  });
  await before.stop();

  const after = await TestHandler.start(dns, {
    options: { ...optionsFor({ cleanup_after: '20s' }), ttl: '42s' },
    members: [a],
  });
  await after.join(web('d', '127.0.0.9'));
  await eventually(async () => expect(await bind.dig('web.cluster.test')).toHaveLength(4), {
    withinMs: longMs,
  });
  await after.join(b);
  await eventually(
    async () =>
      expect(await bind.dig('web.cluster.test')).toEqual(['127.0.0.2', '127.0.0.3', '127.0.0.9']),
    { withinMs: longMs },
  );
  const [record] = await dig(
    bind.port,
    'a.node.cluster.test',
    'A',
    '+noshort',
    '+noall',
    '+answer',
  );
  expect(record?.split('\t')).toContain('42');
  await after.stop();
});

test('agents with the same settings do the same work without conflicts', async () => {
  const members = Array.from({ length: 50 }, (_, index) =>
    testMember({ name: `web-${index}`, address: `127.0.0.${index + 2}`, tags: { role: 'web' } }),
  );
  const handlers = await Promise.all(
    [1, 2, 3].map(() => TestHandler.start(dns, { options: optionsFor(), members })),
  );
  const expectAddresses = (count: number) =>
    eventually(async () => expect(await bind.dig('web.cluster.test')).toHaveLength(count), {
      withinMs: longMs,
    });
  await expectAddresses(50);

  await Promise.all(handlers.map((handler) => handler.fail('web-1', 'web-2')));

  await expectAddresses(48);
  expect(handlers.map(({ problem }) => problem)).toEqual([undefined, undefined, undefined]);
  await Promise.all(handlers.map((handler) => handler.stop()));
});

test('an update resumes when the server recovers', async () => {
  await bind.stop();
  const handler = await TestHandler.start(dns, { options: optionsFor() });
  await eventually(() => expect(handler.problem).toContain('connection refused'), {
    withinMs: longMs,
  });

  await bind.start();

  await eventually(async () => expect(await bind.dig('self.node.cluster.test')).toHaveLength(1), {
    withinMs: longMs,
  });
  await eventually(() => expect(handler.problem).toBeUndefined(), { withinMs: longMs });
  await handler.stop();
});

test.each([
  [
    'a wrong secret',
    { key: { name: 'ddns', secret: 'd3Jvbmc=' } },
    {},
    'compare update.key.secret',
  ],
  [
    'an unknown key',
    { key: { name: 'other', secret } },
    {},
    "the server has no key 'other' for hmac-sha256",
  ],
  ['a locked zone', {}, { zone: 'locked.test' }, 'allow-update'],
  ['an unknown zone', {}, { zone: 'unknown.test' }, 'check that it hosts the zone'],
])('%s is explained', async (_, change, options, message) => {
  const handler = await TestHandler.start(dns, { options: { ...optionsFor(change), ...options } });

  await eventually(() => expect(handler.problem).toContain(message), { withinMs: longMs });

  expect(handler.problem).not.toContain(secret);
  await handler.stop();
});

test('clock skew is reported as the cause', async () => {
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() - 3_600_000 });
  try {
    const handler = await TestHandler.start(dns, { options: optionsFor() });
    await vi.waitFor(() => expect(handler.problem).toContain('differ by 1h0m0s (BADTIME)'), longMs);
    await handler.stop();
  } finally {
    vi.useRealTimers();
  }
});

test('HAProxy finds all 20 servers with long names through SRV records', async () => {
  const port = await freePort();
  const handler = await TestHandler.start(dns, { options: { zone: 'cluster.internal', port } });
  for (let number = 101; number <= 120; number += 1) {
    const name = `ip-172-31-20-${number}.eu-central-1.compute.internal`;
    const tags = { role: 'web', port: '8080' };
    await handler.join(testMember({ name, address: `127.31.20.${number}`, tags }));
  }
  const socket = join(dir, 'haproxy.sock');
  writeFileSync(
    join(dir, 'haproxy.cfg'),
    `global
       stats socket ${socket}
     resolvers tserf
       nameserver agent 127.0.0.1:${port}
       accepted_payload_size 8192
     backend web
       server-template web 20 _web._tcp.cluster.internal resolvers tserf init-addr none
     frontend http
       bind 127.0.0.1:${await freePort()}
       default_backend web\n`,
  );
  new Running('haproxy', ['-db', '-f', join(dir, 'haproxy.cfg')]);

  await eventually(
    async () => {
      const state = await text(connect(socket).end('show servers state web\n'));
      expect(new Set(state.match(/127\.31\.20\.\d+/g)).size).toBe(20);
    },
    { withinMs: 20_000 },
  );
  await handler.stop();
});

test('a wildcard keeps no name from being written, and a name with a CNAME is skipped', async () => {
  await bind.update(
    'update add *.cluster.test 60 A 127.0.0.99',
    'update add db.cluster.test 60 CNAME elsewhere.example.',
  );
  const members = ['web', 'db'].map((role, index) =>
    testMember({ name: `${role}-1`, address: `127.0.0.${index + 2}`, tags: { role } }),
  );

  await using handler = await TestHandler.start(dns, { options: optionsFor(), members });

  await eventually(() => expect(handler.problem).toContain('skipped'), { withinMs: longMs });
  expect(handler.problem?.match(/'[\w.-]+' was skipped/g)).toEqual([
    "'db.cluster.test' was skipped",
  ]);
  expect(await bind.dig('web.cluster.test')).toEqual(['127.0.0.2']);
  expect(await bind.dig('db-1.node.cluster.test')).toEqual(['127.0.0.3']);
});
