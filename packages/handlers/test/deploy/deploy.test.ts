import { execFileSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { existsSync, mkdtempSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestHandler, testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import deploy from '../../src/deploy/index.js';
import { kind } from '../../src/deploy/protocol.js';

const { requests } = kind.protocol;
const plan = { canary: 1, batch: '1', maxFailures: 0 };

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
  const update = async (
    version: string,
    file?: { type: 'upload'; id: string },
    resource = 'shop',
    sha256?: string,
  ) => {
    const request = { resource, version, file, sha256, to: {}, by: 'ada', plan };
    const { id } = await handler.call(requests.update, request);
    return vi.waitFor(
      async () => {
        const progress = await handler.call(requests.progress, { resource });
        expect(progress).toMatchObject({ id, end: {} });
        return progress?.end;
      },
      { timeout: 60_000 },
    );
  };
  const upload = async (text: string) => {
    const id = randomUUID();
    writeFileSync(join(folder, 'text'), text);
    const archive = execFileSync('tar', ['-cz', '-C', folder, 'text']);
    await handler.call(requests.upload, { id, offset: 0 }, { bytes: archive });
    return { type: 'upload', id } as const;
  };

  expect(await update('1', await upload('one'))).toMatchObject({ result: 'succeeded' });
  expect(await update('2', await upload('two'))).toMatchObject({ result: 'succeeded' });
  expect(await update('1')).toMatchObject({ result: 'succeeded' });

  expect(readlinkSync(join(folder, 'shop', 'current'))).toBe('releases/1');
  expect(await update('3')).toMatchObject({
    result: 'failed',
    reason: 'no node has kept shop 3: send it with -artifact',
  });
  expect(await update('3', undefined, 'shpo')).toMatchObject({
    result: 'failed',
    reason: "no node has an app 'shpo' (there are: shop)",
  });
  expect(await update('3', await upload('three'), 'shpo')).toMatchObject({
    result: 'failed',
    reason: "self says: this node has no app shpo in its option 'apps'",
  });
  expect(await update('3', await upload('three'), 'shop', 'a'.repeat(64))).toMatchObject({
    result: 'failed',
    reason: expect.stringMatching(/has the checksum sha256:\w{64}, not/),
  });
  await expect(update('../3')).rejects.toThrow('version must have');
  for (const request of [requests.rollback, requests.forget])
    await expect(handler.call(request, { resource: 'shpo', by: 'ada', plan })).rejects.toThrow(
      'shpo has no version yet',
    );
  expect(handler.counters).not.toHaveProperty('failed');

  rmSync(isAlive);
  const tags = () => handler.member('self').tags;
  await vi.waitFor(() => expect(tags()).toEqual({ down: 'shop' }), { timeout: 20_000 });
  const problem = expect.stringContaining('its service is down');
  expect(await handler.call(requests.status, {})).toMatchObject([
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
  await vi.waitFor(() => expect(restarted.member('self').tags).toEqual(down), { timeout: 20_000 });
  const [shop] = restarted.services;
  expect(shop).toMatchObject({
    name: 'shop',
    state: 'down',
    reason: expect.stringContaining('exit status 1'),
  });
  expect(shop?.day).toBeLessThan(1);
  await restarted.stop();
});

test('a member that reports many apps neither blocks the status nor hides the real ones', async () => {
  const resources = Array.from({ length: 30_000 }, (_, index) => ({
    resource: `${index}`,
    isCurrent: true,
  }));
  await using handler = await TestHandler.start(deploy, {
    options: { apps: { shop: { dir: join(folder, 'shop') } }, unsigned: true },
    members: [testMember({ name: 'evil' })],
    reply: () => ({ evil: { resources } }),
  });

  const report = await handler.call(requests.status, {});

  expect(report).toHaveLength(10_000);
  expect(report.at(-1)).toMatchObject({ resource: 'shop' });
});
