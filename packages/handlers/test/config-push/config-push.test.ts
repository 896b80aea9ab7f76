// @module-tag ci
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestCluster, TestHandler, testMember } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { command } from '../../src/config-push/commands/index.js';
import configPush from '../../src/config-push/index.js';
import { kind } from '../../src/config-push/protocol.js';
import { uploadTo } from '../shared/files.js';
import { rollOut } from '../shared/rollouts.js';

const { requests } = kind.protocol;
const limits = { timeout: 60_000 };

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'tserf-config-push-'));
});
afterEach(() => rmSync(root, { recursive: true }));

async function push(handler: TestHandler, resource: string, text: string, isTemplate = false) {
  const target = { resource, version: '1' };
  const manifest = await uploadTo(handler, kind, { [basename(resource)]: text });
  const { content } = await handler.call(requests.stage, {
    ...target,
    content: { manifest, isTemplate, overwrites: false },
  });
  return rollOut(handler, kind, { type: 'update', ...target, content, to: { name: 'self' } });
}

test('a template is pushed to a node, and re-rendered when a member joins', async () => {
  await using handler = await TestHandler.start(configPush, {
    options: { root, unsigned: true, quiet_period: '20ms', files: [{ path: '/*.conf' }] },
    members: [testMember({ name: 'web-1' })],
    reply: () => ({}),
  });
  const rendered = () => readFileSync(join(root, 'a.conf'), 'utf8');
  const template = '{% for member in members %}{{ member.name }} {% endfor %}';

  expect(await push(handler, '/a.conf', template, true)).toMatchObject({ result: 'succeeded' });
  expect(rendered()).toBe('self web-1 ');
  await handler.join(testMember({ name: 'web-2' }));
  await vi.waitFor(() => expect(rendered()).toBe('self web-1 web-2 '), limits);
});

test('an agent that starts writes a missing file again, and leaves an edited one', async () => {
  const options = { root, unsigned: true, files: [{ path: '/*.conf' }] };
  const start = () => TestHandler.start(configPush, { options, dir: join(root, 'data') });
  {
    await using handler = await start();
    for (const path of ['/edited.conf', '/missing.conf']) await push(handler, path, 'pushed');
  }
  writeFileSync(join(root, 'edited.conf'), 'edited');
  rmSync(join(root, 'missing.conf'));

  await using _restarted = await start();

  const read = (name: string) => readFileSync(join(root, name), 'utf8');
  await vi.waitFor(() => expect(read('missing.conf')).toBe('pushed'), limits);
  expect(read('edited.conf')).toBe('edited');
}, 120_000);

test('a reload that changes nothing writes a missing file again', async () => {
  const options = { root, unsigned: true, files: [{ path: '/*.conf' }] };
  await using cluster = await TestCluster.start(configPush, { nodes: [{ name: 'a', options }] });
  const node = cluster.node('a');
  writeFileSync(join(root, 'source'), 'pushed');
  const args = [join(root, 'source'), '-path=/a.conf', '-to', 'name=a'];
  expect(await invokeCommand(command, args, { env: node.env() })).toMatchObject({ code: 0 });
  // The second time, no check is left over from the push, and the first repair may still be running.
  for (let round = 0; round < 2; round += 1) {
    rmSync(join(root, 'a.conf'));

    await node.reconfigure(options);

    await expect.poll(() => readFileSync(join(root, 'a.conf'), 'utf8'), limits).toBe('pushed');
  }
}, 120_000);

test('a failing hook that reloads the agent is not run again for that', async () => {
  const runs = join(root, 'runs');
  const broken = join(root, 'broken');
  const countRuns = () => readFileSync(runs, 'utf8').length;
  const reload = `echo >> ${runs}; test ! -e ${broken}`;
  const options = { root, unsigned: true, files: [{ path: '/*.conf', reload }] };
  await using cluster = await TestCluster.start(configPush, { nodes: [{ name: 'a', options }] });
  const node = cluster.node('a');
  writeFileSync(join(root, 'source'), 'pushed');
  for (const path of ['/a.conf', '/b.conf']) {
    const args = [join(root, 'source'), `-path=${path}`, '-to', 'name=a'];
    expect(await invokeCommand(command, args, { env: node.env() })).toMatchObject({ code: 0 });
  }
  for (const name of ['a.conf', 'b.conf']) rmSync(join(root, name));
  writeFileSync(broken, '');
  writeFileSync(runs, '');

  await node.reconfigure(options);
  await expect.poll(countRuns, limits).toBeGreaterThan(0);
  // Each run of the hook is followed by a reload.
  for (let reloads = 0; reloads < countRuns() && reloads < 30; reloads += 1) {
    await node.reconfigure(options);
    await sleep(200);
  }

  expect(countRuns()).toBeLessThan(10);
}, 120_000);

test('files with the same name have their own checks, and only a service appears in the tags', async () => {
  const names = ['a', 'b', 'c'];
  const files = names.map((name) => {
    mkdirSync(join(root, name));
    writeFileSync(join(root, name, 'alive'), '');
    const health = { command: `test -e ${root}/${name}/alive`, every: '100ms', failures: 1 };
    const service = name === 'c' ? 'cache' : undefined;
    return { path: `/${name}/config.yml`, health, healthy_for: '1ms', service };
  });
  await using handler = await TestHandler.start(configPush, {
    options: { root, unsigned: true, files },
  });
  for (const { path } of files)
    expect(await push(handler, path, 'text')).toMatchObject({ result: 'succeeded' });

  for (const name of ['a', 'c']) rmSync(join(root, name, 'alive'));

  await vi.waitFor(() => expect(handler.member('self').tags).toEqual({ down: 'cache' }), limits);
  expect(handler.services).toMatchObject([{ name: 'cache' }]);
  await vi.waitFor(async () => {
    const { resources } = await handler.call(requests.status, {});
    expect(resources.map(({ nodes }) => nodes[0]?.problem)).toEqual([
      expect.stringContaining('its health check is failing'),
      undefined,
      expect.stringContaining('its service is down'),
    ]);
  }, limits);
});

test('a first push that fails leaves neither its file nor a `drain` tag behind', async () => {
  const rule = { path: '/a', service: 'shop', reload: 'false', health: 'false', drain: '1ms' };
  await using handler = await TestHandler.start(configPush, {
    options: { root, unsigned: true, files: [{ ...rule, health_timeout: '1ms' }] },
  });

  expect(await push(handler, '/a', 'text')).toMatchObject({ result: 'failed' });

  expect(readdirSync(root)).toEqual([]);
  expect(handler.member('self').tags).toEqual({});
});

test('a service is checked before the first push, if its file exists', async () => {
  writeFileSync(join(root, 'cache'), '');
  const health = { command: 'false', every: '100ms', failures: 1 };
  const files = ['cache', 'queue'].map((service) => ({ path: `/${service}`, service, health }));
  await using handler = await TestHandler.start(configPush, {
    options: { root, unsigned: true, files },
  });

  await expect.poll(() => handler.services).toMatchObject([{ name: 'cache', state: 'down' }]);
});

test('a private file stays private on every node, and the original can be restored', async () => {
  const optionsOf = (name: string) => {
    mkdirSync(join(root, name, 'etc'), { recursive: true });
    return { root: join(root, name), unsigned: true, files: [{ path: '/etc/*' }] };
  };
  const nodes = ['a', 'b', 'c'].map((name) => ({ name, options: optionsOf(name) }));
  await using cluster = await TestCluster.start(configPush, { nodes });
  const fileOn = (name: string) => {
    const path = join(root, name, 'etc/a');
    if (!existsSync(path)) return undefined;
    return `${(statSync(path).mode & 0o777).toString(8)} ${readFileSync(path, 'utf8')}`;
  };
  const run = (node: string, ...args: string[]) =>
    invokeCommand(command, args, { env: cluster.node(node).env() });
  function pushVia(node: string, text: string, mode: number, ...flags: string[]) {
    writeFileSync(join(root, text), text, { mode });
    return run(node, join(root, text), '-path=/etc/a', ...flags);
  }
  writeFileSync(join(root, 'a/etc/a'), 'mine');
  chmodSync(join(root, 'a/etc/a'), 0o664);
  expect(await run('a', 'rollback', '/etc/a', 'original')).toMatchObject({ code: 1 });
  // A push that has failed sets no mode.
  expect(await pushVia('a', 'zero', 0o644, '-to=name=a', '-owner=no-such-user')).toMatchObject({
    code: 1,
  });

  const dryRun = await pushVia('a', 'one', 0o600, '-to=name=a', '-dry-run');
  expect(dryRun.stdout).toContain('mode 600');
  const first = await pushVia('a', 'one', 0o600, '-to=name=a');
  expect(first.stderr).toContain('as private as the source: /etc/a (600)');
  const copy = /a: kept a copy of the previous file as (.*)/.exec(first.stdout)?.[1] ?? '';
  expect([fileOn('a'), readFileSync(copy, 'utf8')]).toEqual(['600 one', 'mine']);
  expect((await run('a', 'rollback', '/etc/a')).stdout).toContain(
    'tserf push rollback /etc/a original',
  );

  // This agent has never had the first push's manifest, and b has never had the file.
  const second = await pushVia('c', 'two', 0o644, '-to=name=a|b');
  expect([fileOn('a'), fileOn('b')]).toEqual(['600 two', '600 two']);

  const back = await run('c', 'rollback', '/etc/a', 'original');
  expect(back).toMatchObject({ code: 0, stdout: expect.stringContaining('b: removed what') });
  expect(['a', 'b', 'c'].map(fileOn)).toEqual(['664 mine', undefined, undefined]);
  expect(await run('a', 'status', '/etc/a')).toMatchObject({ code: 0 });

  const version = /(\w+) succeeded/.exec(second.stdout)?.[1] ?? '';
  expect(await run('a', 'rollback', '/etc/a', version, '-to=name=a|b')).toMatchObject({ code: 0 });
  expect(['a', 'b'].map(fileOn)).toEqual(['600 two', '600 two']);

  // After `forget`, a push is the first again.
  await pushVia('a', 'three', 0o644, '-to=name=a', '-mode=644');
  expect(await run('a', 'forget', '/etc/a')).toMatchObject({ code: 0 });
  expect((await pushVia('a', 'four', 0o600)).stderr).toContain('as private as the source');
  expect(['a', 'b', 'c'].map(fileOn)).toEqual(['600 four', '600 four', '600 four']);
}, 120_000);

test('a template is not installed as it is, unless that is asked for', async () => {
  const options = { root, unsigned: true, files: [{ path: '/a.conf' }] };
  await using cluster = await TestCluster.start(configPush, { nodes: ['a'], options });
  const source = join(root, 'a.liquid');
  writeFileSync(source, '{{ self.name }}');
  const pushWith = (...flags: string[]) =>
    invokeCommand(command, [source, '-path=/a.conf', ...flags], { env: cluster.node('a').env() });
  expect(await pushWith('-template')).toMatchObject({ code: 0 });

  expect(await pushWith()).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('previously a template'),
  });
  expect(await pushWith('-template=false')).toMatchObject({ code: 0 });

  expect(readFileSync(join(root, 'a.conf'), 'utf8')).toBe('{{ self.name }}');
});
