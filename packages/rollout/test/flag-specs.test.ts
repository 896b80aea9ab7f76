import { expect, test } from 'vitest';
import { readDryRun, readSpec } from '../src/protocol/read-spec.js';
import { seal } from './engine/world/rogue.js';

const envelopeOf = (fields: object) =>
  seal({ type: undefined, version: '2', atMs: 7, ...fields }).envelope;

const actions = [
  ['update', {}, { version: '2', startedMs: 7 }],
  ['update', { isKept: true, restartsOwner: true }, { isKept: true, restartsOwner: true }],
  ['rollback', { isRollback: true, isKept: true, inheritsTargets: true }, { startedMs: 7 }],
  ['restart', { version: 'current', isRestart: true }, {}],
  ['start', { version: 'start', isRestart: true, isStart: true }, {}],
  ['stop', { version: 'stop', content: undefined, isStop: true }, {}],
  ['forget', { content: undefined }, {}],
] as const;

test.for(actions)('a spec with flags is read as a %s if it has %j', ([type, flags, expected]) => {
  const spec = readSpec(envelopeOf(flags)) ?? {};

  expect(spec).toMatchObject({ type, ...expected });
  expect('version' in spec).toBe(type === 'update' || type === 'rollback');
  expect(Object.keys(spec).filter((name) => /^is(Rollback|Restart|St)/.test(name))).toEqual([]);
});

test('a dry run with flags is neither an update nor a dry run', () => {
  const envelope = envelopeOf({ isDryRun: true });

  expect([readSpec(envelope), readDryRun(envelope)]).toEqual([undefined, undefined]);
});

test('a spec that has a type is never read by its flags', () => {
  for (const type of ['dry-run', 'stop', null, 1])
    expect(readSpec(envelopeOf({ type, to: { role: 'web' } })), `${type}`).toBeUndefined();
});

test('a forget is not among the versions that a spec with flags can go back to', () => {
  const forget = { version: '1', to: {} };
  const version = { version: '1', content: {}, to: { role: 'web' } };
  const beforeOf = (before: object[]) => Object(readSpec(envelopeOf({ before }))).before;

  expect(beforeOf([forget, version])).toEqual([version]);
  expect(beforeOf([forget])).toBeUndefined();
  expect(beforeOf([])).toEqual([]);
});
