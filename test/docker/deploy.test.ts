import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { optionsSchema } from '../../packages/handlers/src/deploy/app/options.js';
import { ContainerApp } from '../../packages/handlers/src/deploy/container/container-app.js';
import { appContext } from '../../packages/handlers/test/deploy/app-context.js';
import { testSpec } from '../../packages/handlers/test/shared/rollouts.js';
import type { AcceptedSpec, StepContext } from '../../packages/rollout/src/resource/resource.js';
import { docker } from '../harness/docker.ts';
import { makeShellImage, shellImage } from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { endAll, Running } from '../harness/processes.ts';

const app = `shop-${process.pid}`;
const folder = mkdtempSync(join(tmpdir(), 'tserf-containers-'));
const { signal } = new AbortController();
const context: StepContext = {
  signal,
  sources: [],
  enter: () => {},
  fetchFiles: () => Promise.reject(new Error('an image has no file')),
};
let image: string;
let port: number;

beforeAll(async () => {
  makeShellImage();
  const registry = `127.0.0.1:${await freePort()}`;
  port = await freePort();
  image = `${registry}/${app}`;
  const storage = `{ filesystem: { rootdirectory: ${join(folder, 'registry')} } }`;
  const config = join(folder, 'registry.yml');
  writeFileSync(
    config,
    `{ version: 0.1, log: { level: error }, storage: ${storage}, http: { addr: '${registry}' } }`,
  );
  new Running('docker-registry', ['serve', config]);
  await eventually(async () => expect((await fetch(`http://${registry}/v2/`)).ok).toBe(true), {
    withinMs: 60_000,
  });
  publish('1.0', 'mkdir /www; echo 1.0 > /www/index.html; exec httpd -f -p 80 -h /www');
  publish('1.1', 'echo no database; sleep 0.5; exit 1');
  publish('1.2', 'mkdir /www; echo $GREETING > /www/index.html; exec httpd -f -p 80 -h /www');
}, 120_000);

afterAll(async () => {
  docker('rm', '-f', app);
  await endAll();
  docker('image', 'rm', '-f', shellImage, ...docker('image', 'ls', '-q', image).split('\n'));
  rmSync(folder, { recursive: true });
});

/** Puts an image that runs this script into the registry, and only there. */
function publish(version: string, script: string): void {
  const name = `${image}:${version}`;
  const build = docker('create', '--entrypoint', 'sh', shellImage, '-c', script);
  docker('commit', build, name);
  docker('rm', build);
  docker('push', name);
  docker('image', 'rm', name);
}

function open(): ContainerApp {
  const run = `--init -p 127.0.0.1:${port}:80 -e GREETING="hello from $DEPLOY_VERSION"`;
  const options = optionsSchema.parse({ apps: { [app]: { image, docker_options: run, keep: 2 } } })
    .apps[app];
  if (options === undefined) throw new Error('no options');
  return new ContainerApp({ ...appContext(folder), name: app }, { ...options, image });
}

function specFor(version: string, content: AcceptedSpec['content'] = {}): AcceptedSpec {
  return { ...testSpec({ resource: app, version, content }), content };
}

const page = async () => (await fetch(`http://127.0.0.1:${port}/`)).text();

test('a container is replaced by the next version, and runs again when that fails', async () => {
  const resource = open();
  const change = async (spec: AcceptedSpec) => {
    await resource.activate(spec, context);
    await resource.start(spec, context);
  };
  const healthy = () => eventually(() => resource.health?.check(signal), { withinMs: 60_000 });
  const one = specFor('1.0', await resource.resolve('1.0', signal));
  expect(one.content).toEqual({ digest: expect.stringMatching(/^sha256:/) });

  await resource.prepare(one, context);
  expect(await resource.isEmpty()).toBe(true);
  await change(one);
  expect(await resource.isEmpty()).toBe(false);
  await healthy();
  await resource.prune([one]);
  expect(await page()).toBe('1.0\n');

  const bad = specFor('1.1');
  await resource.prepare(bad, context);
  expect(await page()).toBe('1.0\n');
  await change(bad);
  await expect(resource.health?.check(signal)).rejects.toThrow('the container');
  await eventually(
    async () => expect(await resource.health?.output(signal)).toMatch('no database'),
    {
      withinMs: 60_000,
    },
  );
  await change(one);
  await healthy();
  await resource.prune([one]);
  expect(await page()).toBe('1.0\n');

  const two = specFor('1.2');
  await resource.prepare(two, context);
  expect(docker('image', 'ls', '-q', `${image}:1.1`)).toBe('');
  await change(two);
  await healthy();
  expect(await page()).toBe('hello from 1.2\n');

  await resource.activate(undefined, context);
  await resource.start(undefined, context);
  expect(resource.health).toBeUndefined();
  expect(docker('ps', '-aq', `--filter=name=${app}`)).toBe('');

  await resource.prepare(specFor('1.0'), context);
  expect(docker('image', 'ls', '--format={{.Tag}}', image)).toBe('1.0');
});

test('refuses a container that was started by hand, and what is no image', async () => {
  const resource = open();
  docker('create', `--name=${app}`, shellImage, 'true');

  await expect(resource.prepare(specFor('1.0'), context)).rejects.toThrow('is from no deploy');
  expect(await resource.refuses(specFor('1.0; reboot'))).toMatch('the version must have');
  expect(await resource.refuses(specFor('1.0', { file: {} }))).toMatch('runs in a container');
});
