// @module-tag ci
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, expect, test } from 'vitest';
import { tserf } from '../harness/agents.ts';
import { freePort } from '../harness/ports.ts';
import { Running } from '../harness/processes.ts';

// Under `node --watch`, Node.js posts messages of its own from every worker thread.

const dir = mkdtempSync(join(tmpdir(), 'tserf-watch-mode-'));
let watcher: Running;
afterEach(async () => {
  watcher.signal('SIGTERM');
  await watcher.exited;
});
afterAll(() => rmSync(dir, { recursive: true }));

function watch(...args: readonly string[]): Running {
  watcher = new Running(process.execPath, ['--watch', ...args]);
  return watcher;
}

test('a service with the library runs under node --watch', async () => {
  const program = join(import.meta.dirname, '../harness/fixtures/library-member.mjs');

  const service = watch(program, '--node=solo', '--bind=127.0.0.1:0', '--calls');

  await service.printed(/call succeeded|Failed running/);
  expect(service.stdout + service.stderr).not.toContain('Failed running');
});

test('an agent with a threaded plugin runs under node --watch', async () => {
  const plugin = join(dir, 'plugin.mjs');
  const config = join(dir, 'agent.json');
  writeFileSync(
    plugin,
    "export default { name: 'threaded', onMembers: (_, { log }) => log.info('handled in a thread') };",
  );
  writeFileSync(
    config,
    JSON.stringify({ data_dir: dir, handlers: [{ use: plugin, thread: true }] }),
  );
  const flags = [`-bind=127.0.0.1:${await freePort()}`, `-rpc-addr=127.0.0.1:${await freePort()}`];

  const agent = watch(...tserf.before, 'agent', `-config-file=${config}`, ...flags);

  await agent.printed(/handled in a thread|Failed running/);
  expect(agent.stdout + agent.stderr).not.toMatch(/Failed running|TypeError/);
});

test('tserf simulate runs under node --watch', async () => {
  const command = watch(...tserf.before, 'simulate', '-nodes=5');

  await command.printed(/(Completed|Failed) running/);
  expect(command.stdout).toContain('Completed running');
});
