// @module-tag ci
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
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
