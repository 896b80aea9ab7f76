import { expect, test } from 'vitest';
import { answerSchema, messageSchema } from '../../src/protocol/messages.js';
import { readSpec } from '../../src/protocol/spec.js';

const spec =
  '{"id":"o1","number":7,"atMs":5,"resource":"shop","to":{"role":"web"},"version":"1.2","content":{},"by":"ada@ops","plan":{"canary":1,"batch":"25%","maxFailures":0},"before":{"version":"1.1","content":{}}}';
const lease = { resource: 'shop', rollout: 'r1', coordinator: 'ops', isReconcile: false };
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
  { type: 'work', ...lease, seq: 1, fencingToken: 't1', spec, step: 'apply', sources: ['ops'] },
  { type: 'end', ...lease, seq: 2, fencingToken: 't1', spec, entry },
  { type: 'unlock', resource: 'shop' },
  { type: 'behind', resource: 'shop', spec },
  { type: 'digest', from: 'ops', digest: 'd1' },
  { type: 'specs', offset: 0 },
  { type: 'find', resource: 'shop', version: '1.2' },
  { type: 'status', resource: 'shop' },
])('members of the first version are understood: $type', (message) => {
  expect(messageSchema.parse({ ...message, later: 'unknown' })).toEqual(message);
});

test('answers and specs of the first version are understood', () => {
  const { rollout, isReconcile, coordinator } = lease;
  const answer = {
    reports: {
      shop: {
        owner: { rollout, isReconcile, coordinator },
        fencingToken: 't1',
        actual: spec,
        desired: spec,
        step: { key: 'r1 apply', phase: 'draining', result: 'running' },
        isUnavailable: true,
        inBackoff: false,
      },
    },
    specs: [spec],
    resources: [{ resource: 'shop', version: '1.2', desired: '1.2', isCurrent: true }],
    content: {},
  };

  expect(answerSchema.parse({ ...answer, later: 'unknown' })).toEqual(answer);
  expect(readSpec(spec)).toMatchObject({ number: 7, text: spec });
});
