import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running } from '../harness/processes.ts';

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-handlers-'));
});
afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

const read = (name: string): string => {
  const file = join(dir, name);
  return existsSync(file) ? readFileSync(file, 'utf8') : '';
};

test('the example handlers update a list of web servers, deploy, and answer queries', async () => {
  cpSync(join(root, 'examples/handlers'), dir, { recursive: true });
  const gossip = `127.0.0.1:${await freePort()}`;
  const rpc = `127.0.0.1:${await freePort()}`;
  const flags = [`-bind=${gossip}`, `-rpc-addr=${rpc}`];
  const agent = [tserf.command, ...tserf.before, 'agent', '-config-file=agent.yaml', ...flags];
  const balancer = new Running(
    '/bin/sh',
    ['-c', 'cd "$1"; shift; exec "$@"', 'sh', dir, ...agent],
    { PATH: `${join(root, 'node_modules/.bin')}:${process.env['PATH']}` },
  );
  await balancer.printed(/Log data will now stream in/);
  // A stale entry, as if a server had failed while the agent was down.
  writeFileSync(join(dir, 'backends.txt'), 'web-0 127.0.0.9\n');

  const web = await Agent.start(tserf, {
    node: 'web-1',
    tags: { role: 'web' },
    flags: [`-join=${gossip}`],
  });
  await eventually(() => expect(read('backends.txt')).toBe('web-1 127.0.0.1\n'), {
    withinMs: 60_000,
  });

  await call(tserf, 'event', `-rpc-addr=${rpc}`, 'deploy', 'v1.2');
  await eventually(() => expect(read('version.txt')).toBe('v1.2\n'), { withinMs: 60_000 });
  const query = (name: string) => {
    const flags = [`-rpc-addr=${rpc}`, '-node=balancer', '-timeout=60s', '-early'];
    return call(tserf, 'query', ...flags, name);
  };
  const load = await query('load');
  expect(load.stdout).toMatch(/Response from 'balancer': .* load averages?: /);
  const disk = await query('disk');
  expect(disk.stdout).toContain("Response from 'balancer': Filesystem ");
  const { stdout } = await call(tserf, 'info', `-rpc-addr=${rpc}`, '-format=json');
  expect(JSON.parse(stdout)).toMatchObject({
    event_handlers: { 'query:load': 'uptime', 'member-join:': './backends.sh' },
  });

  await web.leave();
  await eventually(() => expect(read('backends.txt')).toBe(''), { withinMs: 60_000 });
});

test('an agent with hanging scripts answers queries, leaves, and kills the scripts of `handlers:`', async () => {
  const config = join(dir, 'agent.yaml');
  const hanging = (file: string) =>
    `trap "" TERM; sleep 1000 & echo $$ $! >${join(dir, file)}; wait; sleep 1000`;
  const settings = {
    event_handlers: [`member-join=${hanging('theirs')}`, 'query:load=echo fine'],
    handlers: [{ name: 'hang', script: hanging('ours'), on: '*' }],
  };
  writeFileSync(config, JSON.stringify(settings));
  const agent = await Agent.start(tserf, { node: 'a', flags: [`-config-file=${config}`] });
  await eventually(() => expect(read('ours') && read('theirs')).not.toBe(''), { withinMs: 60_000 });
  const children = childrenOf(agent.process.pid);
  const [ours, theirs] = ['ours', 'theirs'].map((file) => read(file).trim().split(' ').map(Number));

  const answer = await call(
    tserf,
    'query',
    `-rpc-addr=${agent.rpc}`,
    '-timeout=60s',
    '-early',
    'load',
  );
  expect(answer.stdout).toContain("Response from 'a': fine");
  expect(await agent.leave()).toBe(0);

  try {
    await eventually(
      () =>
        expect(children.filter(isRunning)).toEqual(children.filter((pid) => theirs?.includes(pid))),
      { withinMs: 60_000 },
    );
    expect(ours?.filter(isRunning)).toEqual([]);
    expect(theirs?.every(isRunning)).toBe(true);
  } finally {
    for (const pid of theirs ?? []) process.kill(pid, 'SIGKILL');
  }
});

test.each([
  ['1', 'unset'],
  ['4', '4'],
])('with MALLOC_ARENA_MAX=%s for the agent, it is %s for scripts', async (value, seen) => {
  await Agent.start(tserf, {
    node: 'a',
    flags: [`-event-handler=member-join=echo \${MALLOC_ARENA_MAX-unset} >${join(dir, 'seen')}`],
    environment: { MALLOC_ARENA_MAX: value },
  });

  await eventually(() => expect(read('seen')).toBe(`${seen}\n`), { withinMs: 60_000 });
});

const hasProc = existsSync(`/proc/${process.pid}`);

/** Lists a process's children. Returns none if there is no /proc, as on macOS. */
function childrenOf(pid: number): number[] {
  if (!hasProc) return [];
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && statOf(Number(name))?.[1] === String(pid))
    .map(Number);
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0) && statOf(pid)?.[0] !== 'Z';
  } catch {
    return false;
  }
}

/**
 * Returns the fields of /proc/PID/stat, starting with the state, or `undefined` if the process does
 * not exist.
 */
function statOf(pid: number): string[] | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    return stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  } catch {
    return undefined;
  }
}
