// @module-tag ci
// @module-tag serial
// @module-tag needs/docker
// @module-tag needs/caddy
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestCluster, TestOperator } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import type { App } from '../../../packages/handlers/src/deploy/app/life-cycle.js';
import { optionsSchema } from '../../../packages/handlers/src/deploy/app/options.js';
import { command as deployCommand } from '../../../packages/handlers/src/deploy/commands/index.js';
import { type AppFiles, createApp } from '../../../packages/handlers/src/deploy/create-app.js';
import deploy from '../../../packages/handlers/src/deploy/index.js';
import { command as logsCommand } from '../../../packages/handlers/src/deploy/logs/commands/index.js';
import { stopApps } from '../../../packages/handlers/src/deploy/removal/retirement.js';
import { appContext, appFiles } from '../../../packages/handlers/test/deploy/app-context.js';
import { testSpec } from '../../../packages/handlers/test/shared/rollouts.js';
import type { AcceptedSpec, StepContext } from '../../../packages/rollout/src/resource/resource.js';
import { caddyPaths } from '../../../tools/test/components.mjs';
import { Caddy } from '../../harness/caddy.ts';
import { docker, inside } from '../../harness/docker.ts';
import { buildShellImage, shellImage } from '../../harness/docker-images.ts';
import { eventually } from '../../harness/eventually.ts';
import { blocksOf } from '../../harness/pages.ts';
import { freePort } from '../../harness/ports.ts';
import { killAll, Running } from '../../harness/processes.ts';

const app = `shop-${process.pid}`;
const dir = mkdtempSync(join(tmpdir(), 'tserf-containers-'));
const { signal } = new AbortController();
const context: StepContext = {
  signal,
  sources: [],
  enter: () => {},
  fetchFiles: () => Promise.reject(new Error('an image has no file')),
};
let image: string;
let port: number;
let state: AppFiles;

beforeAll(async () => {
  buildShellImage();
  state = await appFiles(dir);
  const registry = `127.0.0.1:${await freePort()}`;
  port = await freePort();
  image = `${registry}/${app}`;
  const storage = `{ filesystem: { rootdirectory: ${join(dir, 'registry')} } }`;
  const config = join(dir, 'registry.yml');
  writeFileSync(
    config,
    `{ version: 0.1, log: { level: error }, storage: ${storage}, http: { addr: '${registry}' } }`,
  );
  new Running('docker-registry', ['serve', config]);
  await eventually(async () => expect((await fetch(`http://${registry}/v2/`)).ok).toBe(true), {
    withinMs: 60_000,
  });
  mkdirSync(join(dir, 'app'));
  const migration = '#!/bin/sh\necho $DEPLOY_VERSION >> /data/migrations\n';
  writeFileSync(join(dir, 'app/migrate'), migration, { mode: 0o755 });
  publish('1.0', 'mkdir /www; echo 1.0 > /www/index.html; exec httpd -f -p 80 -h /www');
  publish('1.1', 'echo no database; sleep 0.5; exit 1');
  publish('1.2', 'mkdir /www; echo $GREETING > /www/index.html; exec httpd -f -p 80 -h /www');
  publish(
    '2.0',
    'echo "started $DEPLOY_VERSION with $TOKEN"; exec sleep 1000',
    'VOLUME /data /own',
  );
  publish('2.1', 'echo "started $DEPLOY_VERSION" >&2; exec sleep 1000', 'VOLUME /data /own');
});

afterEach(async () => {
  await open().remove({ deletesData: true, signal });
});

afterAll(async () => {
  docker('rm', '-f', app);
  await killAll();
  docker('image', 'rm', '-f', shellImage, ...docker('image', 'ls', '-q', image).split('\n'));
  rmSync(dir, { recursive: true });
});

/** Pushes an image that runs this script to the registry, and keeps no local copy. */
function publish(version: string, script: string, change = 'EXPOSE 80', repository = image): void {
  const name = `${repository}:${version}`;
  const build = docker('create', '--entrypoint', 'sh', shellImage, '-c', script);
  docker('cp', join(dir, 'app'), `${build}:/app`);
  docker('commit', `--change=${change}`, build, name);
  docker('rm', build);
  docker('push', name);
  docker('image', 'rm', name);
}

function optionsOf(given: object = {}) {
  const published = `--init -p 127.0.0.1:${port}:80 -e GREETING="hello from $DEPLOY_VERSION"`;
  const entry = { image, docker_options: published, keep: 2, ...given };
  const options = optionsSchema.parse({ apps: { [app]: entry } }).apps[app];
  if (options === undefined) throw new Error('no options');
  return options;
}

function open(given: object = {}, secrets: Record<string, string> = {}): App {
  return createApp({ ...appContext({ secrets }), name: app }, optionsOf(given), state);
}

function specFor(version: string, content: AcceptedSpec['content']): AcceptedSpec {
  return { ...testSpec({ resource: app, version, content }), content };
}

/** Returns the spec that a deploy without -checksum resolves to. */
async function resolved(version: string): Promise<AcceptedSpec> {
  return specFor(version, { digest: await open().lookUp?.(version, signal), isFromTag: true });
}

async function change(resource: App, spec: AcceptedSpec, step = context): Promise<void> {
  await resource.prepare(spec, step);
  await resource.activate(spec, step);
  await resource.start(spec, step);
}

const volumes = () =>
  docker('volume', 'ls', '-q', `--filter=label=tserf.app=${app}`).split('\n').filter(Boolean);
const patience = { withinMs: 60_000 };
const page = async () => (await fetch(`http://127.0.0.1:${port}/`)).text();

test('a retired node leaves no container that could start at boot, but keeps the volumes', async () => {
  const resource = open({ drain: '1ms' });
  await change(resource, await resolved('2.0'));

  const notes = await stopApps(new Map([[app, resource]]));

  expect(notes).toEqual([expect.stringContaining('has stopped (its data is kept in the Docker')]);
  expect(docker('ps', '-aq', `--filter=name=${app}`)).toBe('');
  expect(volumes()).toHaveLength(2);
});

test('a stopped app cannot start at boot, and keeps its output until its next start', async () => {
  const resource = open({ docker_options: '--init --restart=always' }, { TOKEN: 'swordfish' });
  const spec = await resolved('2.0');
  const containers = () => docker('ps', '-a', `--filter=name=${app}`, '--format={{.State}}');
  await change(resource, spec);
  await eventually(() => expect(docker('logs', app)).toContain('started'), patience);

  await resource.stop?.(signal);
  await resource.stop?.(signal);

  expect(await resource.isEmpty()).toBe(true);
  expect(containers()).toBe('exited');
  const policy = '--format={{.HostConfig.RestartPolicy.Name}}';
  expect(docker('inspect', policy, `${app}.tserf-stopped`)).toBe('no');
  const logs = resource.logs({ lines: 10, follows: false, signal });
  expect((await logs.next()).value).toMatchObject({ text: 'started 2.0 with ***' });
  await change(resource, spec);
  expect(await resource.isEmpty()).toBe(false);
  expect(containers()).toBe('running');
  const [usage] = await resource.usage(signal);
  expect(usage).toMatchObject({ name: 'container', isRunning: true, restarts: 0 });
  expect(usage?.memoryBytes).toBeGreaterThan(100_000);
});

test('a container is replaced by the next version, and restored if that fails', async () => {
  const resource = open();
  const healthy = () => eventually(() => resource.health?.check(signal), { withinMs: 60_000 });
  const one = await resolved('1.0');

  await resource.prepare(one, context);
  expect(await resource.isEmpty()).toBe(true);
  await change(resource, one);
  expect(await resource.isEmpty()).toBe(false);
  await healthy();
  await resource.confirm(one);
  await resource.prune([one]);
  expect(await page()).toBe('1.0\n');

  const bad = await resolved('1.1');
  await resource.prepare(bad, context);
  expect(await page()).toBe('1.0\n');
  await change(resource, bad);
  await expect(resource.health?.check(signal)).rejects.toThrow('the container');
  await eventually(
    async () => expect(await resource.health?.output(signal)).toMatch('no database'),
    {
      withinMs: 60_000,
    },
  );
  await change(resource, one);
  await healthy();
  await resource.confirm(one);
  await resource.prune([one]);
  expect(await page()).toBe('1.0\n');

  const two = await resolved('1.2');
  await resource.prepare(two, context);
  expect(docker('image', 'ls', '-q', `${image}:1.1`)).toBe('');
  await change(resource, two);
  await healthy();
  expect(await page()).toBe('hello from 1.2\n');

  await resource.restore(undefined, context);
  await resource.start(undefined, context);
  expect(await resource.isEmpty()).toBe(true);
  expect(docker('ps', '-aq', `--filter=name=${app}`)).toBe('');
});

test('a container that uses $PORT starts beside the old one, and they swap names', async () => {
  const toPort = await freePort();
  const resource = open({
    docker_options: '--init -p 127.0.0.1:$PORT:80 -e GREETING=new',
    port,
    spare_port: toPort,
    health: '/',
  });
  const served = () => inside(app, 'cat /www/index.html');
  const one = await resolved('1.0');
  const two = await resolved('1.2');
  await change(resource, one);
  await resource.prepare(two, context);

  expect(await resource.overlap?.plan(two)).toEqual({ port: toPort });
  await resource.overlap?.startSpare(two, toPort, context);
  await eventually(() => resource.overlap?.spare?.health.check(signal), patience);
  expect([resource.port, served()]).toEqual([port, '1.0']);

  // After a crash, the step runs twice.
  for (const _ of [1, 2]) await resource.overlap?.switchTo(toPort, context);
  expect([resource.port, served()]).toEqual([toPort, 'new']);
  expect(await page()).toBe('1.0\n');

  await resource.overlap?.switchBack(port, context);
  await resource.overlap?.stopSpare(signal);
  expect([resource.port, served()]).toEqual([port, '1.0']);
  expect(docker('ps', '-a', '--format={{.Names}}', `--filter=name=${app}`)).toBe(app);
});

test("after 'image' changes, each release still comes from its own repository", async () => {
  const moved = `${image}-moved`;
  publish('4', 'exit 1', undefined, moved);
  const one = await resolved('1.0');
  await change(open(), one);
  await open().confirm(one);
  await open().prune([one]);
  const resource = open({ image: moved });
  const bad = specFor('4', { digest: await resource.lookUp?.('4', signal) });

  await change(resource, bad);
  expect(await resource.difference(one)).toMatch(`it is running ${moved}:4`);
  await resource.restore(one, context);
  await resource.start(one, context);
  await eventually(async () => expect(await page()).toBe('1.0\n'), patience);
  expect(await resource.difference(one)).toBeUndefined();

  // An operator's rollback is an ordinary change to a kept release.
  await change(resource, bad);
  await change(resource, one);
  await eventually(async () => expect(await page()).toBe('1.0\n'), patience);

  await open({ image: undefined, docker_options: undefined, dir }).remove({
    deletesData: false,
    signal,
  });
  expect(docker('ps', '-aq', `--filter=name=${app}`)).toBe('');
  for (const name of [image, moved]) expect(docker('image', 'ls', '-q', name)).toBe('');
});

test('rejects a manually started container, and anything that is not a pinned image', async () => {
  const resource = open();
  const spec = await resolved('1.0');
  docker('create', `--name=${app}`, shellImage, 'true');

  await expect(resource.prepare(spec, context)).rejects.toThrow('was not created by a deploy');
  await resource.remove({ deletesData: false, signal });
  expect(docker('rm', app)).toBe(app);
  expect(await resource.refuses({ ...spec, version: '1; reboot' })).toMatch(
    'the version must have',
  );
  for (const content of [{}, { file: {} }])
    expect(await resource.refuses(specFor('1.0', content))).toMatch('runs in a container');
});

test('a target refuses a digest that does not match the tag, unless an operator chose it', async () => {
  const { content } = await resolved('1.0');
  const forged = specFor('1.2', content);

  await expect(open().prepare(forged, context)).rejects.toThrow(
    'use -checksum to specify which image',
  );
  await open().prepare(specFor('1.2', { digest: content['digest'] }), context);
});

test("shared directories and an image's volumes outlive releases, and logs follow a deploy", async () => {
  const options = { shared: ['/uploads'], docker_options: '--init --tmpfs /own' };
  const resource = open(options, { TOKEN: 'hunter2' });
  await change(resource, await resolved('2.0'));
  inside(app, 'echo photo > /uploads/file; echo rows > /data/file');
  const following = new AbortController();
  const lines: string[] = [];
  const reading = (async () => {
    const logs = resource.logs({ lines: 10, follows: true, signal: following.signal });
    for await (const { text } of logs) lines.push(text);
  })();
  await eventually(() => expect(lines).toHaveLength(1), patience);

  await change(resource, await resolved('2.1'));
  await eventually(() => expect(lines).toHaveLength(2), patience);
  docker('restart', app);
  await eventually(() => expect(lines).toHaveLength(3), patience);
  following.abort();
  await reading.catch(() => undefined);

  expect(lines).toEqual(['started 2.0 with ***', 'started 2.1', 'started 2.1']);
  expect(inside(app, 'cat /uploads/file /data/file')).toBe('photo\nrows');
  const mounted = docker('inspect', '--format={{range .Mounts}}{{.Name}} {{end}}', app);
  expect(mounted.split(' ').sort()).toEqual(volumes().sort());

  const { keptData } = await resource.remove({ deletesData: false, signal });
  expect(keptData).toBe(`the Docker volumes ${volumes().sort().join(', ')}`);
  expect(volumes()).toHaveLength(2);
  expect(docker('ps', '-aq', `--filter=name=${app}`)).toBe('');
  expect(docker('image', 'ls', '-q', image)).toBe('');
  await resource.remove({ deletesData: true, signal });
  expect(volumes()).toEqual([]);
});

test('a changed secret is pending until a restart, and a rollback restores the previous one', async () => {
  const secrets = { TOKEN: ' a "b" $c #d ', KEY: 'line one\nline two' };
  const resource = open({ env: { PATH: '/bin:/app' } }, secrets);
  const spec = await resolved('2.0');
  const seen = () => inside(app, 'echo "[$TOKEN][$KEY][$PATH]"');
  const original = '[ a "b" $c #d ][line one\nline two][/bin:/app]';
  await change(resource, spec);
  await resource.confirm(spec);
  await resource.prune([spec]);
  expect(seen()).toBe(original);

  secrets.TOKEN = 'wrong';
  expect(await resource.difference(spec)).toMatch('restart pending: secret TOKEN changed');
  await change(resource, spec);
  expect(seen()).toMatch('[wrong]');
  expect(await resource.difference(spec)).toBeUndefined();

  await resource.restore(spec, context);
  await resource.start(spec, context);
  expect(seen()).toBe(original);
  expect(await resource.find('2.0')).toEqual(spec.content);
});

test('a container without secrets is no sign of lost ones, but volumes alone may be', async () => {
  await change(open(), await resolved('2.0'));
  const unknown = { ...appContext({ unrecorded: 'app' }), name: app };
  const empty = await appFiles(join(dir, 'empty'));
  const withoutState = () => createApp(unknown, optionsOf(), empty);

  expect(await withoutState().lostSecrets()).toBeUndefined();
  docker('rm', '--force', app);
  expect(await withoutState().lostSecrets()).toContain('no record of whether it had secrets');
});

test('a data_dir from before the first secret does not replace a container that has it', async () => {
  const spec = await resolved('2.0');
  const restored = () =>
    createApp({ ...appContext({ unrecorded: 'values' }), name: app }, optionsOf(), state);
  await change(open(), spec);
  expect(await restored().refuses(spec)).toBeUndefined();

  await change(open({}, { TOKEN: 'swordfish' }), spec);

  expect(await restored().refuses(spec)).toMatch('data_dir is from before they were set');
});

test('migrate runs alongside the app with its secrets and volumes, and is killed when interrupted', async () => {
  const spec = await resolved('2.0');
  await change(open(), spec);
  const migrate = async (options: object) =>
    open(options, { TOKEN: 'hunter2' }).migrate?.(spec, context);

  await migrate({ migrate: 'echo $TOKEN > /data/migrated' });
  expect(inside(app, 'cat /data/migrated')).toBe('hunter2');
  await expect(migrate({ migrate: 'echo "no login for $TOKEN"; exit 3' })).rejects.toMatchObject({
    name: 'StepError',
    message: "the hook 'migrate' failed (exit status 3)",
    output: 'no login for ***',
  });
  const stopping = new AbortController();
  const endless = open({ migrate: 'touch /data/begun; sleep 1000' });
  const running = Promise.resolve(endless.migrate?.(spec, { ...context, signal: stopping.signal }));
  const outcome = running.catch((error) => error);
  await eventually(() => inside(app, 'test -e /data/begun'), patience);
  expect(docker('inspect', `${app}.tserf-migrate`)).toContain('"max-size"');
  stopping.abort();
  expect(await outcome).toMatchObject({ name: 'InterruptedStepError' });
  expect(docker('ps', '-a', '--format={{.Names}}', `--filter=name=${app}`)).toBe(app);
});

test('a signed deploy through an agent without the app stays pinned when its tag moves', {
  tags: ['nightly'],
  timeout: 600_000,
}, async () => {
  const ada = new TestOperator('ada');
  const entry = { image, docker_options: '--init', drain: '1ms', healthy_for: '1ms' };
  await using cluster = await TestCluster.start(deploy, {
    nodes: [
      { name: 'lb', options: {} },
      { name: 'web', options: { apps: { [app]: entry } } },
    ],
    operators: [ada],
  });
  const env = cluster.node('lb').env(ada);
  const succeeds = async (...args: string[]) => {
    const { code, stdout, stderr } = await invokeCommand(deployCommand, args, { env });
    expect(code, stdout + stderr).toBe(0);
    return stdout + stderr;
  };
  const logs = async () => (await invokeCommand(logsCommand, [app], { env })).stdout;
  publish('3', 'echo first; exec sleep 1000');

  const [digest] = /sha256:\w{64}/.exec(await succeeds(app, '3')) ?? [];
  expect(cluster.node('web').auditLog[0]?.command).toContain(`"digest":"${digest}"`);
  publish('3', 'echo moved; exec sleep 1000');
  await succeeds(app, '2.1');
  await succeeds('rollback', app, '3');
  expect(await logs()).toBe('web | first\n');
  await succeeds(app, '2.1');
  expect(await succeeds(app, '3')).toContain('The registry was not asked');
  expect(await logs()).toBe('web | first\n');

  expect(await succeeds('remove', app, '-yes')).toMatch('its data is kept in the Docker volumes');
  expect(docker('ps', '-aq', `--filter=name=${app}`)).toBe('');
  expect(await succeeds(app, '3')).not.toContain('The registry was not asked');
  expect(await logs()).toBe('web | moved\n');
  await succeeds('remove', app, '-delete-data', '-yes');
});

test('the recipe in docs/guides/recipes.md migrates once, keeps its data, and survives a broken release and a lost container', {
  tags: ['nightly'],
  timeout: 600_000,
}, async () => {
  const recipe = blocksOf('docs/guides/recipes.md').find(({ heading }) => heading === 'Containers');
  const text = recipe?.text
    .replace('registry.example.com/wiki', image)
    .replace('wiki:', `${app}:`)
    .replaceAll('8081', String(port));
  const ada = new TestOperator('ada');
  await using cluster = await TestCluster.start(deploy, {
    nodes: [{ name: 'web', options: parse(text ?? '').handlers[0].with }],
    operators: [ada],
  });
  const deployTag = async (tag: string, expectedCode: number) => {
    const env = cluster.node('web').env(ada);
    const { code, stdout, stderr } = await invokeCommand(deployCommand, [app, tag], { env });
    expect(code, stdout + stderr).toBe(expectedCode);
  };

  await deployTag('1.0', 0);
  expect(await page()).toBe('1.0\n');
  await deployTag('1.2', 0);
  expect(await page()).toBe('Hello\n');
  await deployTag('1.1', 1);

  expect(await page()).toBe('Hello\n');
  expect(inside(app, 'cat /data/migrations')).toBe('1.0\n1.2\n1.1');

  for (const damage of ['kill', 'rm --force']) {
    docker(...damage.split(' '), app);
    await deployTag('1.2', 0);
    expect(await page()).toBe('Hello\n');
  }
});

test('the first example in docs/guides/containers-and-services.md loses no request to a deploy', {
  tags: ['nightly'],
  timeout: 600_000,
}, async () => {
  const [example] = blocksOf('docs/guides/containers-and-services.md');
  const text = example?.text
    .replace('registry.example/shop', image)
    .replace('shop.example.com: shop', `shop.localhost: ${app}`)
    .replace(' shop:', ` ${app}:`);
  const [deployEntry, caddyEntry] = parse(text ?? '').handlers;
  const slowServer = `mkdir /www; echo $DEPLOY_VERSION | tee /www/up > /www/index.html; sleep 1
    trap exit TERM; httpd -f -p 8080 -h /www & wait`;
  for (const tag of ['5.0', '5.1']) publish(tag, slowServer, 'VOLUME /data');
  publish('5.2', 'sleep 1; exit 1', 'VOLUME /data');
  const caddy = new Caddy(dir, caddyPaths.stable);
  await caddy.start();
  const ada = new TestOperator('ada');
  await using cluster = await TestCluster.start(deploy, {
    nodes: [{ name: 'web', options: deployEntry.with }],
    config: { handlers: [caddy.plugin(caddyEntry.with.sites)] },
    operators: [ada],
  });
  const deployTag = async (tag: string, expectedCode: number) => {
    const env = cluster.node('web').env(ada);
    const { code, stdout, stderr } = await invokeCommand(deployCommand, [app, tag], { env });
    expect(code, stdout + stderr).toBe(expectedCode);
  };
  await deployTag('5.0', 0);
  await eventually(() => caddy.get('shop.localhost'), patience);

  const answers = new Set<string>();
  let isDeploying = true;
  const visit = async () => {
    for (; isDeploying; await sleep(20))
      answers.add(await caddy.get('shop.localhost').catch(String));
  };
  const deploys = deployTag('5.1', 0).then(() => deployTag('5.2', 1));
  await Promise.all([deploys.finally(() => (isDeploying = false)), visit()]);

  expect([...answers]).toEqual(['5.0\n', '5.1\n']);
});

test("a container's log is bounded, unless its options choose another size or driver", async () => {
  const spec = await resolved('2.1');
  const logWith = async (options: string) => {
    await change(open({ docker_options: `--init ${options}` }), spec);
    return JSON.parse(docker('inspect', '--format={{json .HostConfig.LogConfig.Config}}', app));
  };

  expect(await logWith('')).toEqual({ 'max-size': '20m', 'max-file': '5' });
  expect(await logWith('--log-opt max-file=2')).toEqual({ 'max-size': '20m', 'max-file': '2' });
  expect(await logWith('--log-opt max-size=1g')).toEqual({ 'max-size': '1g' });
  expect(await logWith('--log-driver=syslog --log-opt syslog-address=udp://127.0.0.1:9')).toEqual({
    'syslog-address': 'udp://127.0.0.1:9',
  });
});

test("an app cannot intercept other containers' traffic, unless its options allow raw sockets", async () => {
  const spec = await resolved('1.0');
  const forgeArp = () => inside(app, 'arping -U -c 1 -I eth0 192.0.2.1 2>&1 || true');

  await change(open(), spec);
  expect(forgeArp()).toContain('Operation not permitted');

  await change(open({ docker_options: '--init --cap-add=NET_RAW' }), await resolved('1.2'));
  expect(forgeArp()).not.toContain('Operation not permitted');
});

test("a port that another process holds is refused, but not the container's own", async () => {
  const spec = await resolved('1.0');
  const registryPort = Number(new URL(`http://${image}`).port);
  await change(open({ port }), spec);

  await open({ port }).prepare(spec, context);
  await expect(open({ port: registryPort }).prepare(spec, context)).rejects.toThrow(
    `port ${registryPort} is taken by another process`,
  );
});

test('a secret is masked where Docker splits a long line', async () => {
  const resource = open({}, { TOKEN: 'hunter2' });
  await change(resource, await resolved('2.1'));
  inside(app, 'printf "%016380d$TOKEN\\n" 0 > /proc/1/fd/1');

  await eventually(async () => {
    const lines: string[] = [];
    for await (const { text } of resource.logs({ lines: 10, follows: false, signal }))
      lines.push(text.replace(/^0+/, ''));
    expect(lines).toContain('***');
  }, patience);
});
