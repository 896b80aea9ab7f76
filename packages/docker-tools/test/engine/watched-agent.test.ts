import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { createClient } from '../../src/engine/client.js';
import { routedAgent, watchedAgent } from '../../src/engine/watched-agent.js';

/** A fake engine that only responds to `GET /_ping`, and only while `isAlive` is set. */
async function slowEngine() {
  const state = { isAlive: true, pings: 0 };
  const waiting: ServerResponse[] = [];
  const server = createServer((request, response) => {
    if (request.url !== '/_ping') waiting.push(response);
    else if (state.isAlive) response.end(`OK ${++state.pings}`);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  const route = { kind: 'tcp', host: '127.0.0.1', port } as const;
  const endpoint = { host: `tcp://127.0.0.1:${port}`, name: 'NAME', env: {}, route };
  const ping = () =>
    fetch(`http://127.0.0.1:${port}/_ping`, { signal: AbortSignal.timeout(1_000) });
  return { docker: createClient(endpoint, watchedAgent(endpoint, ping, 20)), state, waiting };
}

test('a slow request does not fail while the engine responds to pings', async () => {
  const { docker, state, waiting } = await slowEngine();

  const answer = docker.info();
  await expect.poll(() => state.pings).toBeGreaterThan(3);
  waiting[0]?.setHeader('content-type', 'application/json').end('{"Name":"slow"}');

  expect(await answer).toEqual({ Name: 'slow' });
  // No requests are in flight anymore.
  const { pings } = state;
  await new Promise((resolve) => setTimeout(resolve, 100));
  expect(state.pings - pings).toBeLessThan(2);
});

test('all requests fail when the engine has stopped responding', async () => {
  const { docker, state } = await slowEngine();
  const answers = Promise.allSettled([docker.info(), docker.getEvents(), docker.listContainers()]);
  await expect.poll(() => state.pings).toBeGreaterThan(0);

  state.isAlive = false;

  const error = expect.objectContaining({
    code: 'UNREACHABLE',
    message: 'the Docker Engine at NAME has stopped responding',
  });
  expect(await answers).toEqual([1, 2, 3].map(() => ({ status: 'rejected', reason: error })));
});

describe('connections through the docker CLI', () => {
  /** A fake engine behind a fake CLI. It answers pings at once, and leaves the rest to the test. */
  async function remoteEngine() {
    const connections: Socket[] = [];
    const dead = new Set<Socket>();
    const waiting: ServerResponse[] = [];
    const server = createServer((request, response) => {
      if (dead.has(request.socket)) request.socket.destroy();
      else if (request.url === '/_ping') response.end('OK');
      else waiting.push(response);
    }).on('connection', (socket) => connections.push(socket));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    const dir = mkdtempSync(join(tmpdir(), 'tserf-cli-'));
    const relay = `process.stdin.pipe(net.connect(${port}, "127.0.0.1")).pipe(process.stdout)`;
    const script = `#!/bin/sh\nexec '${process.execPath}' -e '${relay}'\n`;
    writeFileSync(join(dir, 'docker'), script, { mode: 0o755 });
    const route = { kind: 'cli' } as const;
    const endpoint = { host: 'ssh://far', name: 'NAME', env: { PATH: dir }, route };
    const agent = routedAgent(endpoint);
    onTestFinished(() => {
      agent.destroy();
      server.close();
      rmSync(dir, { recursive: true });
    });
    const docker = createClient(endpoint, agent);

    /** Sends a request, and resolves once the engine has received it. */
    const begin = async () => {
      const answer = docker.info();
      await expect.poll(() => waiting.length, { timeout: 10_000 }).toBe(1);
      return { answer, response: waiting.pop() as ServerResponse };
    };
    /** The client only finds out that a connection is dead when it next uses it. */
    const breakSilently = () => {
      for (const connection of connections) dead.add(connection);
    };
    return { docker, connections, begin, breakSilently };
  }

  test('are reused, also after the engine has rejected a request', async () => {
    const { docker, connections, begin } = await remoteEngine();
    const rejected = await begin();
    rejected.response.writeHead(500).end();
    await expect(rejected.answer).rejects.toMatchObject({ code: 'FAILED' });

    await docker.ping();

    expect(connections).toHaveLength(1);
  });

  test.each([
    ['before', () => {}],
    ['during', (response: ServerResponse) => response.write('{')],
  ])('are not reused if they were idle when another broke %s its response', async (_, send) => {
    const { docker, begin, breakSilently } = await remoteEngine();
    const broken = await begin();
    await docker.ping();

    breakSilently();
    send(broken.response);
    broken.response.socket?.end();

    await expect(broken.answer).rejects.toMatchObject({ code: 'UNREACHABLE' });
    expect(String(await docker.ping())).toBe('OK');
  });

  test('are not reused if their response was still on its way when another broke', async () => {
    const { docker, begin, breakSilently } = await remoteEngine();
    const broken = await begin();
    const late = await begin();

    breakSilently();
    broken.response.destroy();
    await expect(broken.answer).rejects.toMatchObject({ code: 'UNREACHABLE' });
    late.response.end('{}');
    await late.answer;

    expect(String(await docker.ping())).toBe('OK');
  });
});
