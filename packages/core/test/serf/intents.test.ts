import { describe, expect, test } from 'vitest';
import { encodeSerfMessage } from '../../src/wire/serf-codec.js';
import { elsewhere, Network, type NodeUnderTest } from './nodes-under-test.js';

function alone(name = 'alpha'): NodeUnderTest {
  return new Network().start(name);
}

/** Returns the messages that the node would send next. */
function queued(under: NodeUnderTest): Uint8Array[] {
  const sequence = 1;
  const ping = {
    type: 'ping',
    sequence,
    node: under.node.local.name,
    sourceAddress: undefined,
    sourcePort: 0,
    sourceNode: 'omega',
  } as const;
  const outputs = under.feed({ type: 'message', message: ping, from: elsewhere, via: 'packet' });
  return outputs
    .flatMap((output) => (output.type === 'packet' ? output.parts : []))
    .filter((part) => part[0] === 8)
    .map((part) => part.slice(1));
}

describe('intents', () => {
  /** Creates a node that knows "beta" with status time 12. */
  function acquainted(): NodeUnderTest {
    const network = new Network();
    const [alpha, beta] = network.cluster('alpha', 'beta');
    if (alpha === undefined || beta === undefined) throw new Error('the cluster is empty');
    beta.isUp = false;
    alpha.receive({ type: 'join', ltime: 12, node: 'beta' });
    return alpha;
  }

  test('a newer leave intent marks a member as leaving, advances the clock, and is rebroadcast unchanged', () => {
    const alpha = acquainted();
    queued(alpha);
    const body = encodeSerfMessage({ type: 'leave', ltime: 14, node: 'beta', prune: false });

    const outputs = alpha.receiveBytes(body);

    expect(outputs).toEqual([
      { type: 'report', code: 'messageReceived', kind: 'leave', name: 'beta' },
      { type: 'memberChanged', member: alpha.node.member('beta') },
    ]);
    expect(alpha.node.member('beta')?.status).toBe('leaving');
    expect(alpha.node.stats()['member_time']).toBe('15');
    expect(queued(alpha)).toContainEqual(body);
  });

  test('unknown fields are rebroadcast too', () => {
    const under = alone();
    const known = encodeSerfMessage({ type: 'join', ltime: 3, node: 'omega' });
    // One more entry in the map: "Xtra": 1.
    const body = Uint8Array.of(1, 0x83, ...known.subarray(2), 0xa4, 0x58, 0x74, 0x72, 0x61, 1);

    under.receiveBytes(body);

    expect(queued(under)).toEqual([body]);
  });

  test('a leave about this node is refuted and not rebroadcast', () => {
    const under = alone('beta');

    const outputs = under.receive({ type: 'leave', ltime: 50, node: 'beta', prune: false });

    expect(outputs).toContainEqual({ type: 'report', code: 'refutingLeave' });
    expect(under.node.local.status).toBe('alive');
    expect(queued(under)).toEqual([encodeSerfMessage({ type: 'join', ltime: 51, node: 'beta' })]);
    expect(under.state().statusLTimes.get('beta')).toBe(51);
    expect(under.node.stats()['member_time']).toBe('52');
  });

  test('each announcement by this node has a much higher time than the previous one', () => {
    const network = new Network();
    const [beta, quick, slow] = network.cluster('beta', 'quick', 'slow');
    if (beta === undefined || quick === undefined || slow === undefined) throw new Error('empty');
    const first = beta.state().statusLTimes.get('beta') ?? 0;
    // `quick` receives a state that lists beta as left at the time of beta's last announcement. It
    // therefore stores that time plus one, which beta's next announcement has to exceed.
    quick.mergeState({ leftMembers: ['beta'], statusLTimes: new Map([['beta', first]]) });
    expect(quick.node.member('beta')?.status).toBe('leaving');

    beta.feed({ type: 'joinCompleted', contacted: 1 });
    quick.mergeState(beta.state());

    expect(beta.state().statusLTimes.get('beta')).toBeGreaterThan(first + 1);
    expect(quick.node.member('beta')?.status).toBe('alive');
  });

  test('an old leave about this node is ignored', () => {
    const under = alone('beta');
    under.receive({ type: 'leave', ltime: 50, node: 'beta', prune: false });

    const outputs = under.receive({ type: 'leave', ltime: 50, node: 'beta', prune: true });

    expect(outputs.map((output) => output.type)).toEqual(['report']);
    expect(under.node.stats()['intent_queue']).toBe('1');
  });
});
