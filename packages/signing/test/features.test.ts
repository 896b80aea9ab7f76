import { expect, test } from 'vitest';
import { commandJson, featureRefusal } from '../src/commands/features.js';

const common = { action: 'deploy', resource: 'shop', to: {}, atMs: 1 };
const refusal = (fields: object, understood: object) =>
  featureRefusal('web-1', `${commandJson({ ...common, ...fields })}\nsignature`, understood);

test('a command requires each of its own fields that is set', () => {
  const json = commandJson({ ...common, plan: {}, isKept: undefined, info: { commit: 'abc' } });

  expect(JSON.parse(json).requires).toEqual(['plan']);
});

test('the command for an event takes no extra space', () => {
  const fields = { ...common, sha256: 'abc' };

  expect(commandJson(fields)).toBe(JSON.stringify(fields));
});

test.for([
  ['verb', { verb: 'start' }, {}],
  ['plan.pauseMs', { plan: { canary: 1, pauseMs: 5 } }, { plan: { canary: 1 } }],
  ['plan.batch', { plan: { batch: 'auto' } }, { plan: { batch: '1' } }],
  ['before.0.except', { before: [{ except: 'a' }] }, { before: [{}] }],
] as const)(
  'a node that has not read %s refuses, and names its version',
  ([path, fields, read]) => {
    expect(refusal(fields, read)).toMatch(
      new RegExp(`^web-1 runs tserf \\d\\S+, and does not support '${path}', which the command`),
    );
  },
);

test('a node may add defaults, and ignore what is informational', () => {
  const fields = { plan: { canary: 1 }, info: { commit: 'abc' } };

  expect(refusal(fields, { plan: { canary: 1, batch: '1' } })).toBeUndefined();
});

test.for([[['two-phase']], ['plan'], [[7]]])('a node refuses `requires: %j`', ([requires]) => {
  expect(featureRefusal('web-1', JSON.stringify({ ...common, requires }), {})).toBeDefined();
});
