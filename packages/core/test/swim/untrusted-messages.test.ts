import { describe, expect, test } from 'vitest';
import type { Alive, Ping } from '../../src/wire/messages.js';
import {
  aliveOf,
  codesIn,
  deadOf,
  endpoint,
  noBytes,
  nodeOf,
  quietEngineWith,
  versions,
} from './engine-under-test.js';

/**
 * Known weaknesses of other implementations, numbered as in protocol/membership §25 and
 * protocol/wire §16.
 */
const noVersions = {
  protocolMin: 0,
  protocolMax: 0,
  protocolCurrent: 0,
  delegateMin: 0,
  delegateMax: 0,
  delegateCurrent: 0,
};
const ping: Ping = {
  type: 'ping',
  sequence: 1,
  node: '',
  sourceAddress: undefined,
  sourcePort: 0,
  sourceNode: '',
};

describe('M24: with allowed networks', () => {
  const engine = () => quietEngineWith([], { allowedNetworks: ['10.0.0.0/24'] });
  const outside = Uint8Array.of(192, 0, 2, 7);

  test('an alive message from outside, or about an address outside, is refused', () => {
    const one = engine();
    one.receive(aliveOf('b', 2), { host: '192.0.2.7', port: 7946 });
    one.receive(aliveOf('c', 3, { address: outside }));
    one.receive(aliveOf('d', 4));

    expect(
      one.swim
        .members()
        .map(({ name }) => name)
        .sort(),
    ).toEqual(['d', 'self']);
    expect(one.refusals).toEqual({ network: 2 });
  });

  test('a push/pull neither adds nor moves a member to an address outside', () => {
    const one = engine();
    one.receive(aliveOf('b', 2));
    one.receive(deadOf('b', 1, 'b'));
    const nodes = [
      nodeOf('b', 2, { address: outside, incarnation: 5 }),
      nodeOf('c', 3, { address: outside }),
    ];
    const state = { join: true, nodes, userState: noBytes };

    one.feed({ type: 'pushPullAnswer', exchange: 1, join: true, state });

    expect(one.swim.member('b')).toMatchObject({ state: 'left', endpoint: endpoint(2) });
    expect(one.swim.member('c')).toBeUndefined();
    expect(one.refusals).toEqual({ network: 2 });
  });
});

describe('M25: an invalid alive message is refused and counted by reason', () => {
  const unbelievable: [string, string, Partial<Alive>][] = [
    ['name', 'no name', { node: '' }],
    ['name', 'a name of 513 bytes', { node: 'n'.repeat(513) }],
    ['name', 'a name with a control character', { node: 'a\u0000b' }],
    ['name', 'a name that is not Unicode', { node: 'a\ud800' }],
    ['address', 'an address of 5 bytes', { address: new Uint8Array(5) }],
    ['address', 'an unspecified address', { address: new Uint8Array(16) }],
    ['port', 'port 0', { port: 0 }],
    ['versions', 'no versions', { versions: noVersions }],
    ['versions', 'an empty range', { versions: { ...versions, protocolMin: 6 } }],
    ['meta', 'metadata of 513 bytes', { meta: new Uint8Array(513) }],
    ['incarnation', 'incarnation 0', { incarnation: 0 }],
  ];

  test.each(unbelievable)('for its %s: %s', (reason, _, changes) => {
    const engine = quietEngineWith([]);

    const outputs = engine.receive(aliveOf('b', 2, changes));

    expect(codesIn(outputs)).toEqual(['refused']);
    expect(engine.swim.memberCount).toBe(1);
    expect(engine.refusals).toEqual({ [reason]: 1 });
  });

  test.each(unbelievable)('in a push/pull for its %s: %s', (reason, _, changes) => {
    const engine = quietEngineWith([]);
    const { node: name = 'b', ...rest } = changes;
    const state = {
      join: true,
      nodes: [nodeOf(name, 2, rest), nodeOf('c', 3)],
      userState: noBytes,
    };

    engine.feed({ type: 'pushPullAnswer', exchange: 1, join: true, state });

    expect(
      engine.swim
        .allMembers()
        .map((member) => member.name)
        .sort(),
    ).toEqual(['c', 'self']);
    expect(engine.refusals).toEqual({ [reason]: 1 });
  });

  test('a 512-byte name with TAB and LF is accepted', () => {
    const engine = quietEngineWith([]);
    const node = `${'n'.repeat(508)}\t\nöö`.slice(0, 511);

    engine.receive(aliveOf(node, 2));

    expect(engine.swim.member(node)?.state).toBe('alive');
  });

  test('and a flood of them is reported once a second', () => {
    const engine = quietEngineWith([]);
    let lines = 0;
    for (let count = 0; count < 3_000; count += 1) {
      engine.nowMs = count;
      lines += engine.receive(aliveOf('b', 2, { port: 0 })).length;
    }

    expect(lines).toBe(3);
    expect(engine.refusals).toEqual({ port: 3_000 });
  });
});

describe('what must never be sent', () => {
  test('protocol/wire §16, 1: an empty part, whatever the Serf layer returns', () => {
    const engine = quietEngineWith(['b'], {}, { broadcasts: () => [noBytes] });

    const outputs = engine.receive(ping);

    const parts = outputs.flatMap((output) => (output.type === 'packet' ? output.parts : []));
    expect(parts.every((part) => part.length > 0)).toBe(true);
  });
});

describe('protocol/wire §16', () => {
  test('W8: the accepting side of a push/pull gets the reason for a refusal', () => {
    const engine = quietEngineWith(['b'], {}, { mergeVerdict: () => 'another cluster' });
    const state = { join: true, nodes: [nodeOf('c', 3)], userState: noBytes };

    const outputs = engine.feed({ type: 'pushPullRequest', exchange: 1, state, from: endpoint(3) });

    expect(outputs.at(-1)).toMatchObject({ type: 'pushPullMerged', refusal: 'another cluster' });
  });
});
