import { describe, expect, test } from 'vitest';
import { Network, type NodeUnderTest } from './nodes-under-test.js';

function alone(name = 'alpha'): NodeUnderTest {
  return new Network().start(name);
}

describe('tags', () => {
  test('are sent to the other members as an update', () => {
    const network = new Network();
    const [alpha, beta] = network.cluster('alpha', 'beta');

    alpha?.feed({ type: 'updateTags', request: 1, changes: { set: { role: 'db' } } });
    expect(alpha?.result(1)).toBeUndefined();
    network.runFor(3_000);

    expect(alpha?.result(1)).toBe('ok');
    expect(alpha?.node.local.tags).toEqual({ role: 'db' });
    expect(beta?.node.member('alpha')?.tags).toEqual({ role: 'db' });
    expect(beta?.events.at(-1)).toBe('member-update alpha');
    expect(alpha?.events.at(-1)).toBe('member-update alpha');
  });

  test('in a different order do not count as an update (weakness 2)', () => {
    const network = new Network();
    const [alpha, beta] = network.cluster('alpha', 'beta');
    alpha?.feed({ type: 'updateTags', request: 1, changes: { set: { a: '1', b: '2' } } });
    network.runFor(3_000);
    const before = beta?.events.length;

    alpha?.feed({ type: 'updateTags', request: 2, changes: { set: { b: '2', a: '1' } } });
    network.runFor(3_000);

    expect(alpha?.result(2)).toBe('ok');
    expect(beta?.events.length).toBe(before);
  });

  test('that are too large are rejected, and the old ones are kept', () => {
    const network = new Network();
    const under = network.start('alpha', { tags: { role: 'web' } });

    const outputs = under.feed({
      type: 'updateTags',
      request: 1,
      changes: { set: { role: 'x'.repeat(600) } },
    });

    expect(outputs).toEqual([
      { type: 'done', request: 1, error: 'Encoded length of tags exceeds limit of 512 bytes' },
    ]);
    expect(under.node.local.tags).toEqual({ role: 'web' });
  });

  test('are set immediately when there is no other member', () => {
    const under = alone();

    under.feed({ type: 'updateTags', request: 1, changes: { set: { role: 'db' } } });

    expect(under.result(1)).toBe('ok');
    expect(under.node.local.tags).toEqual({ role: 'db' });
  });

  test('fail the request if they are never sent', () => {
    const network = new Network();
    const [alpha] = network.cluster('alpha', 'beta');
    // Stop the node so that it sends no more packets, then fire only the broadcast timeout.
    if (alpha === undefined) throw new Error('the cluster is empty');
    alpha.isUp = false;
    alpha.feed({ type: 'updateTags', request: 1, changes: { set: { role: 'db' } } });
    const wait = alpha.outputs.findLast(
      (output) =>
        output.type === 'schedule' &&
        output.timer.type === 'swim' &&
        output.timer.timer.type === 'broadcastWait',
    );
    if (wait?.type !== 'schedule') throw new Error('nothing ends the wait');
    network.nowMs = wait.atMs;

    alpha.feed({ type: 'timer', timer: wait.timer });

    expect(alpha.result(1)).toBe('timeout waiting for update broadcast');
  });
});
