import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeMessage, encodeMessage } from '../../src/wire/message-codec.js';
import { decodePushPull, encodePushPull } from '../../src/wire/push-pull.js';
import { decodeSerfMessage, encodeSerfMessage } from '../../src/wire/serf-codec.js';
import { gossipMessage, pushPullState, serfMessage } from './arbitrary-messages.js';
import { fromHex } from './vectors.js';

describe('messages round-trip:', () => {
  test('every membership message', async () => {
    await fc.assert(
      fc.property(gossipMessage, (message) => {
        expect(decodeMessage(encodeMessage(message))).toEqual(message);
      }),
      { numRuns: 1_000 },
    );
  });

  test('every Serf message', async () => {
    await fc.assert(
      fc.property(serfMessage, (message) => {
        expect(decodeSerfMessage(encodeSerfMessage(message))).toEqual(message);
      }),
      { numRuns: 1_000 },
    );
  });

  test('every push/pull', async () => {
    await fc.assert(
      fc.property(pushPullState, (state) => {
        expect(decodePushPull(encodePushPull(state).subarray(1))).toEqual(state);
      }),
    );
  });
});

describe('the decoded form', () => {
  test('of a member’s address and metadata does not keep the packet in memory', () => {
    const part = encodeMessage({
      type: 'alive',
      incarnation: 1,
      node: 'a',
      address: fromHex('7f000001'),
      port: 1,
      meta: fromHex('ff80'),
      versions: {
        protocolMin: 1,
        protocolMax: 5,
        protocolCurrent: 2,
        delegateMin: 2,
        delegateMax: 5,
        delegateCurrent: 5,
      },
    });

    const alive = decodeMessage(part);

    if (alive.type !== 'alive') throw new Error('not an alive');
    expect(alive.address.buffer).not.toBe(part.buffer);
    expect(alive.meta.buffer).not.toBe(part.buffer);
  });

  test('of a ping without source fields has none, and they are not sent either', () => {
    const ping = decodeMessage(fromHex('0081a55365714e6f07'));

    expect(ping).toEqual({
      type: 'ping',
      sequence: 7,
      node: '',
      sourceAddress: undefined,
      sourcePort: 0,
      sourceNode: '',
    });
    expect(encodeMessage(ping)).toEqual(fromHex('0082a44e6f6465a0a55365714e6f07'));
  });

  test('of a push/pull gives invalid members the state unknown', () => {
    const nodes = (body: string) => decodePushPull(fromHex(`81a54e6f64657301${body}`)).nodes;

    expect(nodes('82a44e616d65a2c328a5537461746500')).toMatchObject([
      { name: '', state: 'unknown' },
    ]);
    expect(nodes('82a44e616d65a161a5537461746509')).toMatchObject([
      { name: 'a', state: 'unknown' },
    ]);
    expect(nodes('82a44e616d65a161a55374617465cfffffffffffffffff')).toMatchObject([
      { state: 'unknown' },
    ]);
    expect(nodes('82a44e616d65a161a356736ea3010502')).toMatchObject([
      { name: 'a', versions: { protocolMax: 0 } },
    ]);
  });

  test('of a state omits names that are not valid UTF-8', () => {
    const hex =
      '0282ac5374617475734c54696d657382a2c32805a16107ab4c6566744d656d6265727392a2c328a162';

    expect(decodeSerfMessage(fromHex(hex))).toMatchObject({
      statusLTimes: new Map([['a', 7]]),
      leftMembers: ['b'],
    });
  });

  test('of a query with an infinite timeout has a very long timeout instead', () => {
    const query = decodeSerfMessage(fromHex('0481a754696d656f7574cf7fffffffffffffff'));

    expect(query).toMatchObject({ timeout: Number.MAX_SAFE_INTEGER });
    expect(() => encodeSerfMessage(query)).not.toThrow();
  });

  test.each([
    ['slots', '0281a64576656e7473dd', 'c0', 65_536],
    ['members that left', '0281ab4c6566744d656d62657273dd', 'a161', 131_072],
    ['times of members', '0281ac5374617475734c54696d6573df', 'a16101', 131_072],
  ])('of a state limits its %s by count as well as by size', (_what, head, entry, most) => {
    const state = (count: number) =>
      fromHex(head + count.toString(16).padStart(8, '0') + entry.repeat(count));

    expect(decodeSerfMessage(state(most))).toMatchObject({ type: 'state' });
    expect(() => decodeSerfMessage(state(most + 1))).toThrow(`${most + 1} entries`);
  });
});
