import { RpcError } from '@tserf/client';
import type { Connect } from '@tserf/command/experimental';
import { fakeAgent, recordIo } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { connectedCluster } from '../../src/setup/connection.js';
import type { SetupContext } from '../../src/setup/flags.js';
import { Session } from '../../src/setup/session.js';

function clusterWith(connect: Connect, flags = {}) {
  const context = { io: recordIo().io, connect, flags } as SetupContext;
  return connectedCluster(context, new Session(context), []);
}

const absent: Connect = () => Promise.reject(new RpcError('CONNECT_FAILED', 'refused'));
const refusing: Connect = () => Promise.reject(new RpcError('REFUSED', 'Invalid token'));

test.each([
  [
    "a member of 'production'",
    fakeAgent({ stats: { signing: { trust_domain: 'production' } } }).connect,
  ],
  ['Invalid token', refusing],
  ['Authentication required', fakeAgent({ refuse: { stats: 'Authentication required' } }).connect],
])('a local agent that may be a member prevents a new cluster: %s', async (message, connect) => {
  await expect(clusterWith(connect)).rejects.toThrow(message);
});

test.each([
  ['is absent', absent, {}],
  ['has no cluster', fakeAgent().connect, {}],
  ['is ignored with an empty address', refusing, { 'rpc-addr': '' }],
])('a new cluster is allowed if the local agent %s', async (_, connect, flags) => {
  expect(await clusterWith(connect, flags)).toBeUndefined();
});
