// @module-tag ci
// @module-tag needs/caches
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster } from '@tserf/core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, recentOutput, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';

const keys = Array.from({ length: 100 }, (_, index) => `key-${index}`);

/** A Redis server that is a member of the cluster. */
interface Cache {
  readonly name: string;
  readonly port: number;
  readonly member: Cluster;
}

let dir: string;
let agent: Agent;
let proxyPort: number;
const caches: Cache[] = [];

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-cache-pool-'));
  proxyPort = await freePort();
  writeFileSync(join(dir, 'restart.sh'), restartScript(await freePort()));
  writeFileSync(join(dir, 'agent.yaml'), agentConfig());
  agent = await Agent.start(tserf, {
    node: 'app',
    flags: ['-profile=local', `-config-file=${join(dir, 'agent.yaml')}`],
  });
});

afterAll(async () => {
  await Promise.all(caches.map(({ member }) => member.shutdown()));
  await killAll();
  await run('sh', ['-c', `kill "$(cat ${dir}/pid)"`]);
  rmSync(dir, { recursive: true, force: true });
});

test('keys stay on their servers when another server joins or leaves', async () => {
  await Promise.all(['cache-1', 'cache-2', 'cache-3'].map(startCache));
  await proxyUses('3 servers (cache-1, cache-2, cache-3)');
  const before = await placeKeys();
  expect(new Set(before.values()).size).toBe(3);

  await startCache('cache-0');
  await proxyUses('4 servers (cache-0, cache-1, cache-2, cache-3)');
  const during = await placeKeys();
  const moved = keys.filter((key) => during.get(key) !== before.get(key));
  expect(new Set(moved.map((key) => during.get(key)))).toEqual(new Set(['cache-0']));

  await caches.find(({ name }) => name === 'cache-0')?.member.leave();
  await proxyUses('3 servers (cache-1, cache-2, cache-3)');
  expect(await placeKeys()).toEqual(before);
});

async function startCache(name: string): Promise<void> {
  const port = await freePort();
  const server = new Running('redis-server', ['--port', String(port), '--save', '']);
  await server.printed(/Ready to accept connections/);
  const tags = { role: 'cache', redis: String(port) };
  const member = await Cluster.start({
    node: name,
    bind: '127.0.0.1:0',
    profile: 'local',
    join: [agent.gossip],
    tags,
  });
  caches.push({ name, port, member });
}

/** Waits until twemproxy has been restarted with these servers. */
async function proxyUses(servers: string): Promise<void> {
  await eventually(
    async () => {
      const lines = agent.process.stdout.split('\n').filter((line) => line.includes('twemproxy: '));
      expect(lines.at(-1), recentOutput([agent])).toContain(servers);
      expect(await redis(proxyPort, 'set', 'probe', '1')).toBe('OK');
    },
    { withinMs: 60_000 },
  );
}

/** Writes all keys through twemproxy. Resolves to the server that holds each key. */
async function placeKeys(): Promise<Map<string, string>> {
  for (const { port } of caches) await redis(port, 'flushall');
  await redis(proxyPort, 'mset', ...keys.flatMap((key) => [key, 'value']));
  const places = new Map<string, string>();
  for (const { name, port } of caches)
    for (const key of (await redis(port, 'keys', 'key-*')).split('\n'))
      if (key !== '') places.set(key, name);
  expect(places.size).toBe(keys.length);
  return places;
}

async function redis(port: number, ...command: readonly string[]): Promise<string> {
  return (await run('redis-cli', ['-p', String(port), ...command])).stdout.trim();
}

/**
 * Returns a script that restarts twemproxy. It waits for the old process to exit, because the port
 * is not free until then.
 */
function restartScript(statsPort: number): string {
  return `
if test -e ${dir}/pid; then
  kill "$(cat ${dir}/pid)"
  timeout 30 sh -c 'while kill -0 "$(cat ${dir}/pid)"; do sleep 0.05; done'
fi
exec nutcracker -d -c "$1" -p ${dir}/pid -o ${dir}/log -a 127.0.0.1 -s ${statsPort}
`;
}

function agentConfig(): string {
  return `
handlers:
  - use: "@tserf/handlers/cache-pool"
    thread: true
    with:
      select: { role: cache }
      port: redis
      redis: true
      listen: 127.0.0.1:${proxyPort}
      file: ${dir}/nutcracker.yml
      reload: sh ${dir}/restart.sh {}
`;
}
