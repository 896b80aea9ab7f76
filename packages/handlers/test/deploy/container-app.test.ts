import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '@tserf/agent/plugin';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type AppOptions, optionsSchema } from '../../src/deploy/app/options.js';
import { type AppFiles, createApp } from '../../src/deploy/create-app.js';
import { testSpec } from '../shared/rollouts.js';
import { appContext, appFiles } from './app-context.js';

vi.mock('@tserf/agent/plugin', async (original) => ({
  ...(await original<object>()),
  runCommand: vi.fn(),
}));

const content = { digest: `sha256:${'a'.repeat(64)}` };
const spec = { ...testSpec({ resource: 'shop', version: '1', content }), content };
const step = {
  signal: new AbortController().signal,
  sources: [],
  enter: () => {},
  fetchFiles: () => Promise.reject(new Error('an image has no files')),
};

let dir: string;
/** Docker's containers. Undefined while Docker is down. */
let containers: Set<string> | undefined;
let engineHost: string;
let state: AppFiles;
beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-container-'));
  state = await appFiles(dir);
  containers = new Set();
  engineHost = 'unix:///var/run/docker.sock';
  vi.useFakeTimers({ toFake: ['performance'] });
  vi.mocked(runCommand).mockImplementation(async (given) => {
    const command = [given].flat().join(' ');
    if (command.startsWith('docker context inspect')) return `tserf:${engineHost}\n`;
    if (containers === undefined) throw new Error('cannot connect to Docker');
    if (command.includes('docker create')) containers.add('shop[.]tserf-next');
    if (command.startsWith('docker rename')) containers = new Set(['shop']);
    if (command.includes('LogConfig')) return 'tserf:{"Type":"local","Config":null}\n';
    if (command.startsWith('docker container inspect')) return 'tserf:[[],null,null]\n';
    const isListed = containers.has(/name=\^\/(.*)\$/.exec(command)?.[1] ?? '');
    return isListed ? `tserf:shop:1@${content.digest}\n` : '';
  });
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(dir, { recursive: true });
});

function open(context = appContext()) {
  const { shop } = optionsSchema.parse({ apps: { shop: { image: 'shop' } } }).apps;
  return createApp(context, shop as AppOptions, state);
}

test('has nothing to serve before its container exists, or after it is removed', async () => {
  const resource = open();
  await resource.prepare(spec, step);
  await resource.activate(spec, step);
  expect(await resource.isEmpty()).toBe(true);

  await resource.start(spec, step);
  expect(await resource.isEmpty()).toBe(false);

  containers?.clear();
  vi.advanceTimersByTime(31_000);
  expect(await resource.isEmpty()).toBe(true);
});

test.each([
  ['ssh://ada@build-1:22', 'build-1'],
  ['tcp://10.0.0.5:2376', '10.0.0.5'],
  ['tcp://127.0.0.1:2375', undefined],
  ['unix:///run/user/1000/docker.sock', undefined],
])('with the engine at %s, a deploy is refused for being on %s', async (host, machine) => {
  engineHost = host;

  const prepared = open().prepare(spec, step);

  if (machine === undefined) await prepared;
  else await expect(prepared).rejects.toThrow(`uses the engine on ${machine}, but`);
});

test('asks Docker about its container at most twice a minute', async () => {
  const resource = open();
  vi.mocked(runCommand).mockClear();

  for (let second = 0; second < 60; second += 1) {
    await resource.isEmpty();
    vi.advanceTimersByTime(1_000);
  }

  expect(runCommand).toHaveBeenCalledTimes(2);
});

test('asks Docker only once whether an app without secrets has had any', async () => {
  const resource = open(appContext({ unrecorded: 'values' }));
  expect(await resource.lostSecrets()).toBeUndefined();
  vi.mocked(runCommand).mockClear();

  expect(await resource.lostSecrets()).toBeUndefined();

  expect(runCommand).not.toHaveBeenCalled();
});

test('while Docker is down, only an app that has never run is known to have nothing to serve', async () => {
  containers = undefined;
  expect(await open().isEmpty()).toBe(true);

  containers = new Set();
  const resource = open();
  await resource.prepare(spec, step);
  await resource.activate(spec, step);
  await resource.start(spec, step);
  await resource.confirm(spec);
  await resource.prune([spec]);
  containers = undefined;

  expect(await open().isEmpty()).toBeUndefined();
});

test('a container that keeps exiting is said to have exited', async () => {
  const resource = open();
  vi.mocked(runCommand).mockResolvedValue(`tserf:/shop 7 ${new Date().toISOString()} running\n`);

  await expect(resource.health?.check(step.signal)).rejects.toThrow('the container has exited');
});
