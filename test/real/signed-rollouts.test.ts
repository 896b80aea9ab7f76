import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from '@tserf/core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { eventually } from '../harness/eventually.ts';
import { askMembers, memberQuery } from './rollout-wire.ts';
import { generous, Site } from './site.ts';

const site = new Site();
const bob = TestKey.make(site.folder, 'bob');
const everywhere = ['-to=role=web', '-batch=3', '-canary=0'];
let evil: Cluster;
/** The signed specs for 1.0 and 1.1, as any member can get them. */
let first: string;
let current: string;

beforeAll(async () => {
  await site.start(['web-1', 'web-2']);
  const join = [site.agent('web-1').gossip];
  evil = await Cluster.start({ node: 'evil', bind: '127.0.0.1:0', profile: 'local', join });
  await site.deploy('web-1', '1.0', ...everywhere);
  [first] = (await ask({ type: 'specs', offset: 0 })).specs;
  await site.deploy('web-1', '1.1', ...everywhere);
  [current] = (await ask({ type: 'specs', offset: 0 })).specs;
});

afterAll(async () => {
  await evil?.shutdown();
  await site.end();
});

async function ask(message: object, node = 'web-2') {
  const options = { filterNodes: [node], isDirect: true, timeoutMs: 30_000 };
  const [reply] = await askMembers(evil, memberQuery('deploy', 'message'), message, options);
  return reply?.output;
}

/** Acts as a coordinator: has web-2 do a step, and claims that the spec has succeeded. Resolves to the reason why the step failed. */
async function force(spec: string, step: string, isReconcile: boolean) {
  const lease = { resource: 'shop', rollout: randomUUID(), coordinator: 'evil', isReconcile };
  let seq = 0;
  let fencingToken = '';
  const send = async (fields: object) => {
    seq += 1;
    const report = (await ask({ ...lease, seq, fencingToken, ...fields })).reports.shop;
    fencingToken = report.fencingToken;
    return report;
  };
  let reason: string | undefined;
  await eventually(async () => {
    const { step: done } = await send({ type: 'work', spec, step });
    expect(done).toMatchObject({ key: `${lease.rollout} ${step}` });
    expect(done.result).not.toBe('running');
    reason = done.reason;
  }, generous);
  await send({ type: 'end', spec });
  return reason;
}

/** The fields of a new spec for 1.0. */
function backTo(fields: object = {}, atMs = Date.now()) {
  const time = { atMs, number: atMs, expiresMs: atMs + 300_000 };
  const { receiptSha256: _, ...old } = JSON.parse(first.split('\n')[0] ?? '');
  return { ...old, id: randomUUID(), ...time, ...fields };
}

const byAda = (fields: object, atMs?: number) => () => site.ada.order(backTo(fields, atMs));
const otherFile = { content: { file: { sha256: 'e'.repeat(64) } }, isKept: true };

test.for<[string, () => string]>([
  ['is not signed', () => JSON.stringify(backTo())],
  ['is not in the operators file', () => bob.order(backTo())],
  ['does not match', () => byAda({})().replace('"1.0"', '"1.1"')],
  ["for the trust domain 'staging'", byAda({ cluster: 'staging' })],
  ['for something else', byAda({ action: 'event' })],
  ['for something else', byAda({ resource: 'blog' })],
  ['not for this node', byAda({ to: { role: 'db' } }, Date.now())],
  ['in the future', byAda({}, Date.now() + 3_600_000)],
  ['differs from its timestamp', byAda({ number: Date.now() + 900_000 })],
  ['has signed the content', () => `${byAda(otherFile)()}\n${first}`],
  ['for these nodes', () => `${byAda({ isRollback: true, to: {} })()}\n${first}`],
])('a member cannot have a node carry out a spec: %s', async ([reason, spec]) => {
  for (const isReconcile of [false, true])
    expect(await force(spec(), 'apply', isReconcile)).toContain(reason);

  expect((await ask({ type: 'status', resource: 'shop' })).resources).toMatchObject([
    { version: '1.1', desired: '1.1' },
  ]);
});

test('a member cannot use real specs to bring an old release back, also after a restart', async () => {
  const late = site.ada.order(backTo({}, Date.now() - 3_600_000));
  await site.agent('web-2').kill();
  await site.start(['web-2']);
  await eventually(async () => expect(await ask({ type: 'status' })).toBeDefined(), generous);

  expect(await force(late, 'apply', false)).toContain('expired');
  expect(await force(first, 'apply', false)).toMatch(/used before|expired/);
  expect(await force(first, 'apply', true)).toContain('a newer spec requires 1.1');
  expect(await force(current, 'undo', false)).toMatch(/used before|expired/);
  expect(await force(current, 'undo', true)).toContain('cannot roll back');
  await site.serves('1.1 hello', 'web-1', 'web-2');
});

test('a spec that has failed stays failed, whatever a member says', async () => {
  const broken = join(site.folder, 'broken.tar.gz');
  writeFileSync(broken, readFileSync(site.pack('1.2')).subarray(0, 100));
  const { result } = await site.run(
    'web-1',
    'deploy',
    'shop',
    '1.2',
    `-artifact=${broken}`,
    ...everywhere,
  );

  expect(result.result).toBe('failed');
  const { specs } = await ask({ type: 'tried', resource: 'shop', rollout: result.id }, 'web-1');
  expect(await force(specs[0], 'apply', true)).toBe('the command has not succeeded');
});

test('a new node gets a rollback, and records who has signed it', async () => {
  for (const _ of ['rollback', 'the same again'])
    expect(await site.run('web-2', 'deploy', 'rollback', 'shop')).toMatchObject({ code: 0 });
  await site.start(['web-3']);

  await site.serves('1.0 hello', 'web-1', 'web-2', 'web-3');
  await eventually(() => {
    const log = readFileSync(join(site.folder, 'web-3/data/web-3/audit.jsonl'), 'utf8');
    expect(log).toMatch(/ada@example.com.*"accepted".*\n.*ada@example.com.*"succeeded"/);
  }, generous);
});

test('a deploy that one node refuses exits with 1', async () => {
  const path = join(site.folder, 'web-2', 'operators');
  const operators = readFileSync(path);
  writeFileSync(path, '');
  onTestFinished(() => writeFileSync(path, operators));

  await eventually(async () => {
    const done = await site.run('web-1', 'deploy', 'shop', '1.0', ...everywhere);
    expect(done).toMatchObject({ code: 1, result: { ok: false, result: 'succeeded' } });
  }, generous);
});

test('only an admin changes the operators, and cannot lock herself out', async () => {
  const file = join(site.folder, 'new-operators');
  const asBob = `-identity=${bob.path}`;
  const push = (...args: string[]) =>
    site.run('web-1', 'push', file, '-path=/operators', ...everywhere, ...args);
  const bobs = `bob namespaces="deploy.shop@tserf,push.*@tserf" ${bob.line}\n`;

  writeFileSync(file, bobs);
  expect((await push()).result.reason).toContain('would lock you out');
  writeFileSync(file, `ada ${site.ada.line}\n${bobs}`);
  expect(await push()).toMatchObject({ code: 0 });

  expect((await push(asBob)).result).toContain('bob does not have the role admin@tserf');
  expect(await site.run('web-3', 'deploy', 'shop', '1.1', asBob, ...everywhere)).toMatchObject({
    code: 0,
    result: { by: 'bob' },
  });
  expect(await site.run('web-3', 'deploy', 'forget', 'shop', asBob)).toMatchObject({ code: 0 });
  await eventually(async () => {
    expect((await site.run('web-1', 'deploy', 'status', 'shop')).result).toEqual([]);
  }, generous);
});
