// @module-tag nightly
// A hostile member that can also read and replay all traffic to web-2. See
// docs/internals/protocol/rollouts.md, "What a node acts on".

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Cluster } from '@tserf/core';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { specIdOf } from '../../../packages/rollout/src/protocol/envelope.ts';
import { RolloutKey } from '../../../packages/rollout/src/protocol/rollout-key.ts';
import { closeNats, Nat } from '../../harness/nat.ts';
import { freePort } from '../../harness/ports.ts';
import { Fleet } from './fleet.ts';
import { askMembers, encodeReply, memberQuery } from './rollout-wire.ts';

const fleet = new Fleet();
const names = ['web-1', 'web-2', 'web-3'];
const oneBatch = ['-to=role=web', '-canary=0', '-batch=3'];
const evilKey = new RolloutKey();
/** All traffic to web-2 passes through this relay. */
let nat: Nat;
let evil: Cluster;
/**
 * The hostile member's replies, keyed by query name. For any other query, it claims not to have the
 * plugin.
 */
const lies = new Map<string, unknown>();
const asked = new Set<string>();

beforeAll(async () => {
  const outside = await freePort();
  nat = await Nat.start(outside, (await fleet.ports('web-2')).gossip);
  const seeds = [`127.0.0.1:${(await fleet.ports('web-1')).gossip}`];
  const settings = { seeds, shop: { healthy_for: '1ms' } };
  await Promise.all([
    fleet.startWeb('web-1', settings),
    // Replay protection must also work without operator signatures.
    fleet.startWeb('web-2', { ...settings, signatures: 'log', advertise: `127.0.0.1:${outside}` }),
    fleet.startWeb('web-3', settings),
  ]);
  await fleet.meet(...names);
  // It poses as an agent, or nobody would ask it.
  const serf = { hasAgent: true };
  evil = await Cluster.start({ node: 'evil', bind: '127.0.0.1:0', join: seeds, serf });
  evil.onQuery('_serf_tserf_plugin/', ({ name }) => {
    asked.add(name);
    const refusal = `${JSON.stringify({ code: 'NO_PLUGIN', message: 'no such plugin' })}\n`;
    return lies.has(name) ? encodeReply(lies.get(name)) : refusal;
  });
  await fleet.meet(...names);
  await fleet.deploy('web-1', '1.0', ...oneBatch);
});

afterAll(async () => {
  await evil?.shutdown();
  closeNats();
  await fleet.tearDown();
});

/**
 * Queries a member as its peers would, retrying until it responds. `query` is `PLUGIN/NAME`, where
 * the plugin `tserf` is the agent itself.
 */
function askWithBytes(node: string, query: string, input: object) {
  const [plugin = '', name = ''] = query.split('/');
  const options = { filterNodes: [node], isDirect: true, timeoutMs: 5_000 };
  return fleet.until(async () => {
    const [reply] = await askMembers(evil, memberQuery(plugin, name), input, options);
    if (reply === undefined) throw new Error(`${node} does not answer ${query}`);
    return reply;
  });
}

async function ask(node: string, query: string, input: object) {
  return (await askWithBytes(node, query, input)).output;
}

/** Returns the inputs of the queries with this name that web-2 has received, stream by stream. */
function overheard(query: string) {
  return nat.recorded.streams
    .flatMap((chunks) => `${Buffer.concat(chunks)}`.split('/member/').slice(1))
    .filter((text) => text.startsWith(query))
    .flatMap((text) => /\{\}\n(\{.*\})\n/.exec(text)?.[1] ?? [])
    .map((input) => JSON.parse(input));
}

function recording(): Nat['recorded'] {
  const { datagrams, streams } = nat.recorded;
  return { datagrams: [...datagrams], streams: streams.map((chunks) => [...chunks]) };
}

async function replay({ datagrams, streams }: Nat['recorded']): Promise<void> {
  const { gossip } = await fleet.ports('web-2');
  const socket = createSocket('udp4');
  for (const bytes of datagrams) {
    socket.send(bytes, gossip, '127.0.0.1');
    await nextTurn();
  }
  for (const chunks of streams) {
    const stream = connect(gossip, '127.0.0.1').on('error', () => {});
    stream.end(Buffer.concat(chunks));
    stream.resume();
    await once(stream, 'close');
  }
  socket.close();
}

/** The shop's lease scope, as coordinators request it. */
function shopScope() {
  const { keys, services } = overheard('tserf/acquire')[0];
  return { keys, services };
}

/** Any member can acquire a free lease on behalf of any rollout. */
async function acquire(node: string, id: string) {
  const { offer: token } = await ask(node, 'tserf/survey', shopScope());
  const holder = { id, coordinator: 'evil', description: 'evil', sinceMs: 0, isPreemptible: false };
  const { status } = await ask(node, 'tserf/acquire', { ...shopScope(), token, holder });
  return { status, token, release: () => ask(node, 'tserf/release', { token }) };
}

function deploy(coordinator: string, version: string, ...flags: readonly string[]) {
  const source = fleet.writeRelease(version);
  return fleet.run(coordinator, 'deploy', 'shop', version, source, ...flags);
}

/** Starts a deploy through web-3, and resolves when it has paused after web-1. */
async function pausedAt(version: string) {
  const finished = deploy('web-3', version, '-to=role=web', '-pause-after-canary', '-batch=2');
  const progress = await fleet.until(async () => {
    const { holder } = await ask('web-1', 'tserf/survey', shopScope());
    const progress = await ask('web-3', 'deploy/progress', { rollout: holder.id, offset: 0 });
    expect(progress).toMatchObject({ version, pausedUntilMs: expect.any(Number) });
    return progress;
  });
  return { finished, rollout: progress.id, envelope: progress.spec.envelope };
}

/**
 * Expects this version to be the actual and desired state of all nodes, and that no rollout holds a
 * lease.
 */
async function expectSettled(version: string): Promise<void> {
  // On a busy machine, an agent may not answer in time.
  const nodes = await fleet.until(async () => {
    const { nodes } = (await fleet.run('web-1', 'deploy', 'status', 'shop')).result[0];
    expect(nodes).toHaveLength(names.length);
    return nodes;
  });
  const state = { version, desired: version, current: true, phase: null, rollout: null };
  expect(nodes).toMatchObject(names.map((name) => ({ name, ...state })));
  expect(await fleet.answers(...names)).toEqual(names.map(() => expect.stringContaining(version)));
}

function rejection(code: string) {
  return { status: 'rejected', code };
}

test('replaying the messages of a deploy changes nothing, even after an agent restart', async () => {
  const recorded = recording();
  expect(overheard('deploy/step')).toContainEqual(expect.objectContaining({ step: 'apply' }));
  await fleet.deploy('web-1', '1.1', ...oneBatch);

  await replay(recorded);
  await expectSettled('1.1');

  await fleet.agent('web-2').kill();
  await fleet.start(['web-2']);
  await fleet.meet(...names);
  await replay(recorded);
  await expectSettled('1.1');
});

test('a recorded unlock, acquire, renew or wait neither blocks nor stops a later deploy', async () => {
  const stuck = await pausedAt('2.0');
  const queued = deploy('web-1', '2.1', ...oneBatch);
  await fleet.until(() => expect(overheard('tserf/wait')).not.toEqual([]));
  expect(await fleet.run('web-1', 'deploy', 'unlock', 'shop')).toMatchObject({ code: 0 });
  const done = await Promise.all([stuck.finished, queued]);
  expect(done, fleet.report(done)).toMatchObject([{ result: { code: 'unlocked' } }, { code: 0 }]);
  const recorded = recording();
  for (const query of ['deploy/unlock', 'tserf/acquire', 'tserf/renew'])
    expect(overheard(query), query).not.toEqual([]);

  await replay(recorded);

  const { holder, waiter } = await ask('web-2', 'tserf/survey', shopScope());
  expect({ holder, waiter }).toEqual({});

  const later = await pausedAt('2.2');
  await replay(recorded);

  expect(await ask('web-2', 'tserf/survey', shopScope())).toMatchObject({
    holder: { id: later.rollout },
  });
  await fleet.run('web-3', 'deploy', 'promote', 'shop');
  expect(await later.finished, fleet.report()).toMatchObject({ code: 0 });
  await expectSettled('2.2');
});

test('a member cannot perform, undo, commit or steer a rollout, even on a node that misses its end', async () => {
  const [before] = await fleet.answers('web-1');
  const { finished, rollout, envelope } = await pausedAt('3.0');
  const { fencingToken, proof: ofPrepare } = overheard('deploy/step').findLast(
    (input) => input.rollout === rollout,
  );
  const subject = { resource: 'shop', rollout };

  async function attack(node: string): Promise<void> {
    for (const step of ['apply', 'undo'] as const)
      for (const proof of [ofPrepare, evilKey.prove(rollout, { type: step, node, fencingToken })])
        expect(
          await ask(node, 'deploy/step', { ...subject, step, fencingToken, proof, sources: [] }),
        ).toMatchObject(rejection('bad-proof'));
    for (const commit of [undefined, ofPrepare, evilKey.prove(rollout, { type: 'commit' })])
      expect(await ask(node, 'deploy/commit', { envelope: { ...envelope, commit } })).toMatchObject(
        rejection('bad-proof'),
      );
  }

  const { entry } = overheard('deploy/commit').at(-1);
  const proof = evilKey.prove(rollout, { type: 'abort' });
  for (const node of names) {
    await attack(node);
    expect(await ask(node, 'deploy/abort', { ...subject, proof, entry })).toMatchObject(
      rejection('bad-proof'),
    );
    expect(await acquire(node, rollout)).toMatchObject({ status: 'held' });
  }
  for (const verb of ['promote', 'cancel', 'unlock']) {
    const command = { command: JSON.stringify({ ...subject, verb, by: 'ada@example.com' }) };
    expect(await ask('web-3', `deploy/${verb}`, { command })).toMatchObject(
      rejection('unauthorized'),
    );
  }
  expect(await fleet.answers(...names)).toEqual(['3.0 hello', before, before]);

  // web-2 misses the cancellation, and the hostile member keeps its lease alive.
  await ask('web-2', 'tserf/renew', { token: fencingToken, seq: Number.MAX_SAFE_INTEGER });
  nat.blocked = 'tcp';
  await fleet.run('web-3', 'deploy', 'cancel', 'shop');
  expect(await finished).toMatchObject({ result: { result: 'canceled' } });
  nat.blocked = undefined;

  await attack('web-2');
  await ask('web-2', 'tserf/release', { token: fencingToken });
  await fleet.serves(before ?? '', ...names);
});

test('a member cannot install a release that has failed, with its signed spec and its recorded steps', async () => {
  const [before] = await fleet.answers('web-2');
  fleet.setHook('web-3', 'exit 1');
  onTestFinished(() => fleet.setHook('web-3'));
  const failed = await deploy('web-1', '4.0', '-to=name=web-[23]');
  expect(failed.result.nodes, fleet.report(failed)).toMatchObject([
    { name: 'web-2', state: 'undone' },
    { name: 'web-3', state: 'failed' },
  ]);
  const rollout = failed.result.id;
  const admit = overheard('deploy/admit').find(
    ({ envelope }) => specIdOf(envelope.spec) === rollout,
  );
  const apply = overheard('deploy/step').find(
    (input) => input.rollout === rollout && input.step === 'apply',
  );
  expect([admit, apply]).not.toContain(undefined);

  // web-1 has never seen the spec, and its signature is still fresh.
  for (const node of ['web-1', 'web-2']) {
    const { status, token: fencingToken, release } = await acquire(node, rollout);
    expect(status).toBe('granted');
    const forged = {
      fencingToken,
      proof: evilKey.prove(rollout, { type: 'admit', node, fencingToken }),
    };
    const replies = [
      await ask(node, 'deploy/admit', admit),
      await ask(node, 'deploy/admit', { ...admit, fencingToken }),
      await ask(node, 'deploy/admit', { ...admit, ...forged }),
      await ask(node, 'deploy/step', apply),
      await ask(node, 'deploy/step', { ...apply, fencingToken }),
      await ask(node, 'deploy/commit', { envelope: { ...admit.envelope, commit: apply.proof } }),
    ];
    await release();
    expect(replies).toMatchObject(replies.map(() => ({ status: 'rejected' })));
  }

  expect(await fleet.answers(...names)).toEqual(names.map(() => before));
});

test('a member cannot start or commit a rollout by putting its own key into a signed spec', async () => {
  const { spec: signed } = overheard('deploy/admit').at(-1).envelope;
  const fields = { ...JSON.parse(signed.command), to: {}, rolloutKey: evilKey.publicKey };
  const spec = { ...signed, command: JSON.stringify(fields) };
  const rollout = specIdOf(spec);
  const { token: fencingToken, release } = await acquire('web-1', rollout);
  onTestFinished(release);
  const proof = evilKey.prove(rollout, { type: 'admit', node: 'web-1', fencingToken });
  const commit = evilKey.prove(rollout, { type: 'commit' });

  expect([
    await ask('web-1', 'deploy/admit', { envelope: { spec }, fencingToken, proof }),
    await ask('web-1', 'deploy/commit', { envelope: { spec, commit } }),
  ]).toMatchObject([rejection('unauthorized'), rejection('unauthorized')]);
});

test('a spec dated in the far future blocks nothing', async () => {
  const { spec: signed } = overheard('deploy/commit').at(-1).envelope;
  const changes = { version: '6.6', atMs: Number.MAX_SAFE_INTEGER, rolloutKey: evilKey.publicKey };
  const spec = { command: JSON.stringify({ ...JSON.parse(signed.command), ...changes }) };
  const envelope = { spec, commit: evilKey.prove(specIdOf(spec), { type: 'commit' }) };
  lies.set(memberQuery('deploy', 'digest'), { digest: 'x' });
  lies.set(memberQuery('deploy', 'specIds'), [specIdOf(spec)]);
  lies.set(memberQuery('deploy', 'specs'), [envelope]);

  for (const node of names) {
    await ask(node, 'deploy/digest', { digest: 'x' });
    // Only the date protects a node that accepts unsigned specs.
    const code = node === 'web-2' ? 'clock-skew' : 'unauthorized';
    expect(await ask(node, 'deploy/commit', { envelope })).toMatchObject(rejection(code));
  }
  await fleet.until(() => expect(asked).toContain(memberQuery('deploy', 'specs')));

  await fleet.deploy('web-1', '5.0', ...oneBatch);
  await expectSettled('5.0');
});

test('a file can only be read by its targets', async () => {
  await fleet.push('web-1', '/greeting', 'secret', ...oneBatch);

  const ids = await ask('web-1', 'config-push/specIds', { offset: 0 });
  const known = await ask('web-1', 'config-push/specs', { ids });
  const [, manifest] = /manifest\W+([0-9a-f]{64})/.exec(JSON.stringify(known)) ?? [];

  // The file comes after the root chunk and the only page. It is short enough to stay readable
  // after compression.
  const request = { manifest, batch: [2] };
  const chunks = () =>
    Promise.all(names.map((node) => askWithBytes(node, 'config-push/batch', request)));
  expect(await chunks()).toEqual(names.map(() => ({ output: 'missing', attached: '' })));

  await evil.updateTags({ set: { role: 'web' } });
  await fleet.until(async () =>
    expect(await chunks()).toContainEqual({
      output: 'sent',
      attached: expect.stringContaining('secret'),
    }),
  );
  await evil.updateTags({ delete: ['role'] });
});
