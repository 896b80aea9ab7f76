import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster } from '@tserf/core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { closeNats, Nat } from '../harness/nat.ts';
import { askMembers, encodeReply, memberQuery } from './rollout-wire.ts';
import { generous, Site } from './site.ts';

const site = new Site();
const names = ['web-1', 'web-2', 'web-3'];
/** Everything that is sent to web-2 goes through it. */
let nat: Nat;
let evil: Cluster;

beforeAll(async () => {
  const outside = await site.ports('outside');
  nat = await Nat.start(outside.gossip, (await site.ports('web-2')).gossip);
  await Promise.all([
    // These defences work without signatures, too.
    site.start(['web-1', 'web-3'], { signatures: 'log' }),
    site.start(['web-2'], { signatures: 'log', advertise: `127.0.0.1:${outside.gossip}` }),
  ]);
  const join = [site.agent('web-1').gossip];
  evil = await Cluster.start({ node: 'evil', bind: '127.0.0.1:0', profile: 'local', join });
  await eventually(() => expect(evil.members.length).toBe(4), generous);
  await site.deploy('web-1', '1.0', '-to=role=web', '-batch=3');
});

afterAll(async () => {
  await evil?.shutdown();
  closeNats();
  await site.end();
});

/** Asks all members as their plugins do. */
function ask(plugin: string, input: object, query = 'message') {
  return askMembers(evil, memberQuery(plugin, query), input, { timeoutMs: 3_000 });
}

async function sendAgain({ datagrams, streams }: Nat['recorded']): Promise<void> {
  const { gossip } = await site.ports('web-2');
  const socket = createSocket('udp4');
  for (const bytes of datagrams) {
    socket.send(bytes, gossip, '127.0.0.1');
    await sleep(0);
  }
  for (const pieces of streams) {
    const stream = connect(gossip, '127.0.0.1').on('error', () => {});
    stream.end(Buffer.concat(pieces));
    stream.resume();
    await once(stream, 'close');
  }
  socket.close();
}

test('recorded messages change nothing, also after a restart of the agent', async () => {
  const recorded = { datagrams: [...nat.recorded.datagrams], streams: [...nat.recorded.streams] };
  expect(recorded.streams.flat().some((bytes) => `${bytes}`.includes('apply'))).toBe(true);
  await site.deploy('web-1', '1.1', '-to=role=web', '-batch=3');

  await sendAgain(recorded);
  await site.agent('web-2').kill();
  await site.start(['web-2']);
  await sendAgain(recorded);
  await sleep(1_000);

  let nodes: unknown[] = [];
  // On a busy machine, the restarted agent may not answer in time.
  await eventually(async () => {
    nodes = (await site.run('web-1', 'deploy', 'status', 'shop')).result[0].nodes;
    expect(nodes).toHaveLength(names.length);
  }, generous);
  const current = {
    version: '1.1',
    desired: '1.1',
    current: true,
    phase: null,
    coordinator: null,
    problem: null,
  };
  expect(nodes).toEqual(names.map((name) => ({ name, ...current })));
  expect(await site.answers(...names)).toEqual(names.map(() => '1.1 hello'));
});

test('a file can be read by its targets only', async () => {
  await site.push('web-1', '/greeting', 'secret', '-to=role=web', '-batch=3');

  const known = await ask('config-push', { type: 'specs', offset: 0 });
  const [, sha256] = /sha256\W+([0-9a-f]{64})/.exec(JSON.stringify(known)) ?? [];

  const part = { sha256, index: 0, bytes: 6 };
  const chunks = () => ask('config-push', part, 'chunk');
  expect(await chunks()).toEqual(names.map(() => ({ output: 'missing', attached: '' })));

  await evil.updateTags({ set: { role: 'web' } });
  const reads = async () =>
    expect(await chunks()).toContainEqual({ output: 'sent', attached: 'secret' });
  await eventually(reads, generous);
  await evil.updateTags({ delete: ['role'] });
});

test('an impossible number and a false lease of one member stop nobody', async () => {
  const plan = { canary: 1, batch: '1', maxFailures: 0 };
  const about = { id: 'x', atMs: 0, resource: 'shop', to: {}, by: 'evil', plan, version: '6.6' };
  const spec = JSON.stringify({ ...about, number: Number.MAX_SAFE_INTEGER });
  evil.onQuery(memberQuery('deploy', 'message'), () => encodeReply({ specs: [spec] }));
  await Promise.all([
    ask('deploy', { type: 'digest', from: 'evil', digest: 'x' }),
    ask('deploy', { type: 'behind', resource: 'shop', spec }),
  ]);
  await site.deploy('web-1', '1.2', '-to=role=web', '-batch=3');

  const lease = { type: 'work', resource: 'shop', coordinator: 'evil', isReconcile: false, seq: 1 };
  const answers = await ask('deploy', { ...lease, rollout: 'x', fencingToken: '' });
  const fencingTokens = answers.flatMap(({ output }) => output.reports?.shop.fencingToken ?? []);
  const taking = { ...lease, rollout: 'x', seq: Number.MAX_SAFE_INTEGER };
  await Promise.all(
    fencingTokens.map((fencingToken) => ask('deploy', { ...taking, fencingToken })),
  );
  const refused = await site.run('web-1', 'deploy', 'shop', '1.2');
  expect(refused.result.reason).toContain('which evil coordinates');
  await site.run('web-1', 'deploy', 'unlock', 'shop');

  await site.deploy('web-1', '1.3', '-to=role=web', '-batch=3');
  expect(await site.answers(...names)).toEqual(names.map(() => '1.3 secret'));
});
