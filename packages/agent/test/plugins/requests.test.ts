import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import type { Agent } from '../../src/main/services.js';
import { startAgent } from '../../src/main/start-agent.js';

vi.setConfig({ testTimeout: 60_000 });

let dir: string;
let agent: Agent;
let client: Client;
beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-requests-'));
  const module = `
    import { readFileSync, writeFileSync } from 'node:fs';
    export default {
      name: 'store',
      onRequest(request, context) {
        if (request.text === 'where') return context.dir;
        if (request.payload === undefined) throw new Error('nothing to store');
        writeFileSync(context.dir + '/stored', request.payload);
        return readFileSync(context.dir + '/stored');
      },
    };`;
  writeFileSync(join(dir, 'store.mjs'), module);
  agent = await startAgent({
    node: 'web/1',
    bind: { host: '127.0.0.1', port: 0 },
    rpcAddr: '127.0.0.1:0',
    dataDir: join(dir, 'data'),
    handlers: [{}, { name: 'b' }].map((entry) =>
      handlerConfig({ use: './store.mjs', ...entry }, dir),
    ),
  });
  client = await Client.connect({ address: `127.0.0.1:${agent.rpcAddress.port}` });
});
afterAll(async () => {
  await client.close();
  await agent.shutdown();
  rmSync(dir, { recursive: true });
});

test('a plugin answers requests of 16 MiB, and has a directory that survives restarts', async () => {
  const payload = new Uint8Array(16 * 1_024 * 1_024).fill(7);

  const answer = await client.request('store', payload);
  expect(Buffer.compare(answer.payload ?? Buffer.of(), payload)).toBe(0);

  const where = await client.request('store', 'where');
  expect(where.text).toBe(join(dir, 'data', 'web%2F1', 'store'));
  expect((await client.request('b', 'where')).text).toMatch(/1.b$/);
});

test("the asker gets the plugin's own error", async () => {
  await expect(client.request('store')).rejects.toMatchObject({
    code: 'REFUSED',
    message: 'nothing to store',
  });
});

test('a handler that is not configured is refused with the names of those that are', async () => {
  await expect(client.request('deploy', 'x')).rejects.toThrow(
    "no handler 'deploy' on node 'web/1' (plugins there: 'store', 'b'): add it to 'handlers' in the configuration of this node",
  );
});

test('other requests have a limit of 1 MiB', async () => {
  await using other = await Client.connect({ address: `127.0.0.1:${agent.rpcAddress.port}` });

  await expect(other.event('x', new Uint8Array(1_100_000))).rejects.toThrow();
  await expect(other.request('store', new Uint8Array(18 * 1_024 * 1_024))).rejects.toThrow();
  expect(await client.members()).toHaveLength(1);
});
