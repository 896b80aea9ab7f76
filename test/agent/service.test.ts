// @module-tag ci
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';

const dir = mkdtempSync(join(tmpdir(), 'service-'));
afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true, force: true });
});

test('an agent writes a PID file, sets its process name, and keeps running when its output is closed', async () => {
  const pidFile = join(dir, 'agent.pid');
  const agent = await Agent.start(tserf, { node: 'a', flags: [`-pidfile=${pidFile}`] });
  expect(readFileSync(pidFile, 'utf8')).toBe(`${agent.process.pid}\n`);
  expect(readFileSync(`/proc/${agent.process.pid}/comm`, 'utf8')).toBe('tserf\n');

  agent.process.child.stdout?.destroy();
  agent.process.child.stderr?.destroy();
  // Each event makes the agent write a log line.
  for (const name of ['one', 'two']) {
    expect(await call(tserf, 'event', `-rpc-addr=${agent.rpc}`, name)).toMatchObject({ code: 0 });
  }

  expect(await agent.statuses()).toEqual({ a: 'alive' });
  agent.process.signal('SIGINT');
  expect(await agent.process.exited).toBe(0);
  expect(existsSync(pidFile)).toBe(false);
});

test.runIf(process.platform === 'linux')(
  'an agent keeps running when it cannot write its output to a full disk',
  async () => {
    const rpc = `127.0.0.1:${await freePort()}`;
    const flags = ['-node=a', `-bind=127.0.0.1:${await freePort()}`, `-rpc-addr=${rpc}`];
    const agent = new Running('/bin/sh', [
      '-c',
      'exec "$@" >/dev/full 2>/dev/full',
      'sh',
      tserf.command,
      ...tserf.before,
      'agent',
      ...flags,
    ]);

    await expect
      .poll(async () => (await call(tserf, 'members', `-rpc-addr=${rpc}`)).stdout, {
        timeout: 60_000,
      })
      .toMatch(/^a .*alive/);
    agent.signal('SIGUSR1');
    agent.signal('SIGHUP');
    expect((await call(tserf, 'event', `-rpc-addr=${rpc}`, 'deploy')).code).toBe(0);
    agent.signal('SIGINT');

    expect(await agent.exited).toBe(0);
    // A command fails if it cannot write its output.
    const answer = await run('/bin/sh', [
      '-c',
      'exec "$@" >/dev/full',
      'sh',
      tserf.command,
      ...tserf.before,
      'version',
    ]);
    expect(answer.code).toBe(1);
  },
);
