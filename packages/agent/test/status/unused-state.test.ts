// @module-tag ci
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { hostname, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { handlerConfig } from '../../src/handlers/handler-config.js';
import { startAgent } from '../../src/main/start-agent.js';
import { describeUnusedState } from '../../src/status/unused-state.js';
import { eventually } from '../running.js';

function dataDirWith(...paths: readonly string[]): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-unused-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const path of paths) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), '');
  }
  return dir;
}

test("a node's own state, other files and what every agent writes are not unused state", async () => {
  const dir = dataDirWith(
    'new/.node-records',
    'new/secret.key',
    'keyring',
    'never-started/secret.key',
    'idle/.node-records',
  );

  expect(await describeUnusedState(join(dir, 'new'))).toBeUndefined();
  expect(await describeUnusedState(join(dir, 'missing', 'new'))).toBeUndefined();
});

test('an agent warns about the state that it had under another host name', async () => {
  const dataDir = dataDirWith('old-host/.node-records', 'old-host/deploy/secrets-shop.json');
  const address = { host: '127.0.0.1', port: 0 };
  const handlers = [handlerConfig({ script: 'exit 0', on: 'user' }, dataDir)];
  let log = '';

  const agent = await startAgent(
    { node: hostname(), bind: address, rpcAddr: '127.0.0.1:0', dataDir, handlers },
    { onLog: (record) => (log += JSON.stringify(record)) },
  );
  onTestFinished(() => agent.shutdown());

  await eventually(() => log.includes('unused-state'));
  expect(log).toContain('old-host is not used');
});
