import type { HandlerContext } from '@tserf/agent/plugin';
import { expect, test, vi } from 'vitest';
import { Network } from '../src/plugin/network.js';
import { defineRolloutKind } from '../src/protocol/kind.js';

test('a coordinator tries to reach a node that has failed during its step, but not for each poll', async () => {
  const reconnect = vi.fn();
  const members = () => ['left', 'failed'].map((status) => ({ name: status, status }));
  const context = {
    self: { name: 'ops' },
    signal: new AbortController().signal,
    members,
    reconnect,
  };
  const { protocol } = defineRolloutKind({ plugin: 'notes', noun: 'note' });
  const network = new Network(context as unknown as HandlerContext, protocol);

  for (const member of ['left', 'failed', 'failed'])
    await network.ask(member, 'poll', { resource: 'a', rollout: '1', step: 'apply' });

  expect(reconnect.mock.calls).toEqual([['failed']]);
});
