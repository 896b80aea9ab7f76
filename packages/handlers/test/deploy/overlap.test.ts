import type { AcceptedSpec, StepContext } from '@tserf/rollout';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { App } from '../../src/deploy/app/life-cycle.js';
import { optionsSchema } from '../../src/deploy/app/options.js';
import { ReleaseList } from '../../src/deploy/app/release-list.js';
import type { Runtime } from '../../src/deploy/app/runtime.js';
import { AppSettings, type Settings } from '../../src/deploy/app/settings.js';
import { testDir } from '../shared/files.js';
import { testSpec } from '../shared/rollouts.js';
import { appContext, appFiles } from './app-context.js';

const step: StepContext = {
  signal: new AbortController().signal,
  sources: [],
  enter() {},
  fetchFiles: () => Promise.reject(new Error('an image has no files')),
};

let dir: string;
let secrets: Record<string, string>;
let selected: Settings | undefined;
/** What listens on each port. */
let running: Map<number | undefined, string>;

beforeEach(() => {
  dir = testDir();
  secrets = { KEY: 'old' };
  selected = undefined;
  running = new Map();
});

test('releases alternate between two ports, and neither counts as a pending change', async () => {
  await replace(await open(), '1');

  for (const [version, port] of [
    ['2', 23_500],
    ['3', 23_000],
  ] as const) {
    await overlap(await open(), version);
    const app = await open();
    expect(running.size).toBe(2);
    await app.overlap?.stopSpare(step.signal);

    expect(running).toEqual(new Map([[port, `${version} old`]]));
    expect(app.port).toBe(port);
    expect(selected?.health?.http).toBe(`http://127.0.0.1:${port}/up`);
    expect(await app.difference(specOf(version))).toBeUndefined();
  }
});

test('a failed restart returns to the instance with the old secrets, even if a step repeats', async () => {
  await replace(await open(), '1');
  secrets['KEY'] = 'new';
  await overlap(await open(), '1');

  for (const _ of [1, 2]) await (await open()).overlap?.switchBack(23_000, step);
  await (await open()).overlap?.stopSpare(step.signal);

  expect(running).toEqual(new Map([[23_000, '1 old']]));
});

test('after a switch back, the workers start with the committed secrets', async () => {
  await replace(await open(), '1');
  const context = appContext({ secrets });
  context.secrets.committed = async () => ({ spec: { id: 'b', atMs: 2 }, values: { KEY: 'new' } });
  const app = await open({}, context);
  await overlap(app, '2');

  await app.overlap?.switchBack(23_000, step);

  expect(selected).toMatchObject({ version: '1', secrets: { KEY: 'new' } });
});

test('a change or a rollback without an overlap stays on the port that the balancers know', async () => {
  await replace(await open(), '1');
  const app = await open();
  await overlap(app, '2');

  await app.restore(specOf('1'), step);
  expect(selected).toMatchObject({ version: '1', port: 23_500, isSecond: true });
  await replace(app, '3');
  expect(selected).toMatchObject({ version: '3', port: 23_500, isSecond: true });
});

test.each([
  [{ overlap: false }, "'overlap' is turned off"],
  [{ port: 8000 }, "no 'spare_port'"],
  [{ health: 'http://127.0.0.1:9000/up' }, 'not a path'],
  [{ health: undefined }, "no 'health'"],
  [{ port: 80, docker_options: '-p 80:80' }, "don't use $PORT"],
])('an app with %j says why it cannot overlap', async (entry, obstacle) => {
  const app = await open(entry);
  await replace(app, '1');

  expect(await app.overlap?.plan(specOf('2'))).toEqual({
    obstacle: expect.stringContaining(obstacle),
  });
});

test("an app says when only its running release has 'overlap' turned off", async () => {
  const app = await open();
  await replace(app, '1');
  const running = vi.spyOn(AppSettings.prototype, 'options', 'get').mockImplementation(function (
    this: AppSettings,
  ) {
    return { ...this.optionsOf(this.active), overlap: false };
  });
  onTestFinished(() => running.mockRestore());

  expect(await app.overlap?.plan(specOf('2'))).toEqual({
    obstacle: "the running release still has 'overlap' turned off",
  });
});

/** Opens the app as a freshly started agent would. */
async function open(given: object = {}, base = appContext({ secrets })): Promise<App> {
  const shop = { image: 'shop', docker_options: '-p $PORT:80', health: '/up', ...given };
  const entry = optionsSchema.parse({ apps: { shop } }).apps['shop'] ?? {};
  const context = { ...base, assignedPort: 23_000 };
  const files = await appFiles(dir);
  return new App(context, entry, {
    list: new ReleaseList(files.releases),
    settings: new AppSettings(context, entry, files.settings),
    runtimeAt: () => runtime as Runtime,
  });
}

async function replace(app: App, version: string): Promise<void> {
  const spec = specOf(version);
  await app.prepare(spec, step);
  await app.activate(spec, step);
  await app.start(spec, step);
  await app.confirm(spec);
}

async function overlap(app: App, version: string): Promise<void> {
  const spec = specOf(version);
  await app.prepare(spec, step);
  const { port } = { port: 0, ...(await app.overlap?.plan(spec)) };
  await app.overlap?.startSpare(spec, port, step);
  expect(app.port).not.toBe(port);
  await app.overlap?.switchTo(port, step);
}

function specOf(version: string): AcceptedSpec {
  const content = { digest: `sha256:${version.repeat(64)}` };
  return { ...testSpec({ resource: 'shop', version, content }), content };
}

async function start({ port, version, secrets }: Settings): Promise<void> {
  running.set(port, `${version} ${secrets['KEY']}`);
}

const runtime: Partial<Runtime> = {
  async current() {
    const version = selected?.version;
    if (version === undefined) return undefined;
    return { name: version, version, is: (release) => release.version === version };
  },
  has: async () => true,
  difference: async () => undefined,
  async install() {},
  async delete() {},
  async select(settings) {
    selected = settings;
  },
  start,
  startSpare: start,
  async selectSpare(settings) {
    selected = settings;
  },
  stopSpare: async ({ port }) => void running.delete(port),
};
