// @module-tag nightly
// Tests plugins and commands with a globally installed tserf. All files are outside the repository,
// so there is no `node_modules` above them.
import { existsSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { copyInstalledPackages } from '@tserf/docker-tools/installed-packages';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { root } from '../../tools/build/setup.mjs';
import { npm, pack, withDependencies } from '../../tools/release/npm-packages.mjs';
import { Agent, type CommandLine } from '../harness/agents.ts';
import { countCopies, listingModules, loadedModules } from '../harness/loaded-modules.ts';
import { blocksOf, fileOf } from '../harness/pages.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';

const workshop = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-global-')));
const prefix = join(workshop, 'prefix');
/** The directory that a .deb or an .rpm installs as /usr/lib/tserf. */
const systemPackage = join(workshop, 'usr-lib-tserf');

const imports = `
  import { defineHandler, runJob, z } from '@tserf/agent/plugin';
  import '@tserf/command';
  import '@tserf/rollout';
  import '@tserf/signing';`;

const plugin = `${imports}
  export default defineHandler({
    name: 'greeter',
    options: z.strictObject({ greeting: z.string().default('hello') }),
    async setup({ options, log, signal }) {
      const job = new URL('./job.mjs', import.meta.url);
      log.info('job says ' + (await runJob(job, 'echo', options.greeting, { signal })));
      return { onUser() {} };
    },
  });`;

const job = `
  import { errorText } from '@tserf/agent/job';
  export const echo = (text) => errorText(new Error(text));`;

const command = `${imports}
  import { defineCommand } from '@tserf/command';
  export const command = defineCommand({
    usage: 'greet',
    description: 'Greets.',
    flags: {},
    async run({ io }) {
      io.stdout.write(z.string().parse('hello'));
      return 0;
    },
  });`;

/** Returns the files of a package that contains the plugin and a command. */
function packageFiles(name: string, range: string): Record<string, string> {
  const manifest = {
    name,
    version: '1.0.0',
    type: 'module',
    exports: { '.': './plugin.mjs', './commands': './commands.mjs' },
    tserf: { commands: { [name]: { summary: 'Greets', export: './commands' } } },
    peerDependencies: { '@tserf/agent': range },
    peerDependenciesMeta: { '@tserf/agent': { optional: true } },
  };
  return {
    'package.json': JSON.stringify(manifest),
    'plugin.mjs': plugin,
    'job.mjs': job,
    'commands.mjs': command,
  };
}

/** Returns the files of a package that throws if it is loaded. */
function decoy(name: string): Record<string, string> {
  const manifest = { name, version: '0.1.0', exports: { '.': './a.mjs', './*': './a.mjs' } };
  return {
    [`node_modules/${name}/package.json`]: JSON.stringify(manifest),
    [`node_modules/${name}/a.mjs`]: 'throw new Error("a decoy was loaded");',
  };
}

function writeFiles(dir: string, files: Readonly<Record<string, string>>): string {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text);
  }
  return dir;
}

/**
 * Writes a configuration with one handler, plus any other files next to it, and returns its path.
 */
function configure(entry: object, files: Readonly<Record<string, string>> = {}): string {
  const dir = mkdtempSync(join(workshop, 'config-'));
  const config = JSON.stringify({ data_dir: join(dir, 'data'), handlers: [entry] });
  writeFiles(dir, { ...files, 'agent.json': config });
  return join(dir, 'agent.json');
}

const loneFiles = { 'plugin.mjs': plugin, 'job.mjs': job };

beforeAll(async () => {
  const dirs = [
    ...withDependencies('tserf').map(({ dir }) => dir),
    writeFiles(join(workshop, 'greet'), packageFiles('greet', '>=0.1.0')),
    writeFiles(join(workshop, 'future'), packageFiles('future', '^99.0.0')),
  ];
  const tarballs = await pack(dirs, workshop);
  await npm('install', '--global', '--prefer-offline', `--prefix=${prefix}`, ...tarballs.values());
  await copyInstalledPackages([join(root, 'packages/cli')], systemPackage);
});
afterAll(() => rmSync(workshop, { recursive: true, force: true }));
afterEach(killAll);

test('a plugin package installs no agent of its own', async () => {
  const home = writeFiles(join(workshop, 'home'), { 'package.json': '{}' });

  await npm('install', `--prefix=${home}`, join(workshop, 'greet-1.0.0.tgz'));

  expect(existsSync(join(home, 'node_modules/greet'))).toBe(true);
  expect(existsSync(join(home, 'node_modules/@tserf'))).toBe(false);
});

test('the package of docs/guides/writing-commands.md adds a signed command', async () => {
  const blocks = blocksOf('docs/guides/writing-commands.md');
  const steps = blocks.map((block) => {
    const file = fileOf(block);
    if (file !== undefined) return `cat > ${file.path} <<'X'\n${file.text}X\n`;
    return block.language === 'sh' ? block.text : '';
  });
  const rpcAddress = `127.0.0.1:${await freePort()}`;
  const addresses = `-bind=127.0.0.1:${await freePort()} -rpc-addr=${rpcAddress}`;
  const script = steps.join('').replace('-bind=127.0.0.1', addresses);
  const home = mkdtempSync(join(workshop, 'page-'));

  const { code, stdout, stderr } = await run('bash', ['-ec', `cd '${home}'\n${script}`], {
    PATH: [join(prefix, 'bin'), dirname(process.execPath), process.env['PATH']].join(':'),
    npm_config_prefix: prefix,
    npm_config_prefer_offline: 'true',
    'npm_config_@tserf:registry': 'http://127.0.0.1:1',
    TSERF_RPC_ADDR: rpcAddress,
  });

  expect(stdout, stderr).toContain(blocks.find(({ language }) => language === '')?.text);
  expect(stderr).toContain('Signing backup.orders@tserf');
  expect(code, stdout + stderr).toBe(0);
});

describe('plugins', () => {
  const node = process.execPath;
  const lineOf = (modules: string): CommandLine => ({
    kind: 'tserf',
    command: node,
    before: [join(modules, 'tserf/bin/tserf.js')],
  });
  const global = lineOf(join(prefix, 'lib/node_modules'));
  const packaged = lineOf(join(systemPackage, 'node_modules'));
  const tserf = (...args: readonly string[]) => run(node, [...global.before, ...args]);

  async function startAgent(line: CommandLine, file: string): Promise<Agent> {
    const agent = await Agent.start(listingModules(line), {
      node: 'a',
      flags: [`-config-file=${file}`],
    });
    await agent.process.printed(/job says hello/);
    return agent;
  }

  test.each([
    ['npm', global],
    ['a system package', packaged],
  ])(
    'a standalone plugin file and its job import the packages installed by %s',
    async (_, line) => {
      const agent = await startAgent(line, configure({ use: './plugin.mjs' }, loneFiles));

      const copies = countCopies(await loadedModules(agent.process));

      expect(copies).toEqual({ zod: 1, engine: 1, core: 1, agent: 1, signing: 1 });
    },
  );

  test('a standalone plugin file runs in a thread', async () => {
    await startAgent(global, configure({ use: './plugin.mjs', thread: true }, loneFiles));
  });

  test('a globally installed plugin package runs', async () => {
    await startAgent(global, configure({ use: 'greet' }));
  });

  test("a plugin gets the agent's packages even if it has its own", async () => {
    const files = { ...loneFiles, ...decoy('@tserf/agent'), ...decoy('@tserf/rollout') };

    await startAgent(packaged, configure({ use: './plugin.mjs' }, files));
  });

  test('a tserf package missing from the installation is never loaded from a parent directory', async () => {
    const shared = writeFiles(mkdtempSync(join(workshop, 'shared-')), decoy('@tserf/extra'));
    await copyInstalledPackages([join(root, 'packages/cli')], join(shared, 'tserf'));
    const files = { ...loneFiles, 'plugin.mjs': `import '@tserf/extra'; ${plugin}` };
    const { before } = lineOf(join(shared, 'tserf/node_modules'));

    const file = configure({ use: './plugin.mjs' }, files);
    const { stdout, stderr } = await run(node, [...before, 'config', 'check', file]);

    expect(stdout + stderr).toContain("Cannot find package '@tserf/extra'");
  });

  test('tserf config check validates the options of a standalone plugin file', async () => {
    const file = configure({ use: './plugin.mjs', with: { greting: 'hi' } }, loneFiles);

    const { code, stdout, stderr } = await tserf('config', 'check', file);

    expect(stdout + stderr).toContain("did you mean 'greeting'?");
    expect(code).toBe(1);
  });

  test('tserf dev runs a standalone plugin file', async () => {
    const file = join(writeFiles(mkdtempSync(join(workshop, 'dev-')), loneFiles), 'plugin.mjs');
    const args = ['dev', '-nodes=1', '-plain', `-use=${file}`];
    for (const kind of ['gossip', 'rpc', 'http']) args.push(`-${kind}-port=${await freePort()}`);

    await new Running(node, [...global.before, ...args]).printed(/job says hello/);
  });

  test("a third-party command gets the CLI's packages even if it has its own", async () => {
    writeFiles(join(prefix, 'lib/node_modules/greet'), decoy('@tserf/command'));

    expect(await tserf('greet')).toEqual({ code: 0, stdout: 'hello', stderr: '' });
  });

  test.each([
    ['plugin', () => ['config', 'check', configure({ use: 'future' })]],
    ['command', () => ['future']],
  ])(
    'a %s that requires a different version is rejected, and the error shows both versions',
    async (_, args) => {
      const { code, stdout, stderr } = await tserf(...args());

      expect(stdout + stderr).toMatch(
        /it needs @tserf\/agent \^99\.0\.0, but this tserf installation provides \d+\.\d+/,
      );
      expect(code).toBe(1);
    },
  );
});
