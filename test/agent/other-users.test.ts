// @module-tag ci
// @module-tag needs/root
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { Agent, type CommandLine, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';

/** These users have no accounts. */
const ownerId = 54_341;
const neighborId = 54_342;

const key = Buffer.alloc(32, 1).toString('base64');
const dir = mkdtempSync(join(tmpdir(), 'tserf-other-users-'));
const file = join(dir, 'agent.json');
const owner = tserfAs(ownerId);
const neighbor = tserfAs(neighborId);

afterAll(async () => {
  await killAll();
  for (const path of [dir, `/tmp/tserf-${ownerId}`]) rmSync(path, { recursive: true, force: true });
});

function tserfAs(user: number): CommandLine {
  const asUser = [`--reuid=${user}`, `--regid=${user}`, '--clear-groups', 'env', `HOME=${dir}`];
  return { ...tserf, command: 'setpriv', before: [...asUser, tserf.command, ...tserf.before] };
}

test('once an agent has handlers, other users can only read, and see no command or output', async () => {
  const http = `127.0.0.1:${await freePort()}`;
  const settings = { encrypt_key: key, http_addr: http, data_dir: join(dir, 'data') };
  chownSync(dir, ownerId, ownerId);
  writeFileSync(file, JSON.stringify(settings));
  const agent = await Agent.start(owner, { node: 'web', flags: [`-config-file=${file}`] });
  async function outputOf(user: CommandLine, command: string, ...args: string[]) {
    const { stdout, stderr } = await call(user, command, `-rpc-addr=${agent.rpc}`, ...args);
    return stdout + stderr;
  }
  expect(await outputOf(neighbor, 'keys', '-list')).toContain(key);

  const tagging = `${[tserf.command, ...tserf.before].join(' ')} tags -set ran=yes`;
  const check = { command: 'echo postgres://app:hunter2@db; false', every: '1s' };
  const handlers = [
    { on: 'user:run', script: `${tagging}; echo hunter2; false` },
    { use: '@tserf/handlers/uptime', with: { checks: { db: check } } },
  ];
  writeFileSync(file, JSON.stringify({ ...settings, handlers, startup_grace: '1ms' }));
  await outputOf(owner, 'reload');

  for (const user of [owner, tserf]) expect(await outputOf(user, 'keys', '-list')).toContain(key);
  const refused = [['keys', '-list'], ['event', 'run'], ['tags', '-set', 'a=b'], ['leave']];
  for (const [command = '', ...args] of refused)
    expect(await outputOf(neighbor, command, ...args)).toContain('lacks the permission');
  const posted = await fetch(`http://${http}/api/event`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ name: 'run' }),
  });
  expect(posted.status).toBe(403);

  await outputOf(owner, 'event', 'run');
  await eventually(
    async () => {
      expect((await agent.members(tserf))[0]?.tags).toMatchObject({ ran: 'yes', down: 'db' });
      for (const command of ['handlers', 'uptime'])
        expect(await outputOf(tserf, command)).toContain('hunter2');
    },
    { withinMs: 60_000 },
  );
  for (const command of ['handlers', 'uptime', 'status', 'info', 'members']) {
    const output = await outputOf(neighbor, command, '-format=json');
    expect(() => JSON.parse(output), output).not.toThrow();
    expect(output).not.toContain('hunter2');
  }
  expect(await outputOf(neighbor, 'status')).toMatch(/\bdb\b.*down/);
  for (const path of ['metrics', 'api/state', 'api/history', 'api/services/db', 'api/nodes/web']) {
    const response = await fetch(`http://${http}/${path}`);
    expect(response.status).toBe(200);
    expect(await response.text()).not.toContain('hunter2');
  }
}, 180_000);
