// @module-tag nightly
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { npm, pack, published, withDependencies } from '../../tools/release/npm-packages.mjs';
import { Agent, tserf } from '../harness/agents.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, run } from '../harness/processes.ts';
import { Project } from './project.ts';

/** Packs every published package and installs it into an empty directory. */

const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));
const tool = (path: string) => join(root, 'node_modules', ...path.split('/'));

/** A published build links to the pages in the repository. */
const withRelativeLinks = (text: string) => text.replace(/https:\S+\/docs\//, 'docs/');

const projects = new Map<string, Project>();
let workshop = '';
let tarballs = new Map<string, string>();

beforeAll(async () => {
  workshop = mkdtempSync(join(tmpdir(), 'tserf-packages-'));
  const dirs = published.map(({ dir }) => dir);
  tarballs = await pack(dirs, workshop);
});

afterAll(() => rmSync(workshop, { recursive: true, force: true }));
afterEach(killAll);

describe.each(published)('$name', ({ name }) => {
  test('passes publint and attw', async () => {
    const tarball = tarballs.get(name) as string;

    const publint = await run(process.execPath, [tool('publint/src/cli.js'), tarball, '--strict']);
    expect(publint.code, publint.stdout + publint.stderr).toBe(0);
    const attw = await run(process.execPath, [
      tool('@arethetypeswrong/cli/dist/index.js'),
      tarball,
      '--profile=esm-only',
      '--format=ascii',
    ]);
    expect(attw.code, attw.stdout + attw.stderr).toBe(0);
  });
});

/** pack.test.ts runs the examples of these. */
const mainPackages = ['agent', 'aws-tools', 'cli', 'core', 'docker-tools', 'handlers'];

test.each(published.filter(({ dir }) => !mainPackages.includes(basename(dir))))(
  '$name installs into an empty directory, where the first example in its README runs',
  async ({ name, dir }) => {
    const project = await install(name);
    // The client's example needs an agent at the default address.
    if (name === '@tserf/client') await Agent.start(tserf, { node: 'example', rpcPort: 7373 });

    await project.runExample(`packages/${basename(dir)}/README.md`);
  },
);

test.each([
  ['aws', ['ls'], 'tag_key=cluster tag_value=web'],
  ['docker', ['cluster', 'ls'], 'label=app=web'],
])(
  'tserf ships without the tools for %s, and explains how to install them',
  async (name, args, keys) => {
    const { dir: home } = await install('tserf');
    const tools = `@tserf/${name}-tools`;

    const program = join(home, 'node_modules', '.bin', 'tserf');
    const { code, stderr } = await run(program, [name, ...args]);

    expect(withRelativeLinks(stderr)).toBe(
      `Error: "tserf ${name}" needs the package ${tools}\nWhat to do: install it alongside tserf: see docs/guides/install.md\n`,
    );
    expect(code).toBe(1);

    const address = `provider=${name} ${keys}`;
    const agent = await run(program, ['agent', '-rpc-addr=127.0.0.1:0', `-retry-join=${address}`]);
    expect(withRelativeLinks(agent.stdout)).toContain(
      `'retry_join[0]': provider=${name} needs the package ${tools} (install it alongside tserf: see docs/guides/install.md)`,
    );
    expect(agent.code).toBe(1);
  },
);

test.each([
  ['@tserf/core', 'Cluster'],
  ['@tserf/client', 'Client'],
])(
  'a CommonJS project with TypeScript 5 finds the types of %s, and runs',
  async (name, exported) => {
    const { dir: home } = await install(name);
    const source = join(home, 'legacy.cts');
    writeFileSync(
      source,
      `import { ${exported} } from '${name}';\nconsole.log(${exported}.name);\n`,
    );
    // Use the TypeScript 5 compiler that attw depends on. The repository's own compiler no longer
    // supports the module resolution that `commonjs` implies in version 5.
    const attw = createRequire(tool('@arethetypeswrong/core/package.json'));
    const flags = ['--strict', '--module', 'commonjs', '--target', 'es2022', '--types', 'node'];
    const tsc = [attw.resolve('typescript/bin/tsc'), ...flags, '--typeRoots', tool('@types')];

    const compiled = await run(process.execPath, [...tsc, source]);
    const ran = await run(process.execPath, [join(home, 'legacy.cjs')]);

    expect(compiled).toMatchObject({ code: 0, stdout: '' });
    expect(ran.stdout).toContain(exported);
  },
);

test.each([
  ['@tserf/core', 'Cluster'],
  ['@tserf/client', 'Client'],
])('`require` and `import` of %s return the same classes', async (name, exported) => {
  const program = join((await install(name)).dir, 'both.cjs');
  const comparison = `loaded.${exported} === require('${name}').${exported}`;
  writeFileSync(program, `import('${name}').then((loaded) => console.log(${comparison}));`);

  expect((await run(process.execPath, [program])).stdout).toBe('true\n');
});

// `jest.test.ts` runs Jest itself, which takes too long to install for every change.
test.each(['@tserf/core', '@tserf/client'])(
  '%s has the same exports for a loader that cannot `require` an ES module',
  async (name) => {
    const program = join((await install(name)).dir, 'exports.cjs');
    writeFileSync(program, `console.log(Object.keys(require('${name}')).sort());`);

    const usual = await run(process.execPath, [program]);
    const strict = await run(process.execPath, ['--no-experimental-require-module', program]);

    expect(strict).toMatchObject({ code: 0, stdout: usual.stdout });
  },
);

test('an installed agent serves the dashboard', async () => {
  const program = join((await install('tserf')).dir, 'node_modules', '.bin', 'tserf');
  const address = `127.0.0.1:${await freePort()}`;
  const file = join(workshop, 'dashboard.yaml');
  writeFileSync(file, `http_addr: ${address}`);

  await Agent.start(
    { ...tserf, before: [program] },
    { node: 'installed', flags: [`-config-file=${file}`] },
  );

  expect(await (await fetch(`http://${address}/page.js`)).text()).toContain('Live from');
});

test('an agent-only installation has few third-party packages', async () => {
  const { dir: home } = await install('tserf');

  const lock = readFileSync(join(home, 'node_modules', '.package-lock.json'), 'utf8');
  const names = Object.keys(JSON.parse(lock).packages);
  const others = names.filter((path) => !/node_modules\/(@tserf\/[^/]+|tserf)$/.test(path));
  // Of these packages, eight encrypt secrets (age-encryption and its dependencies), three are
  // croner, p-limit and its queue, and four read releases and show diffs (ignore, yauzl, pend and
  // diff).
  expect(others.length).toBeLessThanOrEqual(42);
});

/** Installs a package into its own project, once. */
async function install(name: string): Promise<Project> {
  const existing = projects.get(name);
  if (existing !== undefined) return existing;
  const project = new Project(workshop);
  const files = withDependencies(name).map((each) => tarballs.get(each.name) as string);
  await npm('install', `--prefix=${project.dir}`, ...files);
  projects.set(name, project);
  return project;
}
