import { expect, test } from 'vitest';
import { type ExpiryFacts, isStillValid } from '../src/desired-state/expiry.js';

const hour = 3_600_000;

const ran = (...periods: [from: number, to: number][]) => ({
  presence: periods.map(([from, to]) => ({ fromMs: from * hour, toMs: to * hour })),
});

/**
 * The default case: at hour 100, a target that has always been online receives a spec signed at
 * hour 10, whose signer expired at hour 18.
 */
const usual: ExpiryFacts = {
  use: 'committed',
  signedMs: 10 * hour,
  expiresMs: 18 * hour,
  nowMs: 100 * hour,
  isKnown: false,
  isSensitive: false,
  isFirst: false,
  isTarget: true,
  isRollback: false,
  ...ran([0, 100]),
};

const justBack = ran([0, 9], [99.9, 100]);

test.for<[string, Partial<ExpiryFacts>]>([
  ['the signer is still valid', { nowMs: 17 * hour, isSensitive: true }],
  ['the node has no spec yet', { isFirst: true }],
  ['the node has just returned', justBack],
  ['the node has accepted it before', { use: 'evidence', isKnown: true, isSensitive: true }],
  ['it is evidence from before the node existed', { use: 'evidence', ...ran([30, 100]) }],
  ['a rollout on other nodes has outlasted its signer', { isTarget: false, nowMs: 18.5 * hour }],
  [
    'it is evidence for a rollback elsewhere',
    { use: 'evidence', isTarget: false, isRollback: true },
  ],
])('a signature is valid if %s', ([, facts]) => {
  expect(isStillValid({ ...usual, ...facts })).toBe(true);
});

test.for<[string, Partial<ExpiryFacts>]>([
  ['the node was present', {}],
  ['the node was present, and the signer has just expired', { nowMs: 18 * hour }],
  ['the node was present only at the signing time', ran([9.9, 10.1], [99.9, 100])],
  ['it was signed during a restart long ago', ran([0, 9.99], [10.01, 100])],
  [
    'it is evidence that was signed during such a restart',
    { use: 'evidence', ...ran([0, 9.99], [10.01, 100]) },
  ],
  ['it would start a rollout', { use: 'new', isFirst: true, ...justBack }],
  ['it is sensitive, on a new node', { isSensitive: true, isFirst: true, ...ran([99.9, 100]) }],
  ['it is sensitive, on a node that was away', { isSensitive: true, ...justBack }],
  ['it is for other nodes, and long overdue', { isTarget: false }],
  ['it is evidence for a kept version elsewhere', { use: 'evidence', isTarget: false }],
])('an expired signature is rejected if %s', ([, facts]) => {
  expect(isStillValid({ ...usual, ...facts })).toBe(false);
});
