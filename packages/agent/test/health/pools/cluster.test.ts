import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { leaseProtocol } from '../../../src/leases/protocol.js';
import { TestCluster } from '../../../src/testing/index.js';

const plugin = `export default {
  name: 'proxy',
  setup({ self, services, supervise }) {
    if (self.name === 'web') {
      services.report('shop');
      supervise('asking', async () => void (await services.routing('shop')), { wait: 200 });
    } else {
      const servers = [{ node: 'web', state: 'rejected', reason: 'no route' }];
      services.watchPool('proxy', () => ({ service: 'shop', state: 'up', servers }));
    }
    return { stop() {} };
  },
};`;

test("a pool in a worker thread lowers another node's availability", {
  tags: ['ci'],
}, async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-pools-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'proxy.mjs');
  writeFileSync(path, plugin);
  const cluster = await TestCluster.start(path, { nodes: ['lb', 'web'], entry: { thread: true } });
  onTestFinished(() => cluster.stop());

  const input = { keys: [], services: ['shop'] };
  const survey = () =>
    cluster.node('lb').ask(leaseProtocol.queries.survey, input, { nodes: ['web'] });
  const services = [{ availability: 'down', reason: 'proxy on lb rejects it: no route' }];
  await vi.waitFor(
    async () => expect(await survey()).toMatchObject([{ output: { services } }]),
    30_000,
  );
});
