import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-plugins-'));
  symlinkSync(join(root, 'node_modules'), join(dir, 'node_modules'));
});
afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

test('an agent exits soon after leaving, even if a file read hangs', async () => {
  const pipe = join(dir, 'pipe');
  execFileSync('mkfifo', [pipe]);
  writeFileSync(
    join(dir, 'stuck.mjs'),
    `import { open } from 'node:fs';
     open('${pipe}', () => {}); // Waits until another program writes.
     export default { name: 'stuck', onUser() {} };`,
  );
  writeFileSync(join(dir, 'agent.yaml'), 'handlers: [{ use: ./stuck.mjs }]\n');
  const flags = [`-config-file=${join(dir, 'agent.yaml')}`];
  const agent = await Agent.start(tserf, { node: 'web-1', flags });

  agent.process.signal('SIGINT');

  // Older versions of Node.js lack `process.execve`, so there the agent can only exit by killing
  // itself.
  const execve = execFileSync(tserf.command, ['-p', 'typeof process.execve'], { encoding: 'utf8' });
  expect(await agent.process.exited).toBe(execve.includes('function') ? 0 : 137);
});

test("a plugin that allocates a lot doesn't make the agent's young generation grow", async () => {
  writeFileSync(
    join(dir, 'churn.mjs'),
    `import { setImmediate } from 'node:timers/promises';
     import { getHeapSpaceStatistics } from 'node:v8';
     const survivors = [];
     export default {
       name: 'churn',
       async onUser(_, { log }) {
         for (let turn = 0; turn < 2_000; turn += 1) {
           survivors[turn % 50] = Array.from({ length: 1_000 }, (_, index) => ({ turn, index }));
           await setImmediate();
         }
         const young = getHeapSpaceStatistics().find((space) => space.space_name === 'new_space');
         log.info(\`young generation: \${young.space_size} bytes\`);
       },
     };`,
  );
  writeFileSync(join(dir, 'agent.yaml'), 'handlers: [{ use: ./churn.mjs }]\n');
  const flags = [`-config-file=${join(dir, 'agent.yaml')}`];
  const agent = await Agent.start(tserf, { node: 'web-1', flags });

  await call(tserf, 'event', '-coalesce=false', `-rpc-addr=${agent.rpc}`, 'churn');

  const report = /young generation: (\d+)/;
  await eventually(() => expect(agent.process.stdout).toMatch(report), { withinMs: 60_000 });
  // Without a limit, it reaches at least 32 MiB.
  expect(Number(report.exec(agent.process.stdout)?.[1])).toBeLessThanOrEqual(16 * 2 ** 20);
});

test("an uncaught error from a listener of watchOwners names that listener's plugin", async () => {
  const plugin = (name: string, listener: string) => {
    const file = join(dir, `${name}.mjs`);
    const setup = `setup: ({ watchOwners }) => void watchOwners({}, () => { ${listener} })`;
    writeFileSync(file, `export default { name: '${name}', ${setup} };`);
    return { use: file };
  };
  const handlers = [
    plugin('innocent', ''),
    plugin('guilty', "void Promise.reject(new Error('no'));"),
  ];
  writeFileSync(join(dir, 'watchers.json'), JSON.stringify({ data_dir: dir, handlers }));

  const agent = await Agent.start(tserf, {
    node: 'watchers',
    flags: [`-config-file=${join(dir, 'watchers.json')}`],
  });

  const [line] = await agent.process.printed(/Uncaught error.*/);
  expect(line).toBe("Uncaught error in plugin 'guilty': Error: no");
});

test('a misbehaving plugin stops neither the agent nor the other plugins', async () => {
  writeFileSync(
    join(dir, 'hostile.mjs'),
    `import { defineHandler } from '@tserf/agent/plugin';
     setInterval(() => {}, 1_000); // never cleared
     setTimeout(() => { throw new Error('thrown after loading'); });
     export default defineHandler({
       name: 'hostile',
       onUser({ name }) {
         if (name === 'exit') process.exit(3);
         if (name === 'throw') throw new Error('thrown');
         if (name === 'later') setTimeout(() => { throw new Error('thrown later'); }, 1);
         if (name === 'reject') void Promise.reject(new Error('rejected'));
         if (name === 'socket') process.getBuiltinModule('node:net').connect(1, '127.0.0.1');
         if (name === 'hang') return new Promise(() => {});
       },
     });`,
  );
  writeFileSync(
    join(dir, 'agent.yaml'),
    `handlers:
  - use: ./hostile.mjs
  - use: "@tserf/handlers/uptime"
`,
  );
  const agent = await Agent.start(tserf, {
    node: 'web-1',
    flags: [`-config-file=${join(dir, 'agent.yaml')}`],
  });

  for (const name of ['exit', 'throw', 'later', 'reject', 'socket', 'hang'])
    await call(tserf, 'event', '-coalesce=false', `-rpc-addr=${agent.rpc}`, name);

  for (const line of [
    "Error invoking plugin 'hostile': a plugin must not call process.exit",
    "Error invoking plugin 'hostile': thrown",
    "Uncaught error in plugin 'hostile': Error: thrown later",
    "Uncaught error in plugin 'hostile': Error: rejected",
    "Uncaught error in plugin 'hostile': Error: connect ECONNREFUSED",
    'Uncaught error, probably in a plugin: Error: thrown after loading',
  ])
    await eventually(() => expect(agent.process.stdout).toContain(line), { withinMs: 60_000 });
  const handlers = await call(tserf, 'handlers', `-rpc-addr=${agent.rpc}`);
  expect(handlers.stdout).toMatch(/uncaught_errors\D+3/);
  const load = await call(
    tserf,
    'query',
    '-timeout=60s',
    '-early',
    `-rpc-addr=${agent.rpc}`,
    'load',
  );
  expect(load.stdout).toMatch(/Response from 'web-1': .* on \d+ cores/);

  agent.process.signal('SIGINT');
  expect(await agent.process.exited).toBe(0);
});

test('a threaded plugin harms neither the agent nor other plugins, and handlers reports what happened', async () => {
  const release = join(dir, 'release');
  const plugins = {
    blocked: `const { existsSync } = process.getBuiltinModule('fs'); while (!existsSync('${release}'));`,
    endless: 'for (;;) log.info(event.name);',
    hungry: 'const all = []; for (;;) all.push(new Array(10_000).fill(all.length));',
    leaving: 'process.reallyExit(3);',
    silent: 'return new Promise(() => {});',
    fine: '',
  };
  const entries = Object.entries(plugins).map(([name, body]) => {
    const file = `${name}.mjs`;
    writeFileSync(
      join(dir, file),
      `export default { name: '${name}', onUser(event, { log }) { ${body} } };`,
    );
    const timeout = name === 'endless' || name === 'silent' ? ', timeout: 1s' : '';
    return `  - { use: ./${file}, thread: true${timeout} }\n`;
  });
  const file = join(dir, 'agent.yaml');
  writeFileSync(file, `handlers:\n${entries.join('')}  - use: "@tserf/handlers/uptime"\n`);
  const agent = await Agent.start(tserf, { node: 'web-1', flags: [`-config-file=${file}`] });
  const neighbour = await Agent.start(tserf, { node: 'web-2' });
  await neighbour.join(agent);
  const rpc = `-rpc-addr=${agent.rpc}`;
  const states = async () => {
    const { stdout } = await call(tserf, 'handlers', '-format=json', rpc);
    const { handlers } = JSON.parse(stdout) as { handlers: { name: string }[] };
    return Object.fromEntries(handlers.map((handler) => [handler.name, handler]));
  };

  await call(tserf, 'event', '-coalesce=false', rpc, 'go');

  const restarted = { state: 'idle', counters: { thread_exits: 1 } };
  const withinMs = 60_000;
  await eventually(
    async () =>
      expect(await states()).toMatchObject({
        blocked: { state: 'running' },
        fine: { state: 'idle', succeeded: 1 },
      }),
    { withinMs },
  );
  const load = await call(tserf, 'query', '-timeout=60s', '-early', '-node=web-1', rpc, 'load');
  expect(load.stdout).toMatch(/Response from 'web-1': .* on \d+ cores/);
  expect(await neighbour.statuses()).toEqual({ 'web-1': 'alive', 'web-2': 'alive' });
  writeFileSync(release, '');
  await eventually(
    async () =>
      expect(await states()).toMatchObject({
        blocked: { state: 'idle', succeeded: 1 },
        endless: { ...restarted, timed_out: 1 },
        hungry: { ...restarted, failed: 1 },
        leaving: { ...restarted, failed: 1 },
        silent: { timed_out: 1 },
      }),
    { withinMs },
  );
  const exits = agent.process.stdout.match(/The thread of plugin .*/g)?.join('\n');
  expect(exits).toContain("'endless' exited: it kept running after its timeout");
  expect(exits).toContain("'hungry' exited: it needed more than 256 MiB of memory");
  expect(exits).toMatch(/'leaving' exited: .*exited with code: 3/);

  await call(tserf, 'event', '-coalesce=false', rpc, 'go');
  await eventually(
    async () => expect(await states()).toMatchObject({ endless: { timed_out: 2 } }),
    { withinMs },
  );
  agent.process.signal('SIGINT');
  expect(await agent.process.exited).toBe(0);
});

test('config check exits even if a plugin leaves a timer running', async () => {
  const plugin = 'setInterval(() => {}, 1_000); export default { name: "timer", onUser() {} };';
  writeFileSync(join(dir, 'timer.mjs'), plugin);
  const file = join(dir, 'agent.yaml');
  writeFileSync(file, 'bind: 127.0.0.1\nhandlers: [{ use: ./timer.mjs }]');

  const { stdout } = await call(tserf, 'config', 'check', file);

  expect(stdout).toBe(`${file}: ok\n`);
});
