import { describe, expect, test } from 'vitest';
import type { SwimOutput } from '../../src/swim/output.js';
import type { PushPullNode } from '../../src/wire/messages.js';
import { decodePushPull, encodePushPullInSteps } from '../../src/wire/push-pull.js';
import { runSync } from '../../src/wire/steps.js';
import { done } from '../steps.js';
import {
  aliveOf,
  bytes,
  codesIn,
  deadOf,
  drainGossip,
  type Engine,
  endpoint,
  engineWith,
  mappedAddress,
  noBytes,
  nodeOf,
  noticesIn,
  quietEngineWith,
  suspectOf,
  versions,
} from './engine-under-test.js';

const exchange = 5;

function merge(
  engine: Engine,
  nodes: readonly PushPullNode[],
  { join = false, userState = noBytes } = {},
): SwimOutput[] {
  const state = { join, nodes, userState };
  return engine.feed({ type: 'pushPullAnswer', exchange, join, state });
}

const merged = { type: 'pushPullMerged', exchange, refusal: undefined };

describe('a merge', () => {
  test('adds live members', () => {
    const engine = quietEngineWith(['b']);

    const outputs = merge(engine, [nodeOf('b', 2), nodeOf('c', 3, { incarnation: 4 })]);

    expect(outputs).toEqual([{ type: 'joined', member: engine.swim.member('c') }, merged]);
  });

  test('applies leaves', () => {
    const engine = quietEngineWith(['b']);

    const outputs = merge(engine, [nodeOf('b', 2, { state: 'left' })]);

    expect(outputs).toEqual([{ type: 'departed', member: engine.swim.member('b') }, merged]);
    expect(engine.swim.member('b')?.state).toBe('left');
  });

  test.each(['dead', 'suspect'] as const)(
    'suspects a member that the peer lists as %s',
    (state) => {
      const engine = quietEngineWith(['b']);

      const outputs = merge(engine, [nodeOf('b', 2, { state, incarnation: 3 })]);

      expect(noticesIn(outputs)).toEqual([]);
      expect(engine.swim.member('b')).toMatchObject({ state: 'suspect', incarnation: 3 });
      expect(drainGossip(engine)).toContainEqual(suspectOf('b', 3, 'self'));
    },
  );

  test('does not add members that are not alive', () => {
    const engine = quietEngineWith(['b']);
    const states = ['dead', 'left', 'suspect', 'unknown'] as const;

    const outputs = merge(
      engine,
      states.map((state) => nodeOf(state, 7, { state })),
    );

    expect(outputs).toEqual([merged]);
    expect(engine.swim.memberCount).toBe(2);
  });

  test.each(['dead', 'suspect', 'left', 'alive'] as const)(
    'that lists this node as %s with a higher incarnation is refuted above it',
    (state) => {
      const engine = quietEngineWith(['b']);

      merge(engine, [nodeOf('self', 1, { state, incarnation: 40 })]);

      expect(engine.swim.local).toMatchObject({ state: 'alive', incarnation: 41 });
    },
  );

  test('that lists this node with the other address form is refuted in that form', () => {
    const engine = quietEngineWith(['b']);
    const held = nodeOf('self', 1, { state: 'dead', incarnation: 9, address: mappedAddress(1) });

    merge(engine, [held]);

    const refutation = aliveOf('self', 1, { incarnation: 10, address: mappedAddress(1) });
    expect(drainGossip(engine)).toContainEqual(refutation);
  });

  test("passes the Serf layer's state up after merging the members", () => {
    const engine = quietEngineWith([]);

    const outputs = merge(engine, [nodeOf('b', 2)], { join: true, userState: bytes('state') });

    expect(outputs).toEqual([
      { type: 'joined', member: engine.swim.member('b') },
      {
        type: 'userState',
        exchange,
        state: bytes('state'),
        isAnswer: true,
        isJoin: true,
        ignoreOld: false,
      },
    ]);
  });

  test('of many members yields to packets and timers, and later merges wait', () => {
    const engine = quietEngineWith([]);
    const many = Array.from({ length: 600 }, (_, index) => nodeOf(`m${index}`, index));
    const next = () => engine.feed({ type: 'timer', timer: { type: 'merge' } });

    const first = merge(engine, many, { userState: bytes('state') });
    const others = merge(engine, [nodeOf('b', 2)]);
    const steps = Array.from({ length: 15 }, next);

    expect(first).toMatchObject([{ type: 'schedule', timer: { type: 'merge' } }]);
    expect(others).toEqual([]);
    const sizes = steps.map((outputs) => noticesIn(outputs).length);
    expect(sizes).toEqual([0, ...Array(12).fill(50), 1, 1]);
    expect(steps[13]).toMatchObject([{ type: 'userState', exchange }, { type: 'schedule' }]);
    expect(steps[14]?.at(-1)).toEqual(merged);
    expect(engine.swim.memberCount).toBe(602);
  });
});

describe('a merge is rejected entirely', () => {
  const strange = { ...versions, protocolMin: 3, protocolMax: 5, protocolCurrent: 3 };

  test('if a live member uses a version that others do not understand', () => {
    const engine = quietEngineWith(['b']);
    const nodes = [nodeOf('c', 3), nodeOf('d', 4, { versions: strange })];

    const outputs = merge(engine, nodes, { userState: bytes('x') });

    expect(outputs.at(-1)).toMatchObject({ type: 'pushPullMerged', refusal: expect.any(String) });
    expect(codesIn(outputs)).toEqual(['mergeRefused']);
    expect(engine.swim.memberCount).toBe(2);
  });

  test('but not because of the versions of dead members', () => {
    const engine = quietEngineWith(['b']);
    const nodes = [nodeOf('c', 3), nodeOf('d', 4, { versions: strange, state: 'dead' })];

    expect(merge(engine, nodes).at(-1)).toEqual(merged);
    expect(engine.swim.member('c')?.state).toBe('alive');
  });

  test('if the Serf layer vetoes a join; other merges are not subject to its veto', () => {
    const engine = quietEngineWith(['b'], {}, { mergeVerdict: () => 'not our cluster' });

    const refused = merge(engine, [nodeOf('c', 3)], { join: true });
    expect(refused).toEqual([
      { type: 'report', code: 'mergeRefused', reason: 'not our cluster' },
      { type: 'pushPullMerged', exchange, refusal: 'not our cluster' },
    ]);

    merge(engine, [nodeOf('c', 3)]);
    expect(engine.swim.member('c')?.state).toBe('alive');
  });
});

describe('a request', () => {
  test('is answered with the state from before the merge', () => {
    const engine = quietEngineWith(
      ['b'],
      {},
      { localState: (join) => done(bytes(`join ${join}`)) },
    );
    engine.receive(deadOf('b', 1, 'x'));
    const state = { join: true, nodes: [nodeOf('c', 3)], userState: noBytes };

    const outputs = engine.feed({ type: 'pushPullRequest', exchange, state, from: endpoint(3) });

    expect(outputs.map(({ type }) => type)).toEqual(['pushPullSend', 'joined', 'pushPullMerged']);
    const [send] = outputs;
    if (send?.type !== 'pushPullSend') throw new Error('no answer');
    expect(send).toMatchObject({ exchange, state: { join: true } });
    expect(runSync(send.state.userState)).toEqual(bytes('join true'));
    expect(send.state.nodes).toHaveLength(2);
    const others = send.state.nodes.filter(({ name }) => name !== 'self');
    expect(others).toMatchObject([nodeOf('b', 2, { state: 'dead' })]);
  });
});

test('an incrementally encoded state is unaffected by concurrent member changes', () => {
  const names = Array.from({ length: 299 }, (_, index) => `m${index}`);
  const engine = quietEngineWith(names);
  const [send] = engine.feed({ type: 'pushPullReady', exchange, join: false });
  if (send?.type !== 'pushPullSend') throw new Error('no state');
  const steps = encodePushPullInSteps({ ...send.state, userState: noBytes });

  expect(steps.next().done).toBe(false);
  for (const name of names) engine.receive(deadOf(name, 1, name));
  merge(engine, [nodeOf('new', 5)]);

  const { nodes } = decodePushPull(runSync(steps).subarray(1));
  expect(nodes).toHaveLength(300);
  expect(new Set(nodes.map(({ state }) => state))).toEqual(new Set(['alive']));
});

test('an outbound stream is sent the state as of when it connects', () => {
  const engine = quietEngineWith(['b']);

  const outputs = engine.feed({ type: 'pushPullReady', exchange, join: true });

  expect(outputs).toMatchObject([{ type: 'pushPullSend', exchange, state: { join: true } }]);
});

describe('the loop', () => {
  const pushPullOnly = { probeIntervalMs: 0, gossipIntervalMs: 0 };
  const partners = (outputs: readonly SwimOutput[]) =>
    outputs.flatMap((output) => (output.type === 'pushPull' ? output.node : []));

  test('starts at a random time, then contacts one live member in each interval', () => {
    const engine = engineWith(['b', 'dead', 'suspect'], pushPullOnly);
    engine.receive(deadOf('dead', 1, 'x'));
    engine.receive(suspectOf('suspect', 1, 'x'));

    const outputs = engine.runUntil(300_000);

    // Ignore push/pulls with the suspect, which only happen until it is declared dead.
    const regular = partners(outputs).filter((name) => name !== 'suspect');
    expect(regular).toEqual(Array.from({ length: 10 }, () => 'b'));
    expect(outputs).toContainEqual({
      type: 'pushPull',
      to: endpoint(2),
      node: 'b',
      join: false,
    });
  });

  test('is slower in a larger cluster', () => {
    const names = Array.from({ length: 39 }, (_, index) => `node-${index}`);
    const engine = engineWith(names, pushPullOnly);

    expect(partners(engine.runUntil(300_000))).toHaveLength(5);
  });

  test('does nothing without a live member', () => {
    expect(partners(engineWith([], pushPullOnly).runUntil(300_000))).toEqual([]);
  });
});
