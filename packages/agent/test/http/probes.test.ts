// @module-tag ci
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { freePort } from '../../../../test/harness/ports.js';
import { healthProblems } from '../../src/http/check-settings.js';
import { serve, temporaryDir, tokens } from './served-agent.js';

const ok = { status: 200, text: 'ok\n' };
const alone = { status: 503, text: "not connected to any other member yet: see the agent's log\n" };
const patiently = { timeout: 30_000 };

/** Starts an agent whose seeds may include its own address. */
async function seeded(seeds: (own: string) => string[]) {
  const bind = { host: '127.0.0.1', port: await freePort() };
  return serve({ bind, retryJoin: seeds(`127.0.0.1:${bind.port}`) });
}

/** Returns a provider address that resolves to these addresses. */
function provider(addresses: readonly string[]): string {
  const file = join(temporaryDir(), 'provider.mjs');
  writeFileSync(file, `export default { resolve: () => ${JSON.stringify(addresses)} };`);
  return `provider=${file}`;
}

test('probes need no token, and fail when the agent leaves', async () => {
  const { agent, ask } = await serve({ tokens, httpAddr: '0.0.0.0:0' });
  expect([await ask('/healthz'), await ask('/readyz')]).toEqual([ok, ok]);

  await agent.leave();

  const leaving = { status: 503, text: 'leaving the cluster\n' };
  expect([await ask('/healthz'), await ask('/readyz')]).toEqual([leaving, leaving]);
});

test('health_addr serves the probes and nothing else', async () => {
  const { agent } = await serve({ healthAddr: '127.0.0.1:0' });
  const address = (await agent.stats())['health']?.['address'];
  const status = async (path: string, method = 'GET') =>
    (await fetch(`http://${address}${path}`, { method })).status;

  expect([await status('/healthz'), await status('/readyz?verbose')]).toEqual([200, 200]);
  expect([await status('/metrics'), await status('/public')]).toEqual([404, 404]);
  expect(await status('/healthz', 'POST')).toBe(405);
  await expect(serve({ healthAddr: `${address}` })).rejects.toThrow(
    /health listener .* already in use .*-health-addr/,
  );
});

test('a health_addr without a port is a configuration error', () => {
  expect([...healthProblems({ health_addr: ':7381' })]).toEqual([]);
  expect([...healthProblems({ health_addr: '0.0.0.0' })][0]?.message).toContain('missing port');
});

test.each<[string, (own: string) => string[]]>([
  ['its own address', (own) => [own]],
  ['a provider that finds only itself', (own) => [provider([own])]],
])('an agent whose seed is %s is ready', async (_, seeds) => {
  const { ask } = await seeded(seeds);

  await vi.waitFor(async () => expect(await ask('/readyz')).toEqual(ok), patiently);
});

test.each<[string, (own: string) => string[]]>([
  ['does not resolve', (own) => [own, 'no such host']],
  ['does not answer', (own) => [own, '127.0.0.1:1']],
  ['is a provider that finds nothing', () => [provider([])]],
])('an agent with a seed that %s is alive, but not ready', async (_, seeds) => {
  const { ask } = await seeded(seeds);

  expect([await ask('/readyz'), await ask('/healthz')]).toEqual([alone, ok]);
});

test('an agent with the wrong key is not ready', async () => {
  const seed = await serve({ node: 'seed', encryptionKey: randomBytes(32).toString('base64') });
  const retryJoin = [`127.0.0.1:${seed.agent.local.port}`];
  const { agent, ask } = await serve({
    retryJoin,
    encryptionKey: randomBytes(32).toString('base64'),
  });

  await expect(agent.join(retryJoin)).rejects.toThrow();

  expect(await ask('/readyz')).toEqual(alone);
});

test('an agent whose seeds fail is not ready just because another member has contacted it', async () => {
  const { agent, ask } = await seeded(() => ['no such host']);
  const other = await serve({ node: 'other' });

  await other.agent.join([`127.0.0.1:${agent.local.port}`]);

  await vi.waitFor(() => expect(agent.members()).toHaveLength(2), patiently);
  expect(await ask('/readyz')).toEqual(alone);
});

test('an agent is ready once it has joined, and stays ready when the others are gone', async () => {
  const seed = await serve({ node: 'seed' });
  const retryJoin = [`127.0.0.1:${seed.agent.local.port}`];
  const { agent, ask } = await serve({ retryJoin });
  expect(await ask('/readyz')).toEqual(alone);

  await agent.join(retryJoin);
  await vi.waitFor(async () => expect(await ask('/readyz')).toEqual(ok), patiently);
  await seed.agent.leave();
  await agent.forceLeave('seed', { prune: true });

  await vi.waitFor(() => expect(agent.members()).toHaveLength(1), patiently);
  expect(await ask('/readyz')).toEqual(ok);
});
