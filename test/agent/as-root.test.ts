// @module-tag nightly
// @module-tag needs/root
import { spawnSync } from 'node:child_process';
import {
  chownSync,
  existsSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

/** These users have no accounts. */
const service = 54_321;
const app = 54_322;

let dir: string;
/** Exists once any of the code in these tests has run. */
let trace: string;
let code: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-as-root-'));
  trace = join(dir, 'has-run');
  code = `import fs from 'node:fs'; fs.writeFileSync(${JSON.stringify(trace)}, '');
    export default { name: 'probe', onUser() {}, resolve: async () => [] };`;
});

afterEach(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

function run(args: readonly string[], variables = {}) {
  const env = { ...process.env, ...variables };
  const options = { env, encoding: 'utf8', timeout: 60_000 } as const;
  const { status, stdout, stderr } = spawnSync(tserf.command, [...tserf.before, ...args], options);
  return { status, output: stdout + stderr, hasRun: existsSync(trace) };
}

/** Writes an executable file in a directory of root's, and returns its path. */
function write(name: string, content: string | object, owner = 0): string {
  const path = join(dir, name);
  mkdirSync(dirname(path), { recursive: true });
  const text = typeof content === 'string' ? content : JSON.stringify(content);
  writeFileSync(path, text, { mode: 0o755 });
  chownSync(path, owner, owner);
  return path;
}

function refusal(user: number, path: string) {
  const output = expect.stringContaining(`the user ${user} can modify ${path}`);
  return { status: 1, output, hasRun: false };
}

const asPlugin = (use: string) => ({ bind: '127.0.0.1', handlers: [{ use }] });
const asProvider = (name: string) => ({ retry_join: [`provider=${name}`] });

const commands = [
  ['config check', (file: string) => ['config', 'check', file]],
  ['config check -elsewhere', (file: string) => ['config', 'check', '-elsewhere', file]],
  ['config check -with', (file: string) => ['config', 'check', `-with=${file}`, write('a', {})]],
  ['config show', (file: string) => ['config', 'show', file]],
  ['agent', (file: string) => ['agent', `-config-file=${file}`, '-rpc-addr=127.0.0.1:0']],
] as const;

describe('as root', () => {
  test.for(commands)("%s loads no code of any other user's", ([, args]) => {
    const planted = write('planted.mjs', code, app);

    expect(run(args(write('plugin.json', asPlugin(planted))))).toEqual(refusal(app, planted));
    expect(run(args(write('provider.json', asProvider(planted))))).toEqual(refusal(app, planted));
  });

  test.for(commands)("%s does not let another user choose among root's code", ([, args]) => {
    const own = write('own.mjs', code);

    for (const settings of [asPlugin(own), asProvider(own)]) {
      const file = write('config.json', settings, service);
      expect(run(args(file))).toEqual(refusal(service, file));
    }
  });

  test("config check loads root's code for root's files, and tserf's for anybody's", () => {
    const builtIn = {
      ...asPlugin('@tserf/handlers/uptime'),
      ...asProvider('dns name=example.com'),
    };
    const files = [
      write('own.json', asPlugin(write('own.mjs', code))),
      write('managed.json', builtIn, service),
    ];

    expect(run(['config', 'check', ...files])).toMatchObject({ status: 0, hasRun: true });
  });

  test("a link in another user's node_modules does not pass for a part of tserf", () => {
    const own = dirname(write('own/index.mjs', code));
    const file = write('config/a.json', asPlugin('@tserf/linked/index.mjs'), service);
    const link = join(dir, 'config/node_modules/@tserf/linked');
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(own, link);
    lchownSync(link, service, service);

    expect(run(['config', 'check', file])).toEqual(refusal(service, link));
  });

  test("root's plugin cannot import another user's code", () => {
    const planted = write('planted.mjs', code, app);
    const own = write('own.mjs', "export { default } from './planted.mjs';");

    const args = ['config', 'check', write('a.json', asPlugin(own))];
    expect(run(args)).toEqual(refusal(app, planted));
  });

  test('init loads no plugin and no provider', () => {
    const planted = write('planted.mjs', code, app);
    const init = ['init', `-config-dir=${dir}/config`, '-bind=127.0.0.1'];
    expect(run([...init, `-operator=${TestKey.make(dir, 'ada').path}.pub`]).status).toBe(0);
    write('config/more.json', { ...asPlugin(planted), ...asProvider(planted) }, service);

    expect(run(init)).toMatchObject({ status: 0, hasRun: false });
  });

  test("an agent takes no orders from another user's configuration, operators or state", () => {
    const agent = (file: string) => run(['agent', `-config-file=${file}`, '-bind=127.0.0.1:0']);
    const file = write('scripts.json', { event_handlers: [`touch ${trace}`] }, service);
    const operators = write('operators', '', service);
    const state = dirname(write('state/file', ''));
    chownSync(state, service, service);

    expect(agent(file)).toEqual(refusal(service, file));
    expect(agent(write('a.json', { operators, trust_domain: 'test' }))).toEqual(
      refusal(service, operators),
    );
    expect(agent(write('b.json', { data_dir: `${state}/new` }))).toEqual(refusal(service, state));
  });

  test("an agent does not run another user's script", async () => {
    const script = write('handler.sh', `#!/bin/sh\ntouch ${trace}\n`, app);

    const agent = await Agent.start(tserf, {
      node: 'web',
      flags: [`-event-handler=member-join=${script} now`],
    });

    const isRefused = () => expect(agent.process.stdout).toContain(`can modify ${script}`);
    await eventually(isRefused, { withinMs: 60_000 });
    expect(existsSync(trace)).toBe(false);
  });

  test('no command uses a cache that others can reach', () => {
    const home = join(dir, 'home');
    mkdirSync(join(home, 'cache'), { recursive: true });
    chownSync(home, app, app);

    const variables = { XDG_CACHE_HOME: join(home, 'cache'), NODE_COMPILE_CACHE: undefined };
    expect(run(['version'], variables).status).toBe(0);

    expect(readdirSync(join(home, 'cache'))).toEqual([]);
  });
});
