import { expect, test } from 'vitest';
import { SpecStore } from '../src/desired-state/spec-store.js';
import { Verifier } from '../src/desired-state/verifier.js';
import type { RolloutHost } from '../src/host/host.js';
import { committed, seal } from './engine/world/rogue.js';

test('a full store still accepts resources with a different action', async () => {
  const { spec } = seal({ resource: 'junk', version: '1', to: {}, atMs: 1 }).envelope;
  const junk = Array.from({ length: 10_000 }, (_, index) => ({
    spec: { command: spec.command.replace('junk', `junk-${index}`) },
  }));
  const host = {
    kind: { action: 'push' },
    action: (resource: string) => (resource === 'revoked_keys' ? 'admin' : 'push'),
    stateFile: async () => ({ salvaged: junk, save: async () => {} }),
    stateDirectory: async () => ({ find() {}, file: () => ({ save: async () => {} }) }),
    clockMs: () => 1,
  } as unknown as RolloutHost;
  const store = await SpecStore.open(host, new Verifier(host));

  const replies = await store.learn(
    ['file', 'revoked_keys'].map((resource) =>
      committed(seal({ resource, version: '1', to: {}, atMs: 1 })),
    ),
  );

  expect(replies.map(({ status }) => status)).toEqual(['rejected', 'ok']);
});
