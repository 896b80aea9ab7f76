// @module-tag ci
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { devSandbox } from '../harness/dev.ts';
import { root } from '../harness/pages.ts';
import { Running, run } from '../harness/processes.ts';

const tserfDev = [join(root, 'packages/cli/bin/tserf.js'), 'dev'];

const plugin = `import { word } from './word.mjs';
  import { spawn } from 'node:child_process';
  spawn('sleep', ['300']);
  export default { name: 'say', setup: ({ log }) => (log.info(word), { onUser() {} }) };`;

test('the agents follow changes to the files that a plugin imports, even after a broken one', async () => {
  const { dir, env, flags, inSecondTerminal, expectNothingLeft } = await devSandbox();
  const write = (name: string, text: string) => writeFileSync(join(dir, name), text);
  write('say.mjs', plugin);
  write('word.mjs', "export const word = 'one';");
  const args = [...tserfDev, ...flags, '-nodes=2', `-use=${dir}/say.mjs`];
  const dev = new Running(process.execPath, args, env);
  await dev.printed(/dev-2: say: one/);

  write('word.mjs', 'export const word = nothing;');
  await dev.printed(/error +'-use'.* nothing is not defined/);
  write('word.mjs', "export const word = 'two';");
  await dev.printed(/dev-2: say: two/);
  await dev.printed(/the agents have restarted/);

  await inSecondTerminal(dev.stdout, "tserf event -coalesce=false hello '\x1b[2J'");
  await dev.printed(/user +hello \\x1b\[2J\n/);
  dev.signal('SIGINT');
  expect(await dev.exited).toBe(0);
  await expectNothingLeft();
});

test('a configuration lends only its handlers and tags, and even SIGKILL leaves nothing', async () => {
  const { dir, env, flags, expectNothingLeft } = await devSandbox();
  const file = join(dir, 'agent.yaml');
  const settings = {
    node_name: 'web-1',
    tags: { role: 'shop' },
    data_dir: env.HOME,
    handlers: [{ use: '@tserf/handlers/config-push', with: { unsigned: true } }],
  };
  writeFileSync(file, JSON.stringify(settings));
  const args = [...tserfDev, ...flags, '-nodes=1', `-config-file=${file}`];
  const dev = new Running(process.execPath, args, env);

  await dev.printed(/dev-1 +alive .* role=shop/);

  expect(dev.stdout).toContain(`ignores these settings of ${file}: node_name, data_dir\n`);
  await dev.kill();
  await expectNothingLeft();
});

test('an invalid option is reported with the flag that sets it', async () => {
  const { env, flags, expectNothingLeft } = await devSandbox();
  const args = [...tserfDev, ...flags, '-use=@tserf/handlers/uptime', '-with={"cheks":{}}'];

  const { code, stderr } = await run(process.execPath, args, env);

  expect(stderr).toMatch(/'-with\.cheks'.*did you mean 'checks'/);
  expect(code).toBe(1);
  await expectNothingLeft();
});

test('a plugin that only has a schedule asks for -every, which calls it', async () => {
  const { dir, env, flags, expectNothingLeft } = await devSandbox();
  const source = `export default { name: 'tick', onSchedule: (_, { log }) => log.info('tock') };`;
  writeFileSync(join(dir, 'tick.mjs'), source);
  const args = [...tserfDev, ...flags, '-nodes=1', `-use=${dir}/tick.mjs`];

  const refused = await run(process.execPath, args, env);
  const dev = new Running(process.execPath, [...args, '-every=1s'], env);

  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('pass -every') });
  await dev.printed(/dev-1: tick: tock/);
  dev.signal('SIGINT');
  expect(await dev.exited).toBe(0);
  await expectNothingLeft();
});

test("a real server's configuration is refused", async () => {
  const { dir, env, flags } = await devSandbox();
  writeFileSync(join(dir, 'agent.yaml'), 'retry_join: [127.0.0.1:1]');

  const args = [...tserfDev, ...flags, `-config-file=${dir}`];
  const { code, stderr } = await run(process.execPath, args, env);

  expect(stderr).toContain("belongs to a real cluster (it sets 'retry_join')");
  expect(code).toBe(1);
  const onlyHandlers = [...tserfDev, ...flags, '-config-file=/etc/tserf/apps.yaml'];
  expect((await run(process.execPath, onlyHandlers, env)).stderr).toContain('(it is in /etc)');
});

test('a closed pipe leaves nothing', async () => {
  const { env, flags, expectNothingLeft } = await devSandbox();

  await run('sh', ['-c', '"$0" "$@" | true', process.execPath, ...tserfDev, ...flags], env);

  await expectNothingLeft();
});
