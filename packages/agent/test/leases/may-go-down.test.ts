import { expect, test } from 'vitest';
import {
  describeOtherNodes,
  mayGoDown,
  type OtherNode,
  type Takedown,
} from '../../src/leases/may-go-down.js';

/** Builds the nodes web-2, web-3 … from texts such as `down` and `serving maintenance`. */
function nodesOf(texts: readonly string[]): OtherNode[] {
  return texts.map((text, index) => ({
    name: `web-${index + 2}`,
    availability: text.split(' ')[0] as OtherNode['availability'],
    recordType: text.split(' ')[1] as OtherNode['recordType'],
  }));
}

function decide(others: readonly string[], takedown: Partial<Takedown> = {}) {
  const defaults = { purpose: 'restart', allowDowntime: false, own: 'serving' } as const;
  return mayGoDown({ ...defaults, others: nodesOf(others), ...takedown });
}

test.for<[Takedown['own'], string[], string]>([
  ['serving', ['pending', 'serving'], 'yes'],
  ['serving', ['down', 'drained', 'empty', 'gone'], 'no'],
  ['serving', ['serving maintenance', 'pending maintenance', 'serving retired'], 'no'],
  ['serving', ['down', 'pending'], 'wait'],
  ['serving', ['changing'], 'wait'],
  ['serving', ['unknown'], 'wait'],
  ['down', ['down'], 'yes'],
  ['drained', ['down'], 'yes'],
  ['empty', ['down'], 'yes'],
  ['pending', ['down'], 'no'],
  ['changing', ['down'], 'no'],
  ['unknown', ['down'], 'no'],
  ['gone', ['down'], 'no'],
])('may a node that is %s go down next to %j: %s', ([own, others, answer]) => {
  for (const purpose of ['restart', 'maintenance'] as const) {
    expect(decide(others, { own, purpose }).answer).toBe(answer);
    expect(decide(others, { own, purpose, allowDowntime: true }).answer).toBe('yes');
  }
});

test('the only node of a service may restart, but not go into maintenance', () => {
  expect(decide([]).answer).toBe('yes');
  expect(decide([], { purpose: 'maintenance' }).answer).toBe('no');
});

test('the witness is the first node that can be relied on', () => {
  expect(decide(['serving maintenance', 'serving', 'serving'])).toMatchObject({
    witnesses: ['web-3'],
  });
});

test('a node needs a witness in each of its pools', () => {
  const among = (...texts: string[]) => {
    const others = nodesOf(texts).map((node, index) => ({ ...node, pools: [`lb-${index}`] }));
    return decide([], { pools: ['lb-0', 'lb-1'], others });
  };

  expect(among('serving', 'serving')).toEqual({ answer: 'yes', witnesses: ['web-2', 'web-3'] });
  expect(among('serving', 'changing').answer).toBe('wait');
  expect(among('pending', 'down', 'serving')).toEqual({ answer: 'no', pool: 'lb-1' });
});

test('a refusal names three nodes and counts the rest', () => {
  expect(describeOtherNodes(nodesOf(['down', 'serving maintenance', 'gone', 'empty']))).toBe(
    'web-2 is down, web-3 is in maintenance, web-4 is unreachable and 1 more',
  );
});
