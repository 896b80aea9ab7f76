// @module-tag ci
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { StateFiles, syncTree } from '@tserf/agent/experimental';
import type { z } from '@tserf/agent/plugin';
import { stepError } from '@tserf/rollout';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { diskStorage } from '../../../agent/src/state/storage.js';
import type { RolloutHost } from '../../../rollout/src/host/host.js';
import type { EngineStep, ManagedResource } from '../../../rollout/src/host/managed-resource.js';
import { manageResource } from '../../../rollout/src/plugin/manage-resource.js';
import type { VersionSpec } from '../../../rollout/src/protocol/spec.js';
import { restartMarkersIn } from '../../../rollout/src/resource/restart-markers.js';
import { Drain } from '../../../rollout/src/switching/balancer-waits.js';
import {
  ChangeJournal,
  journalFormat,
  markerFormat,
} from '../../../rollout/src/switching/journal.js';
import { ResourceChanger } from '../../../rollout/src/switching/resource-changer.js';
import { optionsSchema } from '../../src/deploy/app/options.js';
import { type AppFiles, createApp } from '../../src/deploy/create-app.js';
import { kind } from '../../src/deploy/protocol.js';
import { testStore, unprivileged } from '../shared/files.js';
import { testSpec } from '../shared/rollouts.js';
import { appContext, appFiles } from './app-context.js';

vi.mock('@tserf/agent/experimental', async (original) => {
  const actual = await original<object>();
  return { ...actual, syncTree: vi.fn(async () => {}) };
});

const store = await testStore();
const context: EngineStep = {
  signal: new AbortController().signal,
  sources: ['ops-1'],
  enter: () => {},
};

let root: string;
let appDir: string;
let state: AppFiles;
beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'tserf-item-'));
  appDir = join(root, 'shop');
  state = await appFiles(root);
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

type AppInput = Partial<z.input<typeof optionsSchema>['apps'] & object>[string];

function open(
  options: Partial<AppInput> = {},
  secrets: Record<string, string> = {},
): ReturnType<typeof manageResource> {
  const { shop: app } = optionsSchema.parse({ apps: { shop: { dir: appDir, ...options } } }).apps;
  if (app === undefined) throw new Error('no options');
  return manageResource(createApp(appContext({ secrets }), app, state), kind, store);
}

/** A spec for a release whose file `version` contains this text. */
function specFor(version: string, text = version): VersionSpec {
  return testSpec({
    resource: 'shop',
    version,
    content: { manifest: store.add({ version: text }) },
  });
}

async function deploy(resource: ManagedResource, spec: VersionSpec): Promise<void> {
  expect(await resource.refuses(spec)).toBeUndefined();
  await resource.prepare(spec, context);
  await resource.activate(spec, context);
  await resource.start(spec, context);
}

const runs = () => readFileSync(join(appDir, 'current', 'version'), 'utf8');
const releases = () => readdirSync(join(appDir, 'releases')).sort();

test('runs its hooks in the release directory: `before` unless it is undoing a change', async () => {
  const log = join(root, 'log');
  const show = (hook: string) =>
    `echo "${hook} $DEPLOY_APP $DEPLOY_VERSION $(cat version)/$(cat ../../current/version)" >> ${log}`;
  const resource = open({ before: show('before'), after: show('after') });
  const one = specFor('1');
  const two = specFor('2');

  await deploy(resource, one);
  await resource.confirm?.(one);
  await resource.prune([one]);
  await deploy(resource, two);
  await resource.confirm?.(two);
  await resource.prune([two]);
  await deploy(resource, one);
  await deploy(resource, one);
  await resource.restore(two, context);
  await resource.start(two, context);

  expect(readFileSync(log, 'utf8').trim().split('\n')).toEqual([
    'before shop 1 1/',
    'after shop 1 1/1',
    'before shop 2 2/1',
    'after shop 2 2/2',
    'before shop 1 1/2',
    'after shop 1 1/1',
    'after shop 1 1/1',
    'after shop 2 2/2',
  ]);
});

test('a hook that takes too long names its limit', async () => {
  const resource = open({ build: 'sleep 60', command_timeout: '100ms' });

  await expect(deploy(resource, specFor('1'))).rejects.toThrow(
    "timed out after 100ms; if it needs longer, raise 'command_timeout'",
  );
});

test.for([
  ['leaves a healthy app alone', 'false', ''],
  ['restarts an app that it has stopped', 'rm ../../up; false', '2\n'],
])('a `before` that fails for a kept release %s', async ([, before, started]) => {
  const one = specFor('1');
  const two = specFor('2');
  const options = {
    after: 'touch ../../up; echo $DEPLOY_VERSION >> ../../log',
    health: { command: 'test -e ../../up' },
  };
  await deployHealthy(open(options), one, two);
  writeFileSync(join(appDir, 'log'), '');
  const resource = open({ ...options, before });

  await expect(deploy(resource, one)).rejects.toThrow("the hook 'before' failed");
  if ((await resource.restore(two, context)) !== 'unchanged') await resource.start(two, context);

  expect(runs()).toBe('2');
  expect(readFileSync(join(appDir, 'log'), 'utf8')).toBe(started);
});

test.for(['migrate', 'before'])(
  'the next try does not get what a failed %s has left',
  async (hook) => {
    const resource = open({
      [hook]: 'test ! -e half-done && touch half-done && test -e ../../fixed',
    });
    const attempt = async (spec: VersionSpec) => {
      await resource.prepare(spec, context);
      if (hook === 'migrate') await resource.migrate?.(spec, context);
      await resource.activate(spec, context);
    };
    await expect(attempt({ ...specFor('1'), id: 'first' })).rejects.toThrow(`'${hook}' failed`);
    writeFileSync(join(appDir, 'fixed'), '');

    await attempt({ ...specFor('1'), id: 'second' });

    expect(runs()).toBe('1');
  },
);

test('the error for a failing hook shows its name and output, but not its command', async () => {
  const resource = open({ before: 'set -e\necho no database\nexit 3' });

  expect(await deploy(resource, specFor('1')).catch(stepError)).toMatchObject({
    message: "the hook 'before' failed (exit status 3)",
    output: 'no database',
  });
});

describe('without a spec, the app returns to its original state', () => {
  test('nothing runs if there was no release', async () => {
    const resource = open({ after: 'true', health: 'true' });
    await deploy(resource, specFor('1'));
    expect(await resource.isEmpty?.()).toBe(false);

    await resource.restore(undefined, context);
    await resource.start(undefined, context);

    expect(existsSync(join(appDir, 'current'))).toBe(false);
    expect(await resource.isEmpty?.()).toBe(true);
  });

  test('a release that was installed by other means runs again', async () => {
    const log = join(root, 'log');
    mkdirSync(join(root, 'shop-0.9'));
    mkdirSync(appDir);
    symlinkSync('../shop-0.9', join(appDir, 'current'));
    const resource = open({ after: `echo "$DEPLOY_VERSION $(basename "$(pwd -P)")" >> ${log}` });

    await deploy(resource, specFor('1'));
    await resource.restore(undefined, context);
    await resource.start(undefined, context);

    expect(readlinkSync(join(appDir, 'current'))).toBe('../shop-0.9');
    expect(readFileSync(log, 'utf8')).toBe('1 1\nshop-0.9 shop-0.9\n');
  });
});

test('the engine rolls back to the previous release when a new one is unhealthy', async () => {
  const health = { health: 'grep -q good version', health_timeout: '1s', healthy_for: '1ms' };
  const resource = open({ after: 'echo "$DEPLOY_VERSION" | tee -a ../../log', ...health });
  const host = {
    nowMs: () => performance.now(),
    pause: (ms: number) => setTimeout(ms),
    signal: context.signal,
    reserveSpace: async () => undefined,
    withReservedSpace: (work: () => Promise<void>) => work(),
    restartMarkers: (name: string) => restartMarkersIn(root, name),
    routing: async () => ({ state: 'unknown', isIdle: false, isUnused: false }) as const,
  } as Partial<RolloutHost> as RolloutHost;
  const files = new StateFiles({ warn() {}, logError() {} });
  const journal = new ChangeJournal(
    'shop',
    await files.open(join(root, 'journal.json'), journalFormat),
    await files.open(join(root, 'marker.json'), markerFormat),
  );
  const engine = new ResourceChanger({
    name: 'shop',
    host,
    journal,
    mandateFor: () => 'granted',
    isDesired: () => true,
    shouldBeStopped: () => false,
  });
  const change = {
    ...context,
    resource,
    rollout: undefined,
    awaitsRelease: false,
    mustOverlap: false,
    drain: new Drain(host, 'serving'),
    setSwitching: async () => {},
  };
  await expect(engine.apply(specFor('0', 'bad'), change)).rejects.toThrow(
    "the node has no release now, but whatever 'after' started was not stopped",
  );
  rmSync(join(appDir, 'log'));
  await engine.apply(specFor('1', 'good'), change);
  await resource.prune(journal.specs);

  await expect(engine.apply(specFor('2', 'bad'), change)).rejects.toMatchObject({
    message: expect.stringMatching(
      /not healthy after 1 s \(its 'health_timeout'\).*\(rolled back to 1\)/,
    ),
    output: '2',
  });

  expect(runs()).toBe('good');
  expect(readFileSync(join(appDir, 'log'), 'utf8')).toBe('1\n2\n1\n');
  expect(await resource.find('1')).toBeDefined();
});

async function deployHealthy(resource: ManagedResource, ...specs: VersionSpec[]): Promise<void> {
  for (const spec of specs) {
    await deploy(resource, spec);
    await resource.confirm?.(spec);
    await resource.prune([spec]);
  }
}

test('rolls back even if the disk is full', async () => {
  const one = specFor('1');
  await deployHealthy(open({ after: 'echo old > ../../log' }), one);
  const resource = open({ after: 'echo new > ../../log' });
  await deployHealthy(resource, specFor('2'));
  const write = vi.spyOn(diskStorage, 'write').mockRejectedValue(new Error('the disk is full'));
  onTestFinished(() => write.mockRestore());

  await resource.restore(one, context);
  await resource.start(one, context);

  expect(write).toHaveBeenCalled();
  expect(runs()).toBe('1');
  expect(readFileSync(join(appDir, 'log'), 'utf8')).toBe('old\n');
});

test('a release that still runs after a failed rollback does not become good', async () => {
  const resource = open();
  await deploy(resource, specFor('2'));

  await resource.confirm?.(specFor('1'));
  await resource.prune([specFor('1')]);

  expect(await resource.find('2')).toBeUndefined();
});

describe('the records of an app', () => {
  const one = specFor('1');
  const two = specFor('2');
  const three = specFor('3');
  const unreadable = { code: 'STATE_UNREADABLE' };
  const read = (name: string) => readFileSync(join(root, name), 'utf8');

  async function rewrite(name: string, text: string): Promise<void> {
    writeFileSync(join(root, name), text);
    state = await appFiles(root);
  }

  beforeEach(() => deployHealthy(open({}, { TOKEN: 'hunter2' }), one, two, three));

  test('have no secrets in the release list', () => {
    expect(read('releases-shop.json')).not.toContain('hunter2');
  });

  test.for(['releases-shop.json', 'settings-shop.json'])(
    'if %s is unreadable, the app keeps serving and nothing changes',
    async (name) => {
      await rewrite(name, '{"vers');
      const resource = open({ keep: 2, health: 'grep 3 version' });

      await expect(resource.refuses(specFor('4'))).rejects.toMatchObject(unreadable);
      await expect(resource.prepare(specFor('4'), context)).rejects.toMatchObject(unreadable);
      await expect(resource.prune([three])).rejects.toMatchObject(unreadable);

      expect(await resource.difference?.(three).catch(String)).toContain(name);
      expect(await resource.isEmpty?.()).toBe(false);
      await resource.health?.check(context.signal);
      expect(releases()).toEqual(['1', '2', '3']);
      expect(read(name)).toBe('{"vers');
    },
  );

  test('one bad entry does not prevent a return to another release', async () => {
    const text = read('releases-shop.json').replace('"good"', '"fine"');
    await rewrite('releases-shop.json', text);

    expect(await open().find('2')).toEqual(two.content);
    await deploy(open(), two);

    expect(runs()).toBe('2');
    expect(read('releases-shop.json')).toBe(text);
  });

  test('if they are deleted, the releases are found again, and pruned in time', async () => {
    await state.releases.delete();
    await state.settings.delete();
    const resource = open({ keep: 2 });

    expect(await resource.refuses(specFor('3', 'other'))).toContain('with different content');
    await deployHealthy(resource, three, specFor('4'));

    expect(releases()).toEqual(['3', '4']);
  });
});

describe('keeps releases', () => {
  test('the newest healthy ones, and those that specs refer to', async () => {
    const resource = open({ keep: 3 });
    const specs = ['1', '2', '3', '4', '5'].map((version) => specFor(version));
    for (const spec of specs) {
      await deploy(resource, spec);
      await resource.confirm?.(spec);
      await resource.prune([spec]);
    }
    expect(releases()).toEqual(['3', '4', '5']);
    const [, , three = specFor('3')] = specs;
    const failed = specFor('6');

    await deploy(resource, failed);
    await resource.activate(three, context);
    await resource.confirm?.(three);
    await resource.prune([three]);
    await deploy(resource, specFor('7'));
    await resource.confirm?.(specFor('7'));
    await resource.prune([three, specFor('7')]);

    expect(releases()).toEqual(['3', '5', '7']);
    expect(await resource.find('3')).toEqual(three.content);
    expect(await resource.find('4')).toBeUndefined();
  });

  test('but never deletes or adopts foreign directories', async () => {
    const resource = open({ keep: 2 });
    mkdirSync(join(appDir, 'releases', 'mine'), { recursive: true });

    for (const version of ['1', '2', '3']) {
      await deploy(resource, specFor(version));
      await resource.confirm?.(specFor(version));
      await resource.prune([specFor(version)]);
    }

    expect(releases()).toEqual(['2', '3', 'mine']);
    expect(await resource.refuses(specFor('mine'))).toMatch(
      /releases\/mine was not created by a deploy: move it elsewhere/,
    );
  });
});

test('a version identifies one set of files, unless the node rolled back from it', async () => {
  const resource = open();
  const good = specFor('1');
  const bad = specFor('2', 'bad');
  for (const spec of [good, bad]) {
    await deploy(resource, spec);
    await resource.confirm?.(spec);
    await resource.prune([spec]);
  }
  await resource.restore(good, context);
  await resource.prune([good, bad]);

  expect(await resource.refuses(specFor('1', 'changed'))).toBe(
    '1 already exists on this node with different content: choose a new version (tserf deploy shop VERSION SOURCE)',
  );
  await deploy(resource, specFor('2', 'repaired'));
  expect(runs()).toBe('repaired');
});

test('an interrupted attempt leaves no release, and the next one works', async () => {
  const resource = open();
  const spec = specFor('1');
  vi.mocked(syncTree).mockRejectedValueOnce(new Error('the agent stops'));

  await expect(resource.prepare(spec, context)).rejects.toThrow('the agent stops');
  expect(existsSync(join(appDir, 'releases', '1'))).toBe(false);

  await deploy(resource, spec);
  expect(runs()).toBe('1');
  expect(releases()).toEqual(['1']);
});

test('a release that has never run is verified again after a restart, in case of a power failure', async () => {
  const spec = specFor('1');
  await open().prepare(spec, context);
  writeFileSync(join(appDir, 'releases', '1', 'version'), '');

  await deploy(open(), spec);

  expect(runs()).toBe('1');
});

test('the running release is not replaced, even if it has never been healthy', async () => {
  const spec = specFor('1');
  await open().prepare(spec, context);
  symlinkSync('releases/1', join(appDir, 'current'));
  const { ino } = statSync(join(appDir, 'current', 'version'));

  await open().prepare(spec, context);

  expect(statSync(join(appDir, 'current', 'version')).ino).toBe(ino);
  expect(await open().refuses(specFor('1', 'changed'))).toContain('with different content');
});

test('refuses what it cannot install, before anything changes', async () => {
  const resource = open();
  mkdirSync(join(appDir, 'current'), { recursive: true });
  const spec = specFor('1');

  expect(await resource.refuses(spec)).toMatch(/current must be a link: move it aside/);
  expect(await resource.refuses({ ...spec, version: '../1' })).toMatch('the version must have');
  expect(await resource.refuses({ ...spec, content: { manifest: '' } })).toMatch('from files');
});

test('says which user must own the directory', async () => {
  const resource = open();
  const spec = specFor('1');
  mkdirSync(appDir, { mode: 0o555 });

  await unprivileged([root, store.dir], () =>
    expect(resource.prepare(spec, context)).rejects.toThrow(
      `${appDir} must be owned by the agent's user`,
    ),
  );
});

test('reports when `current` was changed by hand', async () => {
  const resource = open();
  const spec = specFor('1');
  await deploy(resource, spec);
  expect(await resource.difference?.(spec)).toBeUndefined();

  rmSync(join(appDir, 'current'));

  expect(await resource.difference?.(spec)).toMatch('current points to nothing');
});

test('has nothing to serve until `current` points to a release', async () => {
  const resource = open();
  const spec = specFor('1');
  await resource.prepare(spec, context);
  expect(await resource.isEmpty?.()).toBe(true);

  await resource.activate(spec, context);
  expect(await resource.isEmpty?.()).toBe(false);

  rmSync(join(appDir, 'releases', '1'), { recursive: true });
  expect(await resource.isEmpty?.()).toBe(true);
  await resource.prepare(spec, context);
  expect(await resource.isEmpty?.()).toBe(true);
  await resource.activate(spec, context);
  expect(runs()).toBe('1');
});

test('a directory that another tool installed as `current` counts as a release', async () => {
  mkdirSync(join(appDir, 'current'), { recursive: true });

  expect(await open().isEmpty?.()).toBe(false);
});

describe('output that is cut in the middle of a secret', () => {
  const secrets = { TOKEN: 'qqqqzzzzzzzz' };
  const printing = (zeros: number) => `printf "$TOKEN%0${zeros}d" 0`;
  const hidden = expect.stringMatching(/\*\*\*0+$/);

  test('is masked in a failed build', async () => {
    const resource = open({ build: `${printing(3_992)}; false` }, secrets);

    await expect(deploy(resource, specFor('1'))).rejects.toMatchObject({ output: hidden });
  });

  test('is masked in a failed health command', async () => {
    const resource = open({ health: `${printing(3_992)}; false` }, secrets);
    await deploy(resource, specFor('1'));

    await expect(resource.health?.check(context.signal)).rejects.toMatchObject({ output: hidden });
  });

  test.each([
    { after: printing(3_992) },
    { log: printing(3_992) },
    { log: `${printing(992)}; false` },
  ])('is masked in the output of %j', async (options) => {
    const resource = open({ health: 'false', ...options }, secrets);
    await deploy(resource, specFor('1'));

    expect(await resource.health?.output(context.signal)).toEqual(hidden);
  });
});

test("another app's port is refused before anything is installed", async () => {
  const occupied = { ...appContext(), appsOnPort: () => ['blog'] };
  const resource = manageResource(
    createApp(occupied, { dir: appDir, port: 80 }, state),
    kind,
    store,
  );

  await expect(deploy(resource, specFor('1'))).rejects.toThrow('port 80 is taken by the app blog');
  expect(existsSync(appDir)).toBe(false);
});

test('a changed port is published only once the app has been started with it', async () => {
  await deploy(open({ port: 80 }), specFor('1'));
  const resource = open({ port: 81 });
  expect(resource.port).toBe(80);

  await deploy(resource, specFor('2'));
  expect(resource.port).toBe(81);
});

test('a secret named PORT gets a warning if it has no effect', async () => {
  expect(await open({ port: 80 }, { PORT: '81' }).warning?.()).toMatch('PORT has no effect');
  expect(await open({}, { PORT: '81' }).warning?.()).toBeUndefined();
});
