import { expect, test } from 'vitest';
import { answerSchema, messageSchema } from '../../src/protocol/messages.js';
import { readOrder } from '../../src/protocol/spec.js';

const order =
  '{"id":"o1","number":7,"atMs":5,"resource":"shop","to":{"role":"web"},"version":"1.2","content":{},"by":"ada@ops","plan":{"canary":1,"batch":"25%","maxFailures":0},"before":{"version":"1.1","content":{}}}';
const lock = { resource: 'shop', rollout: 'r1', coordinator: 'ops', isCatchUp: false };
const entry = {
  id: 'r1',
  resource: 'shop',
  action: 'update',
  version: '1.2',
  by: 'ada@ops',
  coordinator: 'ops',
  beganMs: 5,
  endedMs: 9,
  result: 'succeeded',
  nodes: ['web-1'],
};

/*
 * What members of the first version with rollouts send. A cluster is updated node by node, so all later ones must understand it: new
 * fields are optional, and nothing here ever changes.
 */
test.each([
  { type: 'work', ...lock, seq: 1, token: 't1', order, step: 'apply', sources: ['ops'] },
  { type: 'end', ...lock, seq: 2, token: 't1', order, entry },
  { type: 'unlock', resource: 'shop' },
  { type: 'behind', resource: 'shop', order },
  { type: 'news', from: 'ops', digest: 'd1' },
  { type: 'orders', offset: 0 },
  { type: 'find', resource: 'shop', version: '1.2' },
  { type: 'status', resource: 'shop' },
  { type: 'history', sinceMs: 5 },
])('members of the first version are understood: $type', (message) => {
  expect(messageSchema.parse({ ...message, later: 'unknown' })).toEqual(message);
});

test('answers and orders of the first version are understood', () => {
  const { rollout, isCatchUp, coordinator } = lock;
  const answer = {
    reports: {
      shop: {
        owner: { rollout, isCatchUp, coordinator },
        token: 't1',
        has: order,
        wanted: order,
        step: { key: 'r1 apply', phase: 'draining', result: 'running' },
        isOut: true,
        isLater: false,
      },
    },
    orders: [order],
    items: [{ resource: 'shop', version: '1.2', wanted: '1.2', isCurrent: true }],
    content: {},
    history: [entry],
  };

  expect(answerSchema.parse({ ...answer, later: 'unknown' })).toEqual(answer);
  expect(readOrder(order)).toMatchObject({ number: 7, text: order });
});
