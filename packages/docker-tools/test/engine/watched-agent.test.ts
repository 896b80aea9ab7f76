import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { createClient } from '../../src/engine/client.js';
import { watchedAgent } from '../../src/engine/watched-agent.js';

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
