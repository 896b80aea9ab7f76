// @module-tag nightly
// Installs tserf from the URL of a repository and from the archive, outside the checkout.
import { execFileSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { npm } from '../../tools/release/npm-packages.mjs';
import { Agent } from '../harness/agents.ts';
import { blocksOf, fileOf, root, saveFile } from '../harness/pages.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, run } from '../harness/processes.ts';

const workshop = realpathSync(mkdtempSync(join(tmpdir(), 'tserf-one-command-')));
/** Has the checkout's files as they are now, whether they are committed or not. */
const repository = join(workshop, 'repository');
const url = `git+${pathToFileURL(repository)}`;
/** npx installs into the cache, which therefore isn't the user's. */
const cache = join(workshop, 'cache');

const guide = join(root, 'docs/guides/install.md');
const { version, engines } = JSON.parse(
  readFileSync(join(root, 'packages/cli/package.json'), 'utf8'),
);

/** Valid as JavaScript and as TypeScript. */
const threadedPlugin = `
  import { isMainThread } from 'node:worker_threads';
  import { defineHandler } from '@tserf/agent/plugin';
  import '@tserf/client';
  import '@tserf/command';
  import '@tserf/core';
  import '@tserf/rollout';
  import '@tserf/signing';

  export default defineHandler({
    name: 'threaded',
    on: ['user:hello'],
    onUser: ({ text }, { log }) => log.info(text + (isMainThread ? '' : ' in a thread')),
  });`;

beforeAll(() => {
  const git = (cwd: string, ...args: string[]) => String(execFileSync('git', args, { cwd }));
  const files = git(root, 'ls-files', '-z', '--cached', '--others', '--exclude-standard');
  for (const file of files.split('\0'))
    if (file !== '' && existsSync(join(root, file)))
      cpSync(join(root, file), join(repository, file));
  git(repository, 'init', '--quiet');
  git(repository, 'add', '--all');
  git(
    repository,
    '-c',
    'user.name=Ada',
    '-c',
    'user.email=ada@example.com',
    'commit',
    '-qm',
    'All',
  );
});
afterAll(() => rmSync(workshop, { recursive: true, force: true }));
afterEach(killAll);

describe("the repository's URL", () => {
  test("installs globally with the guide's command, beside a package that adds a command", async () => {
    const home = newHome();
    const command = /^npm install --global .*git\+URL/m.exec(readFileSync(guide, 'utf8'))?.[0];

    await succeed(home, command?.replace('git+URL', url) ?? 'false');

    await expectReadmeToWork(join(home, 'global/bin/tserf'));
    await succeed(home, 'tserf plugin new -command greeter');
    await succeed(home, 'cd greeter; npm install; npm test; npm pack; npm install -g ./*.tgz');
    expect(await succeed(home, 'tserf greeter -h')).toContain('each node has greeted');
    await succeed(
      home,
      'echo "{ bind: 127.0.0.1, handlers: [use: tserf-greeter] }" > a.yaml; tserf config check a.yaml',
    );
  });

  test('installs into a project that leaves out development dependencies, and stays intact', async () => {
    const home = newHome();

    await succeed(home, `NODE_ENV=production npm install --omit=dev --allow-git=root ${url}`);
    await succeed(home, 'npm install --allow-git=root semver; npm prune --allow-git=root');

    await expectReadmeToWork(join(home, 'node_modules/.bin/tserf'));
  });

  test('runs with npx', async () => {
    const output = await succeed(newHome(), `npx --yes --allow-git=root ${url} version`);

    expect(output).toContain(`${version}\nAgent Protocol`);
    const programs = readdirSync(join(cache, '_npx')).map((dir) =>
      join(cache, '_npx', dir, 'node_modules/.bin/tserf'),
    );
    await expectReadmeToWork(programs.find((path) => existsSync(path)) ?? 'none');
  });

  test('is refused globally without --install-links, which would leave a dead link', async () => {
    const { code, stderr } = await shell(newHome(), `npm install -g --allow-git=root ${url}`);

    expect(stderr).toContain('repeat the command with --install-links');
    expect(code).not.toBe(0);
  });

  test('gives a tserf that says what to do if npm has not built it', async () => {
    const home = newHome();
    // npm 10 would build it in spite of --ignore-scripts, so this is what later versions install.
    for (const file of ['package.json', 'tools/release/installed-tserf.mjs'])
      cpSync(join(repository, file), join(home, file));

    const { code, stderr } = await shell(home, 'tools/release/installed-tserf.mjs version');

    expect(stderr).toContain('--ignore-scripts=false');
    expect(code).toBe(1);
  });
});

describe('the archive', () => {
  let home: string;
  let program: string;

  beforeAll(async () => {
    await succeed(repository, 'npm run archive');
    home = newHome();
    const archive = join(repository, `tserf-complete-${version}.tgz`);
    await succeed(home, `npm install -g --offline --ignore-scripts --cache=empty ${archive}`);
    program = join(home, 'global/bin/tserf');
  });

  test('installs without a registry and without scripts', () => expectReadmeToWork(program));

  test('has the Docker and AWS tools', async () => {
    await succeed(home, 'tserf docker cluster up -h; tserf aws launch -h');
  });

  test('leaves a clone in which npx runs its own tserf, without building', async () => {
    expect(await succeed(repository, 'npx tserf version')).toContain(version);

    expect(existsSync(join(repository, 'installation'))).toBe(false);
  });

  test.each<string>(engines.node.match(/\d+/g))(
    'runs on Node.js %s.0.0, the oldest in `engines`',
    async (oldest) => expectReadmeToWork(program, await installNode(`${oldest}.0.0`)),
  );

  test.each(['20.19.0', '24.24.0'])(
    'names the versions that it needs on Node.js %s',
    async (old) => {
      const { code, stderr } = await run(await installNode(old), [program, 'version']);

      expect(stderr).toBe(`Error: tserf needs Node.js ${engines.node}, but this is ${old}\n`);
      expect(code).toBe(1);
    },
  );
});

/** Runs the README's agent, with the dashboard and plugins of the user's own. */
async function expectReadmeToWork(program: string, node = process.execPath): Promise<void> {
  const home = newHome();
  for (const file of blocksOf('README.md').flatMap((block) => fileOf(block) ?? []))
    saveFile(home, file);
  cpSync(join(home, 'watch.mts'), join(home, `readme.mts`));
  const http = `127.0.0.1:${await freePort()}`;
  const handlers = [{ use: `./readme.mts` }, { use: `./own.mts`, thread: true }];
  const files = {
    [`own.mts`]: threadedPlugin,
    'own.json': JSON.stringify({ http_addr: http, handlers }),
    'site/index.html': 'Hello',
    'banner.txt': 'Welcome',
  };
  for (const [path, text] of Object.entries(files)) saveFile(home, { path, text });

  const agent = await Agent.start(
    { kind: 'tserf', command: node, before: [program] },
    {
      node: 'foo',
      flags: ['agent.yaml', 'own.json'].map((file) => `-config-file=${join(home, file)}`),
      environment: { HOME: home },
    },
  );
  const tserf = (args: string) =>
    succeed(home, `HOME=$PWD TSERF_RPC_ADDR=${agent.rpc} '${node}' '${program}' ${args}`);

  await agent.process.printed(/member-join: foo/);
  await tserf('event hello world');
  await agent.process.printed(/world in a thread/);
  expect(await tserf('uptime')).toContain('foo');
  await tserf('deploy site 1 ./site');
  await tserf('push -path=/banner.txt banner.txt');
  const installed = ['site/current/index.html', 'banner.txt'].map((path) =>
    readFileSync(join(home, 'tserf-trial', path), 'utf8'),
  );
  expect(installed).toEqual(['Hello', 'Welcome']);
  expect(await (await fetch(`http://${http}/page.js`)).text()).toContain('Live from');
  await tserf('leave');
  expect(await agent.process.exited).toBe(0);
}

/** Creates an empty project, whose directory `global` is npm's global prefix. */
function newHome(): string {
  const home = mkdtempSync(join(workshop, 'home-'));
  writeFileSync(join(home, 'package.json'), '{}');
  mkdirSync(join(home, 'global/lib'), { recursive: true });
  return home;
}

/** Runs a script as in a user's terminal, without what `npm test` has put in the environment. */
function shell(home: string, script: string) {
  const inherited = Object.keys(process.env).filter((name) =>
    /^(npm_(?!config_(registry|userconfig|cafile|\w*proxy)$)|NODE_ENV$|TSERF_IS_BUILT$)/.test(name),
  );
  const path = process.env['PATH']?.split(':').filter((dir) => !dir.endsWith('node_modules/.bin'));
  return run('bash', ['-ec', `cd '${home}'\n${script}`], {
    ...Object.fromEntries(inherited.map((name) => [name, undefined])),
    PATH: [join(home, 'global/bin'), dirname(process.execPath), ...(path ?? [])].join(':'),
    npm_config_prefix: join(home, 'global'),
    npm_config_cache: cache,
    npm_config_prefer_offline: 'true',
    npm_config_audit: 'false',
    // Any request for a tserf package fails.
    'npm_config_@tserf:registry': 'none',
  });
}

async function succeed(home: string, script: string): Promise<string> {
  const { code, stdout, stderr } = await shell(home, script);
  expect(code, `${script}\n${stdout}${stderr}`).toBe(0);
  return stdout + stderr;
}

async function installNode(nodeVersion: string): Promise<string> {
  const name = `node-${process.platform}-${process.arch}`;
  const dir = join(workshop, `node-${nodeVersion}`);
  await npm('install', '--prefer-offline', `--prefix=${dir}`, `${name}@${nodeVersion}`);
  return join(dir, 'node_modules', name, 'bin/node');
}
