import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import cachePool from '../../../src/cache-pool/index.js';
import dns from '../../../src/dns/index.js';
import { ZoneUpdater } from '../../../src/dns/update/zone-updater.js';
import loadBalancer from '../../../src/load-balancer/index.js';

vi.mock('../../../src/dns/update/connection.js', () => ({
  DnsConnection: class {
    close() {}
  },
}));

let hasJoined: boolean;
beforeEach(() => {
  hasJoined = true;
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] });
});
afterEach(() => void vi.useRealTimers());

const tags = { role: 'web' };

test.each([
  ['twemproxy', cachePool, (file: string) => ({ file, validate: 'true' })],
  ['a list', cachePool, (json: string) => ({ json })],
  [
    'nginx',
    loadBalancer,
    (file: string) => ({ nginx: { file, validate: 'true', reload: 'true' } }),
  ],
])(
  'a node that has not found its cluster adds itself to %s, and removes nobody',
  async (_, plugin, target) => {
    const dir = mkdtempSync(join(tmpdir(), 'tserf-pool-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const file = join(dir, 'pool');
    const options = { select: tags, port: 80, ...target(file) };
    const members = [
      testMember({ name: 'web 1', address: '10.0.0.1', tags }),
      testMember({ name: 'web-2', address: 'fd00::2', tags }),
    ];
    async function written(given: object): Promise<string> {
      const handler = await TestHandler.start(
        plugin as typeof cachePool,
        {
          options,
          hasJoined: () => hasJoined,
          ...given,
        } as never,
      );
      await vi.advanceTimersByTimeAsync(3_000);
      await vi.waitFor(() => expect(handler.log.join()).toMatch(/\d servers? \(/), {
        timeout: 10_000,
      });
      await handler.stop();
      return readFileSync(file, 'utf8');
    }
    const complete = await written({ members, tags });
    await written({ members });

    hasJoined = false;

    expect(await written({ tags })).toBe(complete);
  },
);

test('a node cleans up the DNS records of others only once it has found its cluster', async () => {
  const report = { added: 0, deleted: 0, foreign: [], omitted: [] };
  const update = vi.spyOn(ZoneUpdater.prototype, 'update').mockResolvedValue(report);
  const refresh = vi.spyOn(ZoneUpdater.prototype, 'refresh');
  const key = { name: 'ddns', secret: Buffer.alloc(32).toString('base64') };
  hasJoined = false;
  const options = { zone: 'cluster.test', update: { server: '127.0.0.1:53', key } };
  const handler = await TestHandler.start(dns, { options, hasJoined: () => hasJoined });

  await vi.advanceTimersByTimeAsync(900_000);
  expect(update).toHaveBeenCalled();
  expect(refresh).not.toHaveBeenCalled();

  hasJoined = true;
  await vi.advanceTimersByTimeAsync(40_000);
  expect(refresh).toHaveBeenCalled();
  await handler.stop();
});
