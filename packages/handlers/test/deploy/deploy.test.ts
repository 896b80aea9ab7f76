// @module-tag ci
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestHandler, TestOperator, testMember } from '@tserf/agent/testing';
import { readStatus } from '@tserf/rollout/protocol';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { committed, seal } from '../../../rollout/test/engine/world/rogue.js';
import deploy from '../../src/deploy/index.js';
import { kind } from '../../src/deploy/protocol.js';
import { uploadTo } from '../shared/files.js';
import { rollOut } from '../shared/rollouts.js';

const { requests } = kind.protocol;

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'tserf-deploy-'));
});
afterEach(() => rmSync(root, { recursive: true }));

test('a node deploys to itself, reports a dead app, and starts it again when the deploy is repeated', async () => {
  const isAlive = join(root, 'is-alive');
  const data = join(root, 'data');
  writeFileSync(isAlive, '');
  const health = { command: `test -e ${isAlive}`, every: '100ms', failures: 1 };
  const after = `touch ${isAlive}`;
  const app = { dir: join(root, 'shop'), after, health, healthy_for: '1ms' };
  const options = { apps: { shop: app }, unsigned: true };
  const handler = await TestHandler.start(deploy, { options, dir: data });
  expect(handler.member('self').tags).toEqual({ drain: 'shop' });
  const update = async (version: string, text?: string, resource = 'shop') => {
    const given = text === undefined ? {} : { manifest: await uploadTo(handler, kind, { text }) };
    const { content } = await handler.call(requests.stage, { resource, version, content: given });
    return rollOut(handler, kind, { type: 'update', resource, version, content, to: {} });
  };

  expect(await update('1', 'one')).toMatchObject({ result: 'succeeded' });
  expect(await update('2', 'two')).toMatchObject({ result: 'succeeded' });
  expect(await update('1')).toMatchObject({ result: 'succeeded' });
  const deployed = join(root, 'shop', 'current', 'text');
  writeFileSync(deployed, 'eno');
  expect(await update('1')).toMatchObject({ result: 'succeeded' });
  expect(readFileSync(deployed, 'utf8'), 'repeating a deploy repairs it').toBe('one');

  expect(readlinkSync(join(root, 'shop', 'current'))).toBe('releases/1');
  await expect(update('3')).rejects.toThrow('no node has kept shop 3: specify its directory');
  await expect(update('3', undefined, 'shpo')).rejects.toThrow(
    "no node has an app 'shpo' (known apps: shop)",
  );
  await expect(update('3', 'three', 'shpo')).rejects.toThrow(
    "self says: this node has no app shpo in its 'apps' option",
  );
  await expect(update('../3')).rejects.toThrow('version must have');
  await expect(
    rollOut(handler, kind, { type: 'rollback', resource: 'shpo', version: '1', to: {} }),
  ).rejects.toThrow('shpo has no version yet');
  expect(handler.counters).not.toHaveProperty('failed');

  rmSync(isAlive);
  const tags = () => handler.member('self').tags;
  await vi.waitFor(() => expect(tags()).toEqual({ down: 'shop' }));
  const problem = expect.stringContaining('its service is down');
  expect((await handler.call(requests.status, {})).resources).toMatchObject([
    { nodes: [{ isCurrent: true, problem }] },
  ]);

  expect(await update('1')).toMatchObject({ result: 'succeeded' });
  expect(existsSync(isAlive)).toBe(true);
  await handler.stop();

  rmSync(isAlive);
  const patientApp = { ...app, health: { ...health, every: '5s', failures: 1_000 } };
  const patient = { ...options, apps: { shop: patientApp } };
  const restarted = await TestHandler.start(deploy, { options: patient, dir: data });
  const down = { down: 'shop' };
  await vi.waitFor(() => expect(restarted.member('self').tags).toEqual(down));
  const [shop] = restarted.services;
  expect(shop).toMatchObject({
    name: 'shop',
    state: 'down',
    reason: expect.stringContaining('exit status 1'),
  });
  expect(shop?.day).toBeLessThan(1);
  await restarted.stop();
}, 300_000);

test('a member that reports many apps neither blocks the status nor hides the real ones', async () => {
  const states = Array.from({ length: 30_000 }, (_, index) => ({
    resource: `${index}`,
    isCurrent: true,
  }));
  await using handler = await TestHandler.start(deploy, {
    options: { apps: { shop: { dir: join(root, 'shop') } }, unsigned: true },
    members: [testMember({ name: 'evil' })],
    reply: () => ({ evil: { states, hasMore: false, digest: '' } }),
  });

  const report = await readStatus((input) => handler.call(requests.status, input));

  expect(report).toMatchObject([{ resource: 'shop' }]);
});

test('an expired signer cannot deploy even the first release of an app', async () => {
  const bob = new TestOperator('bob');
  Object.assign(bob, { line: bob.line.replace(' ', ' valid-before="20200101Z",') });
  await using handler = await TestHandler.start(deploy, { operators: [bob] });
  const commit = (resource: string) => {
    const envelope = committed(seal({ resource, version: '1', atMs: 1 }, (all) => bob.sign(all)));
    return handler.ask(kind.protocol.queries.commit, { envelope });
  };

  expect(await commit('shop')).toMatchObject({ output: { code: 'unauthorized' } });
  expect(await commit('tserf')).toMatchObject({ output: { code: 'unauthorized' } });
});

test.for(['old shop', 'current'])(
  'an app that tserf did not install is checked in "%s"',
  async (name) => {
    mkdirSync(join(root, name));
    if (name !== 'current') symlinkSync(name, join(root, 'current'));
    const health = { command: 'test -e "$MARKER"', every: '100ms', failures: 1 };
    const apps = { shop: { dir: root, after: 'true', health, env: { MARKER: 'alive' } } };
    await using handler = await TestHandler.start(deploy, { options: { apps, unsigned: true } });
    const state = () => handler.services[0]?.state;

    await expect.poll(state).toBe('down');
    writeFileSync(join(root, name, 'alive'), '');
    await expect.poll(state).toBe('up');
  },
);

test('a failed release lowers the uptime without marking the app as down, and a slow start does not', async () => {
  const dir = join(root, 'shop');
  const starting = join(root, 'starting');
  // The first check after each start fails.
  const health = {
    command: `! rm ${starting} && grep -q good ${dir}/current/text`,
    every: '100ms',
  };
  const shop = {
    dir,
    after: `touch ${starting}`,
    health,
    health_timeout: '10s',
    healthy_for: '1ms',
  };
  await using handler = await TestHandler.start(deploy, {
    options: { apps: { shop }, unsigned: true },
  });
  const update = async (version: string) => {
    const content = { manifest: await uploadTo(handler, kind, { text: version }) };
    return rollOut(handler, kind, { type: 'update', resource: 'shop', version, content, to: {} });
  };
  const service = () => handler.services[0];

  await update('good-1');
  expect(await update('good-2')).toMatchObject({ result: 'succeeded' });
  await expect.poll(service, { timeout: 30_000 }).toMatchObject({ day: 1 });
  expect(await update('bad')).toMatchObject({ result: 'failed' });

  expect(service()).toMatchObject({
    state: 'up',
    reason: expect.stringContaining('during a change: not healthy after 10 s'),
  });
  expect(service()?.day).toBeLessThan(1);
  expect(handler.member('self').tags).toEqual({});
}, 300_000);

test('a reload that adds another app does not repeat a running build', async () => {
  const build = `echo build >> ${root}/log; until test -e ${root}/go; do sleep 0.05; done`;
  const shop = { dir: join(root, 'shop'), build, migrate: `echo migrate >> ${root}/log` };
  const options = { apps: { shop }, unsigned: true };
  await using handler = await TestHandler.start(deploy, { options, dir: join(root, 'data') });
  const content = { manifest: await uploadTo(handler, kind, { text: 'one' }) };
  const update = { resource: 'shop', version: '1', content };
  await handler.call(requests.stage, update);
  const rollout = rollOut(handler, kind, { ...update, type: 'update', to: {} });
  await vi.waitUntil(() => existsSync(join(root, 'log')), 20_000);

  await handler.reconfigure({ ...options, apps: { shop, blog: { dir: join(root, 'blog') } } });
  writeFileSync(join(root, 'go'), '');

  expect(await rollout).toMatchObject({ result: 'succeeded' });
  expect(readFileSync(join(root, 'log'), 'utf8')).toBe('build\nmigrate\n');
});
