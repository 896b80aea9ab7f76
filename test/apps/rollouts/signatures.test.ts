// @module-tag nightly
import { randomUUID } from 'node:crypto';
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { leaseProtocol } from '@tserf/agent/experimental';
import { Cluster } from '@tserf/core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { sha256Of } from '../../../packages/rollout/src/manifest/manifest.ts';
import { type Envelope, specIdOf } from '../../../packages/rollout/src/protocol/envelope.ts';
import { RolloutKey } from '../../../packages/rollout/src/protocol/rollout-key.ts';
import { TestKey } from '../../../packages/signing/test/keys.ts';
import { eventually } from '../../harness/eventually.ts';
import { generous, Site } from '../../harness/site.ts';
import { askMembers, memberQuery } from './rollout-wire.ts';

const site = new Site();
const bob = TestKey.make(site.dir, 'bob');
const everywhere = ['-to=role=web', '-batch=3', '-canary=0'];
let evil: Cluster;
/** The committed specs for 1.0 and 1.1, which any member can obtain. */
let first: Envelope;
let current: Envelope;
/** The rollout key for the specs that the member forges. */
const key = new RolloutKey();

beforeAll(async () => {
  await site.start(['web-1', 'web-2']);
  const join = [site.agent('web-1').gossip];
  evil = await Cluster.start({ node: 'evil', bind: '127.0.0.1:0', profile: 'local', join });
  const committed = async () => ask('specs', { ids: await ask('specIds', { offset: 0 }) });
  await site.deploy('web-1', '1.0', ...everywhere);
  [first] = await committed();
  await site.deploy('web-1', '1.1', ...everywhere);
  [current] = await committed();
});

afterAll(async () => {
  await evil?.shutdown();
  await site.tearDown();
});

async function ask(query: string, input: object, { node = 'web-2', plugin = 'deploy' } = {}) {
  const options = { filterNodes: [node], isDirect: true, timeoutMs: 30_000 };
  const name = memberQuery(plugin, query);
  const [reply] = await askMembers(evil, name, { ...input }, options);
  return reply?.output;
}

/**
 * Acts as a coordinator by acquiring web-2's lease and asking it to admit a spec. Resolves to the
 * rejection reason.
 */
async function admit(envelope: Envelope): Promise<string | undefined> {
  const id = specIdOf(envelope.spec);
  const agent = { plugin: leaseProtocol.plugin };
  const scope = { keys: [`resource:deploy:${sha256Of('shop').slice(0, 32)}`], services: [] };
  const holder = { id, coordinator: 'evil', description: '', sinceMs: 0, isPreemptible: false };
  const { offer: token } = await ask('survey', scope, agent);
  expect(await ask('acquire', { ...scope, token, holder }, agent)).toMatchObject({
    status: 'granted',
  });
  const proof = key.prove(id, { type: 'admit', node: 'web-2', fencingToken: token });
  const reply = await ask('admit', { envelope, fencingToken: token, proof });
  await ask('release', { token }, agent);
  return reply.message;
}

/**
 * Claims that a spec's rollout has succeeded. Resolves to web-2's reason for rejecting the claim.
 */
async function commit(envelope: Envelope): Promise<string | undefined> {
  const proof = key.prove(specIdOf(envelope.spec), { type: 'commit' });
  return (await ask('commit', { envelope: { ...envelope, commit: proof } })).message;
}

/** Returns the fields of a new spec for 1.0. */
function backTo(fields: object = {}, atMs = Date.now()) {
  const fresh = { id: randomUUID(), atMs, expiresMs: atMs + 300_000, rolloutKey: key.publicKey };
  return { ...JSON.parse(first.spec.command), ...fresh, ...fields };
}

function envelopeOf(signedText: string): Envelope {
  const [command = '', signature] = signedText.split('\n');
  return { spec: { command, signature } };
}

const byAda = (fields: object, atMs?: number) => envelopeOf(site.ada.sign(backTo(fields, atMs)));
const otherFiles = { content: { manifest: 'e'.repeat(64) }, isKept: true };
const otherNodes = { type: 'rollback', inheritsTargets: true, to: {} };
const unchanged = { states: [{ version: '1.1', desired: '1.1' }] };
const status = () => ask('status', { resource: 'shop', limit: 1 });

test.for<[string, () => Envelope]>([
  ['is not signed', () => envelopeOf(JSON.stringify(backTo()))],
  ['is not in the operators file', () => envelopeOf(bob.sign(backTo()))],
  ['does not match', () => envelopeOf(site.ada.sign(backTo()).replace('"1.0"', '"1.1"'))],
  ["for the trust domain 'staging'", () => byAda({ trustDomain: 'staging' })],
  ['for a different action or resource', () => byAda({ action: 'event' })],
  ['in the future', () => byAda({}, Date.now() + 3_600_000)],
  ['has signed the content', () => ({ ...byAda(otherFiles), original: first.spec })],
  ['for these nodes', () => ({ ...byAda(otherNodes), original: first.spec, undoes: first.spec })],
])('a member cannot get a spec admitted or committed: %s', async ([reason, envelope]) => {
  expect(await admit(envelope())).toContain(reason);
  expect(await commit(envelope())).toContain(reason);

  expect(await status()).toMatchObject(unchanged);
});

test('a node does not admit a spec for other nodes, or for another app', async () => {
  expect(await admit(byAda({ to: { role: 'db' } }))).toContain('not for this node');
  expect(await admit(byAda({ resource: 'blog' }))).toContain('has no app blog');
});

test('a member cannot use real specs to bring back an old release, even after a restart', async () => {
  const late = byAda({}, Date.now() - 3_600_000);
  await site.agent('web-2').kill();
  await site.start(['web-2']);
  await eventually(async () => expect(await status()).toBeDefined(), generous);

  expect(await admit(late)).toContain('a newer spec requires 1.1');
  for (const envelope of [first, current])
    expect(await admit(envelope)).toContain("not signed by the rollout's coordinator");
  await ask('commit', { envelope: first });

  expect(await status()).toMatchObject(unchanged);
  await site.serves('1.1 hello', 'web-1', 'web-2');
});

test('a failed spec stays failed, no matter what a member claims', async () => {
  const broken = site.writeRelease('1.2');
  symlinkSync('/etc/passwd', join(broken, 'forbidden'));
  const { result } = await site.run('web-1', 'deploy', 'shop', '1.2', broken, ...everywhere);

  expect(result.result).toBe('failed');
  const { spec } = await ask('progress', { rollout: result.id, offset: 0 }, { node: 'web-1' });
  expect(await commit(spec.envelope)).toContain("not signed by the rollout's coordinator");
  expect(await status()).toMatchObject(unchanged);
});

test('a new node receives a rollback, and records who signed it', async () => {
  for (const _ of ['rollback', 'the same again'])
    expect(await site.run('web-2', 'deploy', 'rollback', 'shop', '1.0')).toMatchObject({ code: 0 });
  await site.start(['web-3']);

  await site.serves('1.0 hello', 'web-1', 'web-2', 'web-3');
  await eventually(() => {
    const log = readFileSync(join(site.dir, 'web-3/data/web-3/audit.jsonl'), 'utf8');
    expect(log).toMatch(/ada@example.com.*"accepted".*\n.*ada@example.com.*"succeeded"/);
  }, generous);
});

test('a deploy that one node refuses exits with 1', async () => {
  const path = join(site.dir, 'web-2', 'operators');
  const operators = readFileSync(path);
  writeFileSync(path, '');
  onTestFinished(() => writeFileSync(path, operators));

  await eventually(async () => {
    const done = await site.run('web-1', 'deploy', 'shop', '1.0', ...everywhere);
    expect(done).toMatchObject({ code: 1, result: { ok: false, code: 'rejected' } });
  }, generous);
});

test('only an admin can change the operators, and she cannot lock herself out', async () => {
  const file = join(site.dir, 'new-operators');
  const asBob = `-identity=${bob.path}`;
  const push = (...args: string[]) =>
    site.run('web-1', 'push', file, '-path=/operators', ...everywhere, ...args);
  const bobs = `bob namespaces="deploy.shop@tserf,push.*@tserf" ${bob.line}\n`;

  writeFileSync(file, bobs);
  expect((await push()).result.reason).toContain('would lock you out');
  writeFileSync(file, `ada namespaces="*@tserf" ${site.ada.line}\n${bobs}`);
  expect(await push()).toMatchObject({ code: 0 });

  expect((await push(asBob)).result).toContain('bob does not have the role admin@tserf');
  expect(await site.run('web-3', 'deploy', 'shop', '1.1', asBob, ...everywhere)).toMatchObject({
    code: 0,
    result: { by: 'bob' },
  });
  expect(await site.run('web-3', 'deploy', 'forget', 'shop', asBob)).toMatchObject({ code: 0 });
  await eventually(async () => {
    expect((await site.run('web-1', 'deploy', 'status', 'shop')).result).toContain(
      'no node has shop',
    );
  }, generous);
});
