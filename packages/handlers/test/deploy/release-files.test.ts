// @module-tag ci
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { removeDir } from '@tserf/agent/experimental';
import type { VersionSpec } from '@tserf/rollout';
import { readDirectory } from '@tserf/rollout/commands';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { manageResource } from '../../../rollout/src/plugin/manage-resource.js';
import { type AppOptions, optionsSchema } from '../../src/deploy/app/options.js';
import type { Privacy } from '../../src/deploy/app/readers.js';
import { type AppFiles, createApp } from '../../src/deploy/create-app.js';
import { kind } from '../../src/deploy/protocol.js';
import { limits, readTree, testDir, testStore, unprivileged, writeTree } from '../shared/files.js';
import { testSpec } from '../shared/rollouts.js';
import { appContext, appFiles } from './app-context.js';

vi.mock('@tserf/agent/experimental', async (original) => {
  const actual = await original<{ removeDir: typeof removeDir }>();
  return { ...actual, removeDir: vi.fn(actual.removeDir), syncTree: async () => {} };
});
vi.mock('node:fs/promises', async (original) => {
  const actual = await original<{ rename: typeof rename }>();
  return { ...actual, rename: vi.fn(actual.rename) };
});

const store = await testStore();
const { signal } = new AbortController();
const step = { signal, sources: [], enter() {} };
const log = { debug() {}, info() {}, warn: vi.fn(), error() {} };
const files = { 'app.js': 'app', 'lib/a.js': 'a', 'lib/b.js': 'b', start: '→ app.js' };

let root: string;
let dir: string;
let state: AppFiles;
beforeEach(async () => {
  vi.resetAllMocks();
  root = testDir();
  state = await appFiles(root);
  dir = join(root, 'srv', 'shop');
});

/** Opens the app as a freshly started agent would. */
function open(
  options: object = {},
  secrets: Record<string, string> = {},
  given: Parameters<typeof appContext>[0] = {},
) {
  const { shop } = optionsSchema.parse({ apps: { shop: { dir, ...options } } }).apps;
  const resource = manageResource(
    createApp(appContext({ log, secrets, ...given }), shop as AppOptions, state),
    kind,
    store,
  );
  return {
    ...resource,
    async deploy(spec: VersionSpec): Promise<void> {
      expect(await resource.refuses(spec)).toBeUndefined();
      await resource.prepare(spec, step);
      await resource.activate(spec, step);
      await resource.confirm?.(spec);
      await resource.prune([spec]);
    },
  };
}

function specFor(version: string, texts: Record<string, string> = files): VersionSpec {
  const source = fs.mkdtempSync(join(root, 'source-'));
  writeTree(source, texts);
  const manifest = store.add(readDirectory(source, limits));
  return testSpec({ resource: 'shop', version, content: { manifest }, atMs: 1e12 });
}

const current = (path = '') => join(dir, 'current', path);
const releases = () => fs.readdirSync(join(dir, 'releases')).sort();

test("a release and its parent directories are readable regardless of umask, and its files have the spec's timestamp", async () => {
  const spec = specFor('1');
  const umask = process.umask(0o077);

  await open()
    .deploy(spec)
    .finally(() => process.umask(umask));

  for (const path of [join(root, 'srv'), dir, join(dir, 'releases'), current(), current('lib')])
    expect(fs.statSync(path).mode & 0o777, path).toBe(0o755);
  expect(fs.statSync(current('app.js'))).toMatchObject({ mode: 0o100644, mtimeMs: 1e12 });
});

test('a release that comes back looks new to caches, but shared files do not', async () => {
  const app = open({ shared: ['uploads'], build: 'echo > built.css' });
  const first = specFor('1');
  const second = specFor('2');
  const modifiedMs = (path: string) => fs.statSync(current(path)).mtimeMs;
  await app.deploy(first);
  fs.writeFileSync(current('uploads/a'), '');
  const uploadedMs = modifiedMs('uploads/a');
  await app.deploy(second);

  await app.deploy({ ...first, id: 'rollback', atMs: 1.5e12 });
  expect(['lib/a.js', 'built.css', 'uploads/a'].map(modifiedMs)).toEqual([
    1.5e12,
    1.5e12,
    uploadedMs,
  ]);

  await app.restore(second, step);
  expect(modifiedMs('lib/a.js')).toBeGreaterThan(1.5e12);
});

test.for([
  ['run', { runtime: 'systemd' }],
  ['image', { runtime: 'container', image: 'shop' }],
] as const)(
  "an app that was started with '%s' must be removed before it changes kind",
  async ([key, location]) => {
    const active = {
      version: '1',
      content: {},
      location,
      shared: [],
      writable: [],
      stop_timeout: 30_000,
      env: {},
      privacy: 'public' as const,
      secrets: {},
    };
    await state.settings.write({ active, healthy: [] });

    expect(await open().refuses(specFor('2'))).toContain(`shop was started with '${key}'`);

    await state.settings.delete();
    expect(await open().refuses(specFor('2'))).toBeUndefined();
  },
);

describe('shared directories', () => {
  const read = (path: string) => fs.readFileSync(join(dir, path), 'utf8');

  test('outlive releases, and are not drift', async () => {
    const app = open({ shared: ['var/uploads'], keep: 2 });
    const specs = ['1', '2', '3'].map((version) =>
      specFor(version, {
        'var/uploads/logo': `logo ${version}`,
        [`var/uploads/new/${version}`]: '',
      }),
    );

    for (const spec of specs) {
      await app.deploy(spec);
      fs.appendFileSync(join(dir, 'current/var/uploads/photo'), spec.version);
      await app.confirm?.(spec);
      await app.prune([spec]);
      expect(await app.verify?.(spec, signal)).toBeUndefined();
    }

    expect(fs.readdirSync(join(dir, 'releases'))).toEqual(['2', '3']);
    expect(read('current/var/uploads/photo')).toBe('123');
    // A release can add files to a shared directory, but never overwrites existing ones.
    expect(read('current/var/uploads/logo')).toBe('logo 1');
    expect(fs.readdirSync(join(dir, 'shared/var/uploads/new'))).toEqual(['1', '2', '3']);
  });

  test('keep their files, and the deploy names those that the release would have changed', async () => {
    const app = open({ shared: ['assets'] });
    const remark = vi.fn();
    await app.deploy(specFor('1', { 'assets/manifest.json': '1', 'assets/logo': 'logo' }));

    const next = specFor('2', { 'assets/manifest.json': '2', 'assets/logo': 'logo' });
    await app.prepare(next, { ...step, remark });

    expect(remark.mock.calls).toEqual([
      [expect.stringMatching(/^did not replace assets\/manifest\.json, because .*'shared'/)],
    ]);
  });

  test('adopt the files that the running release has accumulated', async () => {
    const spec = specFor('1', { 'uploads/.keep': '' });
    await open().deploy(spec);
    fs.writeFileSync(join(dir, 'current/uploads/photo'), 'photo');
    const app = open({ shared: ['uploads'] });
    expect(await app.difference?.(spec)).toContain("restart pending: 'shared' changed");

    await app.deploy(spec);

    expect(read('shared/uploads/photo')).toBe('photo');
  });

  test('are not deleted through a link above them', async () => {
    writeTree(join(dir, 'shared'), { 'var/uploads/photo': 'photo' });
    const app = open({ shared: ['var/uploads'], links: ['shared'] });

    await expect(app.deploy(specFor('1', { var: '→ ../../shared/var' }))).rejects.toThrow(
      'a directory above it is a link',
    );

    expect(read('shared/var/uploads/photo')).toBe('photo');
  });

  test('are not filled through a link in them', async () => {
    writeTree(root, { 'agent/config': '', 'srv/shop/shared/uploads/out': `→ ${root}/agent` });
    const spec = specFor('1', { 'uploads/out/operators': 'my key' });

    await expect(open({ shared: ['uploads'] }).deploy(spec)).rejects.toMatchObject({
      message: expect.stringContaining("linking 'shared'"),
      output: expect.stringContaining('uploads/out is a link'),
    });

    expect(fs.readdirSync(join(root, 'agent'))).toEqual(['config']);
  });

  test.for([
    { 'a/b/c/d/e': '', uploads: '→ a/b/c/d', leak: '→ uploads/../../../..' },
    { 'uploads/here': '→ .' },
  ])('do not let the links in %j escape the release', async (texts) => {
    const deployed = open({ shared: ['uploads'] }).deploy(specFor('1', texts));

    await expect(deployed).rejects.toThrow(/the link \S+ cannot be checked/);

    expect(releases()).toEqual([]);
  });
});

describe('build', () => {
  test('runs once, before the release is activated, and its changes are not drift', async () => {
    const app = open({ build: 'echo $MODE >> app.js', env: { MODE: 'fast' } });
    const spec = specFor('1', files);

    await app.prepare(spec, step);
    expect(fs.existsSync(join(dir, 'current'))).toBe(false);
    await app.deploy(spec);

    expect(fs.readFileSync(join(dir, 'current/app.js'), 'utf8')).toBe('appfast\n');
    expect(await app.verify?.(spec, signal)).toBeUndefined();
  });

  test('starts over with fresh files after a failure, and does not print secrets', async () => {
    const spec = specFor('1', files);
    const failing = open({ build: 'rm app.js; echo $TOKEN; exit 1' }, { TOKEN: 'hunter2' });
    await expect(failing.deploy(spec)).rejects.toMatchObject({ output: '***' });

    await open({ build: 'cp app.js built' }).deploy(spec);

    expect(fs.readFileSync(join(dir, 'current/built'), 'utf8')).toBe('app');
  });
});

test('a migration that is killed has an unknown outcome, unlike one that fails', async () => {
  const spec = specFor('1', files);
  const migrate = async (options: object) => {
    const app = open(options);
    await app.prepare(spec, step);
    return app.migrate?.(spec, step).catch((error) => error.name);
  };

  expect(await migrate({ migrate: 'exit 1' })).toBe('StepError');
  expect(await migrate({ migrate: 'kill -9 $$' })).toBe('InterruptedStepError');
  expect(await migrate({ migrate: 'sleep 9', command_timeout: '50ms' })).toBe(
    'InterruptedStepError',
  );
});

describe('links', () => {
  const through = `${'a/'.repeat(15)}${'../'.repeat(15)}etc/passwd`;

  test.for([
    ['leak', '/etc/passwd'],
    ['leak', '../../secret'],
    ['leak', 'a/../../secret'],
    ['leak', '../../shared-not/x'],
    ['leak', through],
    ['...', through],
  ])('%s → %s is refused before anything is written', async ([name = '', target]) => {
    const spec = specFor('1', { 'etc/passwd': '', a: '→ .', [name]: `→ ${target}` });
    const app = open({ links: ['shared'] });
    const message = `the link ${name} points outside the release`;

    await expect(app.prepare(spec, step)).rejects.toThrow(message);
    expect(`${(await app.preview?.(spec, step))?.problem}`).toContain(message);
    expect(fs.existsSync(dir)).toBe(false);
  });

  test('may point to the paths in the option, or dangle inside the release', async () => {
    const links = { uploads: `→ ${dir}/shared/uploads`, all: '→ ../../shared', later: '→ none' };
    const spec = specFor('1', links);

    await expect(open({ links: ['shared/uploads'] }).deploy(spec)).rejects.toThrow('the link all');
    await open({ links: ['shared'] }).deploy(spec);

    expect(readTree(current())).toEqual(links);
  });

  test("are resolved from the app's real directory", async () => {
    fs.mkdirSync(join(root, 'disk', 'shop'), { recursive: true });
    writeTree(root, { 'srv/shop': '→ ../disk/shop' });
    const spec = specFor('1', { data: '→ ../../../data' });

    await expect(open({ links: ['../data'] }).deploy(spec)).rejects.toThrow(`${root}/disk/data`);
  });
});

describe('a damaged release', () => {
  test('is detected and repaired, keeping added files and a copy of replaced ones', async () => {
    const app = open();
    const spec = specFor('1');
    await app.deploy(spec);
    writeTree(current(), { 'lib/added': 'added', '__pycache__/a.pyc': '' });
    expect(await app.verify?.(spec, signal)).toBeUndefined();
    fs.rmSync(current('lib/a.js'));
    fs.rmSync(current('start'));
    writeTree(current(), { 'app.js': 'ppa', 'start/data': 'precious' });
    fs.chmodSync(current('lib/b.js'), 0o666);
    const damaged = readTree(current());

    expect(await app.verify?.(spec, signal)).toContain(
      'the release is damaged: app.js was changed, lib/a.js is missing, lib/b.js has a different mode, and 1 more (a repair keeps',
    );
    expect((await app.preview?.(spec, step))?.changes).toHaveLength(4);
    await app.prepare(spec, step);
    expect(readTree(current()), 'the node is not drained yet').toEqual(damaged);
    await app.activate(spec, step);

    expect(await app.verify?.(spec, signal)).toBeUndefined();
    expect(readTree(current())).toEqual({
      ...files,
      'lib/added': 'added',
      '__pycache__/a.pyc': '',
    });
    const [, aside = ''] = /kept in (.*)/.exec(log.warn.mock.lastCall?.[0]) ?? [];
    expect(readTree(aside)).toEqual({ 'app.js': 'ppa', 'start/data': 'precious' });
  });

  test('is not repaired through a link that has replaced a directory', async () => {
    const spec = specFor('1');
    await open().deploy(spec);
    fs.rmSync(current('lib'), { recursive: true });
    writeTree(root, { 'other/a.js': 'other', 'srv/shop/current/lib': `→ ${root}/other` });

    await open().deploy(spec);

    expect(readTree(current())).toEqual(files);
    expect(readTree(join(root, 'other'))).toEqual({ 'a.js': 'other' });
  });

  test('does not corrupt the next one, and is repaired before it runs again', async () => {
    const app = open();
    await app.deploy(specFor('1'));
    writeTree(current(), { 'app.js': 'ppa' });

    for (const version of ['2', '1']) {
      await app.deploy(specFor(version));
      expect(readTree(current())).toEqual(files);
    }
  });

  test('keeps what `before` has changed, which is not drift', async () => {
    const before = 'echo built >> app.js; rm -r lib; mkdir out; touch out/x';
    const spec = specFor('1', { ...files, other: 'other' });
    await open({ before }).deploy(spec);
    const built = readTree(current());
    expect(await open().verify?.(spec, signal)).toBeUndefined();

    fs.rmSync(current('other'));
    await open({ before }).deploy(spec);

    expect(readTree(current())).toEqual(built);
    expect(built['app.js']).toBe('appbuilt\n');
  });

  test('is not repaired if the list of what its build changed is unreadable', async () => {
    const warn = vi.fn();
    state = await appFiles(root, warn);
    const spec = specFor('1');
    await open({ build: 'printf built > app.js' }).deploy(spec);
    fs.truncateSync(join(dir, '.tserf/1/changed-by-commands.json'));

    await expect(open().deploy(spec)).rejects.toThrow('under a new version');

    expect(readTree(current())['app.js']).toBe('built');
    expect(warn).toHaveBeenLastCalledWith(expect.stringContaining('changed-by-commands.json'));

    for (const version of ['2', '3', '4']) await open({ keep: 2 }).deploy(specFor(version));
    expect(warn).toHaveBeenLastCalledWith(undefined);
  });

  test('left by a failed `before` is restored before it runs again', async () => {
    const spec = specFor('1');
    await expect(open({ before: 'echo half >> app.js; false' }).deploy(spec)).rejects.toThrow();

    await open({ before: 'true' }).deploy(spec);

    expect(readTree(current())).toEqual(files);
  });
});

describe('who can read a release', () => {
  const secrets = { TOKEN: 'hunter2' };
  const modeOf = (version: string) => fs.statSync(join(dir, 'releases', version)).mode & 0o777;
  const group = execFileSync('id', ['-gn'], { encoding: 'utf8' }).trim();

  /** Makes the settings look like those of a version of tserf without private releases. */
  async function forgetPrivacy(): Promise<void> {
    const text = fs.readFileSync(state.settings.path, 'utf8');
    fs.writeFileSync(state.settings.path, text.replace(/"privacy"/g, '"other"'));
    state = await appFiles(root);
  }

  test('with secrets, only the agent can, even during the build, and the deploy says so', async () => {
    const remark = vi.fn();

    await open({ build: 'ls -ld . > mode' }, secrets).prepare(specFor('1'), { ...step, remark });

    expect(fs.readFileSync(join(dir, 'releases/1/mode'), 'utf8')).toMatch(/^drwx------/);
    expect(remark.mock.calls).toEqual([[expect.stringContaining("'readable_by'")]]);
  });

  test.for(['true', 'false'])('a build that ends with %s cannot leave it open', async (end) => {
    const app = open({ build: `chmod 755 .; ${end}` }, secrets);

    await Promise.allSettled([app.prepare(specFor('1'), step)]);

    expect(modeOf('1')).toBe(0o700);
  });

  test.for([
    ['app', {}, 0o700],
    [group, secrets, 0o750],
    ['everyone', secrets, 0o755],
  ] as const)("'readable_by: %s' overrides the default", async ([readers, given, mode]) => {
    await open({ readable_by: readers }, given).deploy(specFor('1'));

    expect(modeOf('1')).toBe(mode);
  });

  test('an unknown group fails the deploy before the build', async () => {
    const app = open({ readable_by: 'no-such-group', build: 'touch ../../built' }, secrets);

    await expect(app.deploy(specFor('1'))).rejects.toThrow(/no-such-group.*must exist/);

    expect(fs.existsSync(join(dir, 'built'))).toBe(false);
  });

  test('a first secret closes all releases, and they stay closed without it', async () => {
    const second = specFor('2');
    await open().deploy(specFor('1'));
    await open().deploy(second);

    await open({}, secrets).deploy({ ...second, id: 'restart' });
    await open().deploy(specFor('3'));

    expect(['1', '2', '3'].map(modeOf)).toEqual([0o700, 0o700, 0o700]);
  });

  test('a change that is undone leaves the running release as readable as it was', async () => {
    const first = specFor('1');
    await open().deploy(first);
    const app = open({}, secrets);

    for (const spec of [{ ...first, id: 'restart' }, specFor('2')]) {
      await app.prepare(spec, step);
      expect(modeOf('1')).toBe(0o755);
      await app.activate(spec, step);
      expect(modeOf(spec.version)).toBe(0o700);
      await app.restore(first, step);
      expect(modeOf('1')).toBe(0o755);
    }

    expect(modeOf('2')).toBe(0o700);
  });

  test('the public release that an undo returns to does not get the first secret', async () => {
    const options = { after: 'echo "token $TOKEN" > cache' };
    const first = specFor('1');
    await open(options).deploy(first);
    const app = open(options, secrets, { areCommitted: true });
    const second = specFor('2');
    await app.prepare(second, step);
    await app.activate(second, step);

    await app.restore(first, step);
    await app.start?.(first, step);

    expect([modeOf('1'), fs.readFileSync(current('cache'), 'utf8')]).toEqual([0o755, 'token \n']);
  });

  test('an app from before private releases keeps its modes, until its operator chooses', async () => {
    await open().deploy(specFor('1'));
    await forgetPrivacy();
    const second = specFor('2');

    await open({}, secrets).deploy(second);
    expect(['1', '2'].map(modeOf)).toEqual([0o755, 0o755]);
    expect(await open({}, secrets).warning?.()).toContain("set 'readable_by'");

    const chosen = open({ readable_by: 'app' }, secrets);
    expect(await chosen.difference?.(second)).toContain("restart pending: 'readable_by'");
    await chosen.deploy({ ...second, id: 'restart' });
    expect(['1', '2'].map(modeOf)).toEqual([0o700, 0o700]);
    expect(await chosen.warning?.()).toBeUndefined();
  });

  test.for<[Privacy[], number]>([
    [['undecided', 'undecided'], 0o755],
    [['undecided', 'private'], 0o700],
  ])('a new node follows the others, which are %j', async ([others, mode]) => {
    await open({}, secrets, { privacyElsewhere: async () => others }).deploy(specFor('1'));

    expect(modeOf('1')).toBe(mode);
  });
});

describe('files that the app has written into a release', () => {
  const uploads = { 'uploads/1.jpg': 'photo', 'lib/a.js': 'changed' };
  const asideDir = () => join(dir, 'set-aside');
  const setAside = () =>
    fs.existsSync(asideDir())
      ? fs.readdirSync(asideDir()).map((name) => readTree(join(asideDir(), name)))
      : [];

  async function deployAll(app: ReturnType<typeof open>, ...versions: string[]): Promise<void> {
    for (const version of versions) await app.deploy(specFor(version));
  }

  test('are named by the next deploy, shown in the status, and outlive the release', async () => {
    const app = open({ keep: 2, build: 'echo > built' });
    const remark = vi.fn();
    await deployAll(app, '1');
    writeTree(current(), { ...uploads, 'uploads/.cache/thumb': '' });
    // A file that was moved in keeps its time.
    fs.utimesSync(current('uploads/1.jpg'), 1, 1);

    await app.prepare(specFor('2'), { ...step, remark });
    await deployAll(app, '2');
    expect(remark).toHaveBeenCalledWith(
      expect.stringMatching(/lib\/a.js, uploads\/1.jpg \(12 bytes\) behind in 1.*'shared'/),
    );
    expect(await app.warning?.()).toContain(`12 bytes of the app's files in ${dir}/releases/1 `);

    await deployAll(app, '3', '4');
    expect(releases()).toEqual(['3', '4']);
    expect(setAside()).toEqual([uploads]);
    expect(fs.statSync(asideDir()).mode & 0o777).toBe(0o700);
    expect(await open().warning?.()).toContain(`12 bytes of the app's files in ${asideDir()}/1-`);

    fs.rmSync(asideDir(), { recursive: true });
    expect(await app.warning?.()).toBeUndefined();
  });

  test("caches, logs and the hooks' files are deleted without a word, even after a rollback", async () => {
    const app = open({ keep: 2, build: 'echo > built', before: 'date +%N > stamp' });
    const remark = vi.fn();
    await deployAll(app, '1', '2', '1');
    const junk = ['lib/__pycache__/a.pyc', 'node_modules/.cache/x', 'app.log', 'logs/x', 'tmp/x'];
    writeTree(current(), Object.fromEntries(junk.map((path) => [path, 'junk'])));

    await app.prepare(specFor('3'), { ...step, remark });
    await deployAll(app, '3', '4', '5');

    expect(remark).not.toHaveBeenCalled();
    expect([releases(), setAside()]).toEqual([['4', '5'], []]);
    expect(await app.warning?.()).toBeUndefined();
  });

  test('are kept even if a visitor has named them like logs or caches', async () => {
    const app = open({ keep: 2 });
    await deployAll(app, '1');
    const kept = { 'uploads/cache/a': 'a', 'uploads/log/cabin.jpg': 'b', 'uploads/ships.log': 'c' };
    writeTree(current(), kept);

    await deployAll(app, '2', '3');

    expect(setAside()).toEqual([kept]);
  });

  test("'discard' replaces the default", async () => {
    const app = open({ keep: 2, discard: ['/uploads/', '*.tmp'] });
    await deployAll(app, '1');
    const kept = { 'app.log': 'log', 'lib/uploads/x': 'x' };
    writeTree(current(), { ...kept, 'uploads/1.jpg': '', 'lib/a.tmp': '' });

    await deployAll(app, '2', '3');

    expect(setAside()).toEqual([kept]);
  });

  test('survive a rollback to their release, and its repair', async () => {
    const app = open({ keep: 2, before: 'true' });
    await deployAll(app, '1');
    writeTree(current(), uploads);

    await deployAll(app, '2', '1', '3', '4', '5');

    expect(setAside()).toEqual([{ 'lib/a.js': 'changed' }, { 'uploads/1.jpg': 'photo' }]);
  });

  test.for(['2', '3'])('survive a failed release that %s replaces', async (version) => {
    const app = open();
    const first = specFor('1');
    const second = specFor('2');
    await app.deploy(first);
    await app.prepare(second, step);
    await app.activate(second, step);
    writeTree(current(), uploads);
    await app.restore(first, step);

    await deployAll(app, version);

    expect(setAside()).toEqual([uploads]);
  });

  test('a failed build leaves none', async () => {
    await expect(deployAll(open({ build: 'echo > half; false' }), '1')).rejects.toThrow();

    await deployAll(open(), '1');

    expect(setAside()).toEqual([]);
  });

  test('survive a shared directory that has another file of that name', async () => {
    const spec = specFor('1');
    await open().deploy(spec);
    writeTree(current(), { 'data/db': 'real', 'data/other': 'other' });
    writeTree(dir, { 'shared/data/db': 'seed' });
    const app = open({ shared: ['data'], keep: 2 });

    await app.deploy(spec);
    await deployAll(app, '2', '3');

    expect(setAside().flatMap(Object.values)).toEqual(['real']);
  });

  test('are kept for a release of an earlier tserf, with the copies from its repairs', async () => {
    const app = open({ keep: 2 });
    await deployAll(app, '1');
    fs.rmSync(join(dir, '.tserf/1/own-files.json'));
    writeTree(dir, { '.tserf/1/replaced-2030/app.js': 'edited' });
    await vi.waitUntil(() => Date.now() > fs.statSync(join(dir, '.tserf/1')).mtimeMs + 20);
    writeTree(current(), uploads);

    await deployAll(app, '2', '3');

    expect(setAside()).toEqual([uploads, { 'app.js': 'edited' }]);
  });

  test('outlast the removal of the app, unless that deletes its data', async () => {
    await deployAll(open(), '1');
    writeTree(current(), uploads);
    const app = createApp(appContext(), { dir }, state);

    expect(await app.remove({ deletesData: false, signal })).toMatchObject({
      keptData: asideDir(),
    });
    expect(setAside()).toEqual([uploads]);

    await app.remove({ deletesData: true, signal });
    expect(setAside()).toEqual([]);
  });
});

test('a dry run lists the changed files, and writes nothing', async () => {
  const app = open();
  await app.deploy(specFor('1', { same: '', changed: '1', removed: '' }));
  const before = readTree(dir);

  const preview = await app.preview?.(specFor('2', { same: '', changed: '2', added: '' }), step);

  expect(preview?.changes.map(({ type, path }) => `${type} ${path}`).sort()).toEqual([
    'added added',
    'changed changed',
    'removed removed',
  ]);
  expect(readTree(dir)).toEqual(before);
});

describe('an old release', () => {
  const small = { 'cache/x': '' };

  test('is deleted even if it has read-only directories', async () => {
    const app = open({ keep: 2 });
    const specs = ['1', '2', '3'].map((version) => specFor(version, small));

    await unprivileged([root, store.dir], async () => {
      for (const spec of specs) {
        await app.deploy(spec);
        if (spec.version === '1') fs.chmodSync(current('cache'), 0o555);
      }
    });

    expect(releases()).toEqual(['2', '3']);
    expect(await app.warning?.()).toBeUndefined();
  });

  test('that cannot be deleted blocks nothing, and is reported until a later deploy deletes it', async () => {
    const app = open({ keep: 2 });
    vi.mocked(removeDir).mockImplementation(async (path) => {
      if (path.includes('/releases/')) throw new Error('permission denied');
      fs.rmSync(path, { recursive: true });
    });

    for (const version of ['1', '2', '3', '1']) await app.deploy(specFor(version, small));

    expect(await app.warning?.()).toMatch(/\.tserf-old-1-\w+ and 1 more .*permission denied/);
    expect(await open().warning?.()).toContain('left over');
    vi.mocked(removeDir).mockReset();
    await app.deploy(specFor('4', small));
    expect(await app.warning?.()).toBeUndefined();
    expect(releases()).toEqual(['1', '4']);
  });

  test('that cannot even be renamed blocks nothing either', async () => {
    const app = open({ keep: 2 });
    const stuck = join(dir, 'releases', '1');
    onTestFinished(() => void vi.mocked(rename).mockReset());
    vi.mocked(rename).mockImplementation(async (from, to) => {
      if (from === stuck) throw new Error('resource busy');
      fs.renameSync(from, to);
    });

    for (const version of ['1', '2', '3', '4']) await app.deploy(specFor(version, small));

    expect(releases()).toEqual(['1', '3', '4']);
    expect(await app.warning?.()).toContain(`left over: ${stuck}`);
  });
});

test('masking a log does not read the settings file for each line', async () => {
  const options = { log: 'echo hunter2; echo hunter2' };
  await open(options, { TOKEN: 'hunter2' }).deploy(specFor('1'));
  const { shop } = optionsSchema.parse({ apps: { shop: { dir, ...options } } }).apps;
  const app = createApp(appContext(), shop as AppOptions, state);
  const lines: string[] = [];

  for await (const { text } of app.logs({ lines: 2, follows: false, signal })) {
    lines.push(text);
    fs.truncateSync(state.settings.path);
  }

  expect(lines).toEqual(['***', '***']);
  expect(state.settings.problem).toBeUndefined();
});
