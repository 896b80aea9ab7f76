import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { defineHandler, z } from '@tserf/agent/plugin';
import { TestHandler } from '@tserf/agent/testing';
import { expect, onTestFinished, test } from 'vitest';
import { withRestartRemedy } from '../src/executor/restart-remedy.js';
import type { RolloutHost } from '../src/host/host.js';
import { DeclaredServices } from '../src/plugin/declared-services.js';
import type { ResourceHealth } from '../src/resource/resource.js';
import { healthOf, serviceShape } from '../src/resource/service.js';

const { signal } = new AbortController();

/**
 * Creates the health check for a service that redirects to an HTTPS URL where nothing is listening.
 */
async function redirectingService(options: object): Promise<ResourceHealth> {
  const server = createServer((_, response) =>
    response.writeHead(301, { location: 'https://127.0.0.1:1/' }).end(),
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const http = `http://ada:secret@127.0.0.1:${(server.address() as AddressInfo).port}/`;
  return healthOf(z.object(serviceShape).parse({ health: { http, ...options } })) as ResourceHealth;
}

test('a redirect does not make a broken release healthy', async () => {
  const health = await redirectingService({});

  await expect(health.check(signal)).rejects.toThrow(
    /^http:\/\/127\.0\.0\.1:\d+\/: connection refused \(after a redirect/,
  );
});

test('between rollouts, a check that gets no response names the command that restarts the service', async () => {
  const server = createServer(() => undefined);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const http = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const hung = healthOf(z.object(serviceShape).parse({ health: { http, timeout: '50ms' } }));
  const host = { kind: { command: 'deploy', canRestart: true } } as RolloutHost;
  const check = (health: ResourceHealth) => withRestartRemedy(health, host, 'shop').check(signal);

  await expect(check(hung as ResourceHealth)).rejects.toThrow('run "tserf deploy restart shop"');
  await expect(check(await redirectingService({}))).rejects.not.toThrow('restart');
});

test('between rollouts, the checks of a service report its response time and warnings', async () => {
  const health = await redirectingService({ status: 301, every: '20ms' });
  const checks = [health, { ...health, check: async () => ({ warning: 'expires' }) }];
  const plugin = defineHandler({
    name: 'kind',
    on: ['user'],
    async setup({ services }) {
      const shop = { name: 'shop', condition: 'ready', isDrained: false, checks } as const;
      await new DeclaredServices(services).declare([shop]);
      return { onUser: () => undefined };
    },
  });
  await using handler = await TestHandler.start(plugin);

  await expect.poll(() => handler.warnings).toMatchObject([{ name: 'shop' }]);
  expect(handler.services).toMatchObject([{ state: 'up', responseMs: expect.any(Number) }]);
});
