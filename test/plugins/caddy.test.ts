// @module-tag ci
// @module-tag needs/caddy
// See docs/plugins/caddy.md. The tests of each Caddy build on each other.

import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '@tserf/core';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { caddyPaths } from '../../tools/test/components.mjs';
import { Agent, call, recentOutput, tserf } from '../harness/agents.ts';
import { Caddy } from '../harness/caddy.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';

const nightly = { tags: ['nightly'] };

describe.each(Object.entries(caddyPaths))('the %s Caddy', (id, executable) => {
  const nightlyIfNewest = id === 'newest' ? nightly : {};
  const dir = mkdtempSync(join(tmpdir(), 'tserf-caddy-'));
  const config = join(dir, 'agent.json');
  const caddy = new Caddy(dir, executable);
  const servers = new Map<string, Server>();
  const members: Cluster[] = [];
  const sites = {
    'shop.localhost': { service: 'shop', directives: 'respond /robots.txt "no robots"' },
    'idle.localhost': {
      service: 'idle',
      directives: 'error /private 403',
    },
    'custom.localhost': { service: 'idle', directives: 'handle_errors {\nrespond "Soon" 503\n}' },
    'chat.localhost': {
      service: 'chat',
      proxy_directives: 'lb_policy ip_hash\ntransport http {\nread_buffer 8KiB\n}',
    },
  };
  let agent: Agent;
  let chatPort: number;

  const run = async (...args: string[]) =>
    (await call(tserf, ...args, `-rpc-addr=${agent.rpc}`)).stdout;
  const publish = (port: number) => run('tags', `-set=ports=shop:${port},chat:${chatPort}`);
  const shop = () => caddy.post('shop.localhost');
  const until = <T>(check: () => T | Promise<T>) =>
    eventually(check, { withinMs: 40_000, everyMs: 100 }).catch((error) => {
      throw new Error(`${error}\n${recentOutput([agent])}`);
    });
  const untilStatus = (pattern: RegExp) =>
    until(async () => expect(await run('status')).toMatch(pattern));

  /** Starts an app that answers with its name, and echoes on upgraded connections. */
  async function serve(name: string, host = '127.0.0.1'): Promise<number> {
    const server = createServer((request, response) => {
      if (request.url === '/fatal') server.close().closeAllConnections();
      response.statusCode = { broken: 500, refusing: 400 }[name] ?? 200;
      request.resume().on('end', () => response.end(name));
    }).on('upgrade', (_request, socket) => {
      socket.write('HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
      socket.on('error', () => socket.destroy()).pipe(socket);
    });
    servers.set(name, server);
    await once(server.listen(0, host), 'listening');
    return (server.address() as AddressInfo).port;
  }

  async function addServer(node: string, host: string): Promise<Cluster> {
    const tags = { ports: `shop:${await serve(node, host)}` };
    const member = await Cluster.start({ node, bind: `${host}:0`, join: [agent.gossip], tags });
    members.push(member);
    return member;
  }

  function configure(all: object): void {
    const uptime = { use: '@tserf/handlers/uptime', with: { checks: { shop: 'true' } } };
    const handlers = [caddy.plugin(all), uptime];
    const state = { data_dir: join(dir, 'data'), tags_file: join(dir, 'tags') };
    writeFileSync(config, JSON.stringify({ ...state, handlers }));
  }

  async function startAgent(): Promise<void> {
    // This node's apps don't listen on its address.
    const settings = { node: 'web-1', host: '127.0.0.2', flags: [`-config-file=${config}`] };
    agent = await Agent.start(tserf, settings);
  }

  async function openWebSocket(): Promise<Socket> {
    const headers = { connection: 'Upgrade', upgrade: 'websocket' };
    return (await once(caddy.request('chat.localhost', { headers }).end(), 'upgrade'))[1];
  }

  async function expectEcho(socket: Socket): Promise<void> {
    socket.write('hello');
    await until(() => expect(String(socket.read())).toBe('hello'));
    socket.destroy();
  }

  /** Expects no failed request, and that a WebSocket to the other app stays open. */
  async function undisturbed(scenario: () => Promise<void>): Promise<void> {
    const socket = await openWebSocket();
    const done = new AbortController();
    const visitors = [1, 2, 3].map(async () => {
      while (!done.signal.aborted) await Promise.all([shop(), sleep(30)]);
    });
    await Promise.all([scenario().finally(() => done.abort()), ...visitors]);
    await expectEcho(socket);
  }

  function untilServedBy(...names: string[]): Promise<void> {
    return until(async () => {
      const seen = new Set<string>();
      for (let count = 0; count < 6 * names.length; count += 1) seen.add(await shop());
      expect(seen).toEqual(new Set(names));
    });
  }

  beforeAll(async () => {
    await caddy.start();
    configure(sites);
    await startAgent();
    chatPort = await serve('chat');
    await publish(await serve('v1'));
    await untilServedBy('v1');
    await until(() => caddy.post('chat.localhost'));
  });

  afterAll(async () => {
    await Promise.all(members.map((member) => member.shutdown()));
    await killAll();
    for (const server of servers.values()) server.close();
    rmSync(dir, { recursive: true, force: true });
  });

  test("serves a site with its directives, beside the user's own, and shows it in the status", async () => {
    expect(await caddy.post('shop.localhost', '/robots.txt')).toBe('no robots');
    expect(await caddy.post('own.localhost')).toBe('my own site');
    await untilStatus(/https:\/\/shop.localhost:\d+ +shop +up on web-1 +browsers may not trust/);
  });

  test('shows a page while a site has no server, unless its directives have their own', async () => {
    const visit = async (site: string, path = '/') => {
      const [response] = await once(caddy.request(site, { path }).end(), 'response');
      return `${response.statusCode} ${response.headers['content-type']} ${await text(response)}`;
    };
    const page = /^503 text\/html.*Temporarily unavailable/;
    await until(async () => expect(await visit('idle.localhost')).toMatch(page));
    await until(async () => expect(await visit('custom.localhost')).toMatch(/^503 .* Soon$/));
    expect(await visit('idle.localhost', '/private')).toBe('403 undefined ');

    // The pool keeps its last server.
    await publish(await serve('stopping'));
    await untilServedBy('stopping');
    servers.get('stopping')?.close();

    expect(await visit('shop.localhost')).toMatch(page);
    await publish(await serve('started'));
    await untilServedBy('started');
  });

  test.each([
    ['100 kB', { 'content-length': 100_000 }],
    ['unknown length', {}],
  ])('streams a body of %s to the app, instead of reading it into memory', async (_, headers) => {
    const half = Buffer.alloc(50_000);
    let receivedBytes = 0;
    servers.get('chat')?.on('request', (request) => {
      request.on('data', (chunk: Buffer) => {
        receivedBytes += chunk.length;
      });
    });
    const upload = caddy.request('chat.localhost', { method: 'POST', headers });

    upload.write(half);
    await until(() => expect(receivedBytes).toBeGreaterThan(0));
    const [response] = await once(upload.end(half), 'response');

    expect(await text(response)).toBe('chat');
    expect(receivedBytes).toBe(2 * half.length);
  });

  test('follows an app to other ports', () =>
    undisturbed(async () => {
      for (const version of [2, 3, 4]) {
        await publish(await serve(`v${version}`));
        await untilServedBy(`v${version}`);
      }
    }));

  test(
    'serves while the agent is stopped, and is not reloaded when it starts',
    nightlyIfNewest,
    () =>
      undisturbed(async () => {
        await agent.kill();
        await untilServedBy('v4');
        await startAgent();
        await publish(await serve('v5'));
        await untilServedBy('v5');
        expect(agent.process.stdout).not.toContain('reloaded Caddy');
      }),
  );

  test('grows to three servers, and drains them', nightlyIfNewest, () =>
    undisturbed(async () => {
      const second = await addServer('web-2', '127.0.0.3');
      const third = await addServer('web-3', '127.0.0.4');
      await untilServedBy('v5', 'web-2', 'web-3');
      await second.updateTags({ set: { drain: 'shop' } });
      await untilServedBy('v5', 'web-3');
      await third.updateTags({ set: { drain: 'shop' } });
      await untilServedBy('v5');
    }),
  );

  test('passes a request on only if it could not connect', nightlyIfNewest, async () => {
    const statusOf = async (path: string) => {
      const [response] = await once(caddy.request('shop.localhost', { path }).end(), 'response');
      return response.resume().statusCode;
    };
    const names = ['v5', 'web-2', 'web-3'];
    for (const member of members) await member.updateTags({ set: { drain: '' } });
    // This also leaves Caddy with connections to reuse, if it keeps any.
    await untilServedBy(...names);

    expect(await statusOf('/fatal')).toBe(502);

    expect(names.filter((name) => servers.get(name)?.listening)).toHaveLength(2);
    for (const _ of names) expect(await statusOf('/')).toBe(200);
    for (const _ of names) expect(names).toContain(await shop());
    for (const member of members) await member.updateTags({ set: { drain: 'shop' } });
  });

  test.runIf(id === 'newest')('keeps WebSockets open when a domain is added', async () => {
    const socket = await openWebSocket();

    configure({ ...sites, 'blog.localhost': 'chat' });
    await run('reload');
    await until(() => caddy.post('blog.localhost'));

    await expectEcho(socket);
  });

  test('says when a site answers with errors', nightly, async () => {
    await publish(await serve('broken'));
    await untilStatus(/shop needs attention[\s\S]*shop.localhost:\d+ is down on web-1: status 500/);
    await publish(await serve('refusing'));
    await untilStatus(/up on web-1 +\/ has status 400/);
    await publish(await serve('v6'));
    await untilServedBy('v6');
    await untilStatus(/shop +up on web-1/);
  });

  test('says when a site has no certificate', nightly, async () => {
    const directives = `tls {\nissuer acme https://127.0.0.1:${await freePort()}/\n}`;
    configure({ ...sites, 'new.localhost': { service: 'shop', directives } });
    await run('reload');
    await untilStatus(/new.localhost:\d+ is down on web-1: Caddy has no certificate/);
  });

  test('keeps its sites after an invalid directive, also through a restart', nightly, async () => {
    configure({ ...sites, 'new.localhost': { service: 'shop', directives: 'nonsense' } });
    await run('reload');
    await agent.process.printed(/unrecognized directive: nonsense/);
    await publish(await serve('v7'));
    await untilServedBy('v7');

    await caddy.kill();
    await untilStatus(/shop is down[\s\S]*Caddy does not answer/);
    await agent.leave();
    await caddy.start();
    await untilServedBy('v7');
  });
});
