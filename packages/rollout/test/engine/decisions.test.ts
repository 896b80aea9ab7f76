import type { ObservedAvailability } from '@tserf/agent/experimental';
import { describe, expect, test } from 'vitest';
import {
  decideUndo,
  decideUpdate,
  type Limits,
  type PlanNode,
} from '../../src/coordinator/plan.js';
import { authorize, type Facts, rejected } from '../../src/protocol/authorize.js';
import { failureLimit } from '../../src/protocol/plan.js';
import { remember, specsLimit } from '../../src/protocol/precedence.js';
import { type NodeState, nodeStates } from '../../src/protocol/progress.js';
import { readSpec } from '../../src/protocol/read-spec.js';
import { rollbackPlan } from '../../src/protocol/requests.js';
import { RolloutKey, type Statement } from '../../src/protocol/rollout-key.js';
import type { Spec } from '../../src/protocol/spec.js';

const limits: Limits = { canary: 1, batch: 2, maxFailures: 0, allowDowntime: false, pauses: false };

const availabilities = [
  'pending',
  'down',
  'drained',
  'unrouted',
  'empty',
  'changing',
  'unknown',
  'gone',
];

/**
 * Builds nodes a, b, c … from a list such as `done canary, waiting down, bystander`. Nodes are
 * serving by default.
 */
function nodesOf(list: string): PlanNode[] {
  return list.split(', ').map((text, index) => {
    const words = text.split(' ');
    const state = nodeStates.find((each: NodeState) => each === words[0]);
    const availability = words.find((word) => availabilities.includes(word)) ?? 'serving';
    const own = words.includes('mailer') ? 'shop.mailer' : 'shop';
    return {
      name: String.fromCharCode(97 + index),
      state,
      service: state && own,
      isCanary: words.includes('canary'),
      wasDown: words.includes('unfixed'),
      wasEmpty: words.includes('unreleased'),
      isRefusing: words.includes('refusing'),
      wasGone: state === 'skipped',
      recordType: words.find((word) => word === 'maintenance'),
      isRecent: !words.includes('stale'),
      pools: () => (words.includes('worker') ? [] : undefined),
      availability: (service) =>
        service === own ? (availability as ObservedAvailability) : undefined,
    };
  });
}

/** Formats a decision, such as `apply a b`. */
const textOf = (decision: object) => Object.values(decision).flat().join(' ').trim();

type Row = [behavior: string, nodes: string, decision: string, limits?: Partial<Limits>];

describe('an update', () => {
  test.for<Row>([
    ['prepares all nodes first', 'queued, waiting, queued', 'prepare a c'],
    [
      'takes another canary if one without a release has gone silent',
      'done canary unknown unreleased, waiting, waiting, waiting',
      'apply b',
      { batch: 3 },
    ],
    ['changes none while one prepares', 'waiting, preparing', 'wait'],
    [
      'does not wait for a node that is finishing an earlier change',
      'waiting, waiting, preparing changing',
      'apply a',
    ],
    ['does not commit without that node', 'done canary, preparing changing', 'wait'],
    [
      'does not rely on a node that has yet to learn of its maintenance',
      'waiting, bystander maintenance',
      'fail last-serving-node a',
    ],
    [
      'goes on after any number of failures if they are unlimited',
      'failed, failed, waiting, waiting',
      'apply c',
      { maxFailures: failureLimit(rollbackPlan()) },
    ],
    ['starts with one canary', 'waiting, waiting, waiting', 'apply a'],
    ['waits for the canary', 'applying canary changing, waiting, waiting', 'wait'],
    ['blames nodes that are down or gone', 'done canary, done down, done gone', 'blame b c'],
    ['counts them as failed, even if they recover', 'done, unhealthy', 'fail node-failed b'],
    ['reverts them first', 'done, unhealthy down, waiting', 'revert b', { maxFailures: 1 }],
    [
      'reverts one that is down beside a full batch, because that costs no capacity',
      'done, unhealthy down, applying changing, waiting',
      'revert b',
      { batch: 1, maxFailures: 1 },
    ],
    [
      'does not take out one that still serves beside a full batch',
      'done, unhealthy, applying changing, waiting',
      'wait',
      { batch: 1, maxFailures: 1 },
    ],
    [
      'counts a node that is being reverted against the next batch',
      'done canary, reverting changing, waiting, waiting',
      'wait',
      { batch: 1, maxFailures: 1 },
    ],
    [
      'neither blames nor trusts a node that was never up',
      'done canary down unfixed, waiting, waiting, waiting',
      'apply b',
      { batch: 3 },
    ],
    [
      'does not count a worker as lost capacity',
      'done canary, waiting, waiting, bystander unrouted worker',
      'apply b c',
    ],
    [
      'needs a canary for each service',
      'done canary mailer, waiting mailer, waiting, waiting, waiting',
      'apply c',
    ],
    ['then changes a batch', 'done canary, waiting, waiting, waiting', 'apply b c'],
    [
      'does not count a node that already had the version as a canary',
      'unchanged, waiting, waiting',
      'apply b',
    ],
    [
      'does not count a node without a release as a canary',
      'done canary empty, waiting, waiting',
      'apply b',
    ],
    [
      'changes nodes that are down first, without a canary',
      'waiting, waiting down, waiting down',
      'apply b c',
    ],
    ['changes a drained node before a serving one', 'waiting, waiting, waiting drained', 'apply c'],
    ['waits to learn whether a node is down', 'waiting, waiting, waiting pending', 'wait'],
    [
      'picks another canary after a node that is still down',
      'waiting, waiting, still-down down',
      'apply a',
    ],
    [
      'counts an unavailable node toward the batch size',
      'done canary, waiting, waiting, bystander down',
      'apply b',
    ],
    [
      'never reduces the batch below one',
      'done canary, waiting, bystander down, bystander drained',
      'apply b',
    ],
    [
      'does not count a node that was gone before',
      'done canary, waiting, waiting, skipped gone',
      'apply b c',
    ],
    ['leaves one node serving', 'waiting, waiting', 'apply a', { canary: 0 }],
    ['relies on a bystander', 'waiting, waiting, bystander', 'apply a b', { canary: 0 }],
    [
      'refreshes a stale report from the node that it relies on',
      'waiting, waiting stale',
      'refresh b',
    ],
    ['refreshes a stale report from a node that seems empty', 'waiting empty stale', 'refresh a'],
    [
      'does not wait for all reports to be recent at the same time',
      'waiting empty stale, waiting empty',
      'apply b',
      { canary: 0 },
    ],
    ['does not rely on a silent node', 'waiting, bystander unknown', 'wait'],
    ['does not rely on a node that is just returning', 'done canary pending, waiting', 'wait'],
    [
      'stops at the last node if the other one is down',
      'waiting, still-down down',
      'fail last-serving-node a',
    ],
    [
      'stops early if the other node is drained',
      'queued, queued drained',
      'fail last-serving-node a',
    ],
    ['stops early if the other node is dead', 'queued, skipped gone', 'fail last-serving-node a'],
    [
      'stops early if the only bystander is down',
      'queued, bystander down',
      'fail last-serving-node a',
    ],
    [
      'takes down the last node if downtime is allowed',
      'waiting, bystander down',
      'apply a',
      { allowDowntime: true },
    ],
    [
      'does not wait for a canary that has no release',
      'done canary empty, waiting',
      'fail last-serving-node b',
    ],
    [
      'blames a canary that has gone down before the next one starts',
      'done canary down, waiting',
      'blame a',
      { canary: 2 },
    ],
    ['changes the only node', 'waiting', 'apply a'],
    ['ignores a bystander without a release', 'waiting, bystander empty', 'apply a'],
    [
      'fails if its canary fails, even if failures are allowed',
      'failed canary, waiting',
      'fail node-failed a',
      { maxFailures: 5 },
    ],
    ['fails if too many nodes fail', 'done canary, failed, waiting', 'fail node-failed b'],
    [
      'tolerates as many failures as allowed',
      'done canary, failed, waiting',
      'apply c',
      { maxFailures: 1 },
    ],
    [
      'adds lasting rejections to the failures',
      'waiting, failed, rejected refusing',
      'fail rejected c',
      { maxFailures: 1 },
    ],
    [
      'goes on if rejections are expected',
      'waiting, rejected refusing',
      'apply a',
      { allowRejections: true },
    ],
    ['pauses after the canary', 'done canary, waiting', 'pause', { pauses: true }],
    [
      'blames a paused canary that has gone down',
      'done canary down, waiting',
      'blame a',
      { pauses: true },
    ],
    ['commits when all have had their turn', 'done canary, done, skipped gone', 'commit'],
    [
      'fails if no node is healthy on the version',
      'still-down down, still-down down',
      'fail no-healthy-node a',
    ],
    ['fails if no node has the version', 'skipped gone, rejected', 'fail no-healthy-node'],
  ])('%s', ([, nodes, decision, own]) => {
    expect(textOf(decideUpdate({ ...limits, ...own }, nodesOf(nodes)))).toBe(decision);
  });
});

describe('an undo', () => {
  test.for<Row>([
    ['rolls back the changed nodes, a batch at a time', 'done, done, done, failed', 'undo a b'],
    ['starts with those that are down', 'done, done down, failed', 'undo b', { batch: 1 }],
    ['leaves one node serving', 'done, done, failed down', 'undo a', { batch: 5 }],
    ['waits for a change that is still running', 'applying changing, failed', 'wait'],
    ['leaves the last serving node as it is', 'done, failed down', 'finish'],
    ['waits for a node that may serve soon', 'done, failed pending', 'wait'],
    [
      'takes down the last node if downtime is allowed',
      'done, failed down',
      'undo a',
      { allowDowntime: true },
    ],
    ['starts with the nodes that failed late', 'done, done, unhealthy down', 'revert c'],
    ['keeps such a node if it is the last one serving', 'unhealthy, failed down', 'finish'],
    ['leaves a dead node to reconciliation', 'done gone, failed', 'finish'],
    ['finishes when all nodes have rolled back', 'undone, failed, waiting', 'finish'],
  ])('%s', ([, nodes, decision, own]) => {
    expect(textOf(decideUndo({ ...limits, ...own }, nodesOf(nodes)))).toBe(decision);
  });
});

const key = new RolloutKey();

function specOf(atMs: number, to: Spec['to'] = { role: 'web' }): Spec {
  const plan = { canary: 1, batch: '1', maxFailures: 0 };
  const fields = {
    atMs,
    resource: 'shop',
    to,
    type: 'update',
    version: 'v',
    content: {},
    by: 'ada',
    plan,
    rolloutKey: key.publicKey,
  };
  return readSpec({ spec: { command: JSON.stringify(fields) } }) as Spec;
}

describe('a node', () => {
  const spec = specOf(2);
  const types = ['admit', 'prepare', 'apply', 'revert', 'undo', 'commit', 'abort'] as const;
  const steps = 'admit prepare apply revert undo';
  const statementOf = (type: (typeof types)[number]): Statement =>
    type === 'commit' || type === 'abort' ? { type } : { type, node: 'web-1', fencingToken: 't' };

  test.for<[when: string, facts: Partial<Facts>, code: string | undefined, rejects: string]>([
    ['all is well', { latest: specOf(1) }, undefined, ''],
    [
      'the key is revoked',
      { verdict: rejected('unauthorized', '') },
      'unauthorized',
      'admit prepare apply commit',
    ],
    ['a newer spec is committed', { latest: specOf(3) }, 'superseded', steps],
    ['the spec is committed', { latest: spec }, 'finished', steps],
    ['the rollout has finished', { isFinished: true }, 'finished', steps],
    ['the lease has expired', { isLeased: false }, 'lease-expired', steps],
  ])('decides on each message when %s', ([, facts, code, rejects]) => {
    for (const type of types) {
      const statement = statementOf(type);
      const claim = { ...statement, proof: key.prove(spec.id, statement) };
      const expected = rejects.split(' ').includes(type) ? code : undefined;
      expect(authorize(claim, { spec, isLeased: true, ...facts })?.code, type).toBe(expected);
    }
  });

  test.for(types)('accepts only a proof for exactly this %s', (type) => {
    const statement = statementOf(type);
    const variants =
      'node' in statement
        ? [
            { ...statement, node: 'web-2' },
            { ...statement, fencingToken: 'old' },
          ]
        : [];
    const others = [...types.filter((other) => other !== type).map(statementOf), ...variants];
    const proofs = [
      undefined,
      '',
      new RolloutKey().prove(spec.id, statement),
      key.prove(specOf(1).id, statement),
      ...others.map((other) => key.prove(spec.id, other)),
    ];

    for (const proof of proofs)
      expect(authorize({ ...statement, proof }, { spec, isLeased: true })?.code).toBe('bad-proof');
  });
});

test('keeps only the newest spec for the same targets', () => {
  const old = specOf(1);
  const specs = remember([old, specOf(2, { role: 'db' })], specOf(3));

  expect(specs.map(({ atMs }) => atMs)).toEqual([2, 3]);
  expect(remember(specs, old)).toBe(specs);
});

test('specs with unknown actions are bounded too', () => {
  const all = Array.from({ length: specsLimit + 5 }, (_, index) => ({
    ...specOf(index + 1, {}),
    type: 'unknown' as const,
    signedType: `action-${index}`,
  }));

  expect(all.reduce<readonly Spec[]>(remember, [])).toHaveLength(specsLimit);
});

test('members that receive the same specs keep the same ones, no matter how many there are', () => {
  const all = Array.from({ length: specsLimit + 5 }, (_, index) =>
    specOf(index + 1, { role: `${index}` }),
  );
  const timesOf = (specs: readonly Spec[]) =>
    specs.reduce<readonly Spec[]>(remember, []).map(({ atMs }) => atMs);

  expect(timesOf(all)).toEqual(timesOf(all.toReversed()));
});
