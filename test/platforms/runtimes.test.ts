// @module-tag weekly
// @module-tag needs/bun-and-deno
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { bunPath, denoPath } from '../../tools/test/components.mjs';
import { Agent, type CommandLine, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll, Running } from '../harness/processes.ts';

const runtimes = [
  // Without this flag, Bun would download any package that it cannot find.
  { name: 'Bun', command: bunPath, flags: ['--no-install'] },
  { name: 'Deno', command: denoPath, flags: ['run', '--allow-all', '--no-lock'] },
];
const environment = { DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };
const key = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-runtimes-'));
});
afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

describe.each(runtimes)('on $name', ({ name, command, flags }) => {
  const line: CommandLine = { kind: 'tserf', command, before: [...flags, ...tserf.before] };

  function startAgent(config: object): Promise<Agent> {
    const file = join(dir, 'agent.json');
    writeFileSync(file, JSON.stringify({ data_dir: dir, ...config }));
    return Agent.start(line, { node: 'guest', flags: [`-config-file=${file}`], environment });
  }

  test('@tserf/core joins an encrypted cluster, answers a query, receives an event and leaves', async () => {
    const seed = await Agent.start(tserf, { node: 'seed', flags: [`-encrypt=${key}`] });
    const snapshot = join(dir, 'snapshot');
    const args = [
      ...flags,
      join(import.meta.dirname, 'fixtures/member.mjs'),
      seed.gossip,
      key,
      snapshot,
    ];
    const guest = new Running(command, args, environment);
    await guest.printed(/started/);

    expect(await query(tserf, seed, 'echo', 'hello')).toContain('guest heard hello');
    await call(tserf, 'event', `-rpc-addr=${seed.rpc}`, 'deploy', 'v1');

    expect(await guest.exited, guest.stderr).toBe(0);
    expect(guest.stdout).toContain('received deploy v1');
    expect(readFileSync(snapshot, 'utf8')).toContain(`alive: seed ${seed.gossip}`);
    await eventually(async () => expect(await seed.statuses()).toMatchObject({ guest: 'left' }), {
      withinMs: 60_000,
    });
  });

  test('the agent warns, runs scripts and a built-in plugin, and leaves', async () => {
    const agent = await startAgent({
      event_handlers: ['query:echo=cat; echo done >&2'],
      handlers: [{ use: '@tserf/handlers/uptime' }],
    });

    expect(agent.process.stdout).toContain(`the agent is designed for Node.js. On ${name},`);
    expect(await query(line, agent, 'echo', 'hello')).toContain("'guest': hello\ndone");
    expect(await query(line, agent, 'memory')).toContain('GiB used');
    expect(await agent.leave()).toBe(0);
  });

  test('the agent refuses to run a plugin in a thread', async () => {
    writeFileSync(join(dir, 'plugin.mjs'), `export default { name: 'plugin', onUser() {} };`);

    const starting = startAgent({ handlers: [{ use: './plugin.mjs', thread: true }] });

    await expect(starting).rejects.toThrow(
      `threads require Node.js, but the agent is running on ${name}`,
    );
  });
});

async function query(line: CommandLine, agent: Agent, ...args: string[]): Promise<string> {
  const flags = [`-rpc-addr=${agent.rpc}`, '-node=guest', '-timeout=60s', '-early'];
  return (await call(line, 'query', ...flags, ...args)).stdout;
}
