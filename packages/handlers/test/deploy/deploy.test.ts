import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, mkdtempSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import configPush from '../../src/config-push/index.js';
import deploy from '../../src/deploy/index.js';

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'tserf-deploy-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

test('a node deploys to itself, reports a dead app, and starts it again when the deploy is repeated', async () => {
  const isAlive = join(folder, 'is-alive');
  const data = join(folder, 'data');
  writeFileSync(isAlive, '');
  const health = { command: `test -e ${isAlive}`, every: '100ms', failures: 1 };
  const after = `touch ${isAlive}`;
  const app = { dir: join(folder, 'shop'), after, health, healthy_for: '1ms' };
  const options = { apps: { shop: app }, unsigned: true };
  const handler = await TestHandler.start(deploy, { options, dir: data });
  const ask = async (command: object, bytes: Uint8Array = new Uint8Array()) => {
    const line = Buffer.from(`${JSON.stringify(command)}\n`);
    return JSON.parse((await handler.request(Buffer.concat([line, bytes]))) ?? 'null');
  };
  const spec = async (version: string, artifact?: object, resource = 'shop') => {
    const plan = { canary: 1, batch: '1', maxFailures: 0 };
    const about = { type: 'spec', resource, to: {}, by: 'ada', plan };
    const { id } = await ask({ ...about, version, artifact });
    return vi.waitFor(
      async () => {
        const progress = await ask({ type: 'progress', resource });
        expect(progress).toMatchObject({ id, end: {} });
        return progress.end;
      },
      { timeout: 60_000 },
    );
  };
  const upload = async (text: string) => {
    const name = randomUUID();
    writeFileSync(join(folder, 'text'), text);
    const archive = execFileSync('tar', ['-cz', '-C', folder, 'text']);
    await ask({ type: 'upload', name, offset: 0 }, archive);
    return { upload: name };
  };

  expect(await spec('1', await upload('one'))).toMatchObject({ result: 'succeeded' });
  expect(await spec('2', await upload('two'))).toMatchObject({ result: 'succeeded' });
  expect(await spec('1')).toMatchObject({ result: 'succeeded' });

  expect(readlinkSync(join(folder, 'shop', 'current'))).toBe('releases/1');
  expect(await spec('3')).toMatchObject({
    result: 'failed',
    reason: 'no node has kept shop 3: send it with -artifact',
  });
  expect(await spec('3', undefined, 'shpo')).toMatchObject({
    result: 'failed',
    reason: "no node has an app 'shpo' (there are: shop)",
  });
  expect(await spec('3', await upload('three'), 'shpo')).toMatchObject({
    result: 'failed',
    reason: "self says: this node has no app shpo in its option 'apps'",
  });
  for (const type of ['rollback', 'forget'])
    await expect(
      ask({ type, resource: 'shpo', by: 'ada', plan: { canary: 0, batch: '1', maxFailures: 0 } }),
    ).rejects.toThrow('shpo has no version yet');
  expect(handler.counters).not.toHaveProperty('failed');

  rmSync(isAlive);
  const tags = () => handler.member('self').tags;
  await vi.waitFor(() => expect(tags()).toEqual({ down: 'shop' }), { timeout: 20_000 });
  const problem = expect.stringContaining('its service is down');
  expect(await ask({ type: 'status' })).toMatchObject([{ nodes: [{ isCurrent: true, problem }] }]);

  expect(await spec('1')).toMatchObject({ result: 'succeeded' });
  expect(existsSync(isAlive)).toBe(true);
  await handler.stop();

  rmSync(isAlive);
  const patientApp = { ...app, health: { ...health, every: '5s', failures: 1_000 } };
  const patient = { ...options, apps: { shop: patientApp } };
  const restarted = await TestHandler.start(deploy, { options: patient, dir: data });
  const down = { down: 'shop' };
  await vi.waitFor(() => expect(restarted.member('self').tags).toEqual(down), { timeout: 20_000 });
  const [shop] = JSON.parse((await restarted.query('_serf_tserf_uptime')) ?? '').services;
  expect(shop).toMatchObject({
    name: 'shop',
    state: 'down',
    reason: expect.stringContaining('exit status 1'),
  });
  expect(shop.day).toBeLessThan(1);
  await restarted.stop();
});

test('readers cannot ask for the progress, which has the output of failed steps', () => {
  for (const { reads } of [deploy, configPush]) expect(reads).not.toContain('progress');
});

test('a member that reports many apps neither blocks the status nor hides the real ones', async () => {
  const resources = Array.from({ length: 30_000 }, (_, index) => ({
    resource: `${index}`,
    isCurrent: true,
  }));
  await using handler = await TestHandler.start(deploy, {
    options: { apps: { shop: { dir: join(folder, 'shop') } }, unsigned: true },
    members: [testMember({ name: 'evil' })],
    answer: () => ({ evil: JSON.stringify({ resources }) }),
  });

  const report = JSON.parse((await handler.request('{"type":"status"}')) ?? '');

  expect(report).toHaveLength(10_000);
  expect(report.at(-1)).toMatchObject({ resource: 'shop' });
});
