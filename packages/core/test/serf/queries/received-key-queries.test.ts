import { describe, expect, test } from 'vitest';
import type { SerfOutput } from '../../../src/serf/output.js';
import { fittingKeyList } from '../../../src/serf/queries/received-key-queries.js';
import { encodeKeyText } from '../../../src/wire/key-text.js';
import { decodeSerfMessage, encodeSerfMessage } from '../../../src/wire/serf-codec.js';
import type { KeyResponse, QueryMessage } from '../../../src/wire/serf-messages.js';
import { Network } from '../nodes-under-test.js';

const key = (byte: number, length = 32) => new Uint8Array(length).fill(byte);
const text = (byte: number) => encodeKeyText(key(byte));

/** Creates a node with these keys, plus helpers that send it key queries from another member. */
function holder(...keys: Uint8Array[]) {
  return holderOf(keys, false);
}

function holderOf(keys: readonly Uint8Array[], persistsKeys: boolean) {
  const network = new Network();
  network.keys = keys;
  network.persistsKeys = persistsKeys;
  const under = network.start('n');
  let id = 0;

  /** Feeds a key query from another node and returns the outputs. */
  const receive = (name: string, payload: Uint8Array | undefined): SerfOutput[] => {
    id += 1;
    return under.receive({
      type: 'query',
      ltime: 1,
      id,
      address: Uint8Array.of(10, 9, 9, 9),
      port: 7_946,
      sourceNode: 'elsewhere',
      filters: undefined,
      flags: 0,
      relayFactor: 0,
      timeout: 1e9,
      name: `_serf_${name}`,
      payload,
    } satisfies QueryMessage);
  };
  const request = (of: Uint8Array) => encodeSerfMessage({ type: 'keyRequest', key: of });
  /** Feeds a key query and returns the response, or `undefined` if there is none. */
  const answer = (name: string, payload: Uint8Array | undefined): KeyResponse | undefined => {
    const [bytes] = answerBytes(receive(name, payload));
    if (bytes === undefined) return undefined;
    const message = decodeSerfMessage(bytes);
    if (message.type !== 'keyResponse') throw new Error('an answer of another kind');
    return message;
  };
  return { under, receive, answer, request };
}

/** Returns the payloads of the query responses that were sent. */
function answerBytes(outputs: readonly SerfOutput[]): Uint8Array[] {
  return outputs.flatMap((output) => {
    if (output.type !== 'packet' || output.to.host !== '10.9.9.9') return [];
    const message = decodeSerfMessage(output.parts[0]?.subarray(1) ?? new Uint8Array());
    return message.type === 'queryResponse' && message.payload !== undefined
      ? [message.payload]
      : [];
  });
}

const keysAfter = (outputs: readonly SerfOutput[]) =>
  outputs.flatMap((output) => (output.type === 'keyringChanged' ? [output.keys] : []));

describe('a node that is asked to', () => {
  test('install a key adds it at the end and responds with Serf’s bytes', () => {
    const { receive, request } = holder(key(1));

    const outputs = receive('install-key', request(key(2)));

    expect(keysAfter(outputs)).toEqual([[key(1), key(2)]]);
    expect(answerBytes(outputs).map((bytes) => Buffer.from(bytes).toString('hex'))).toEqual([
      '0884a44b657973c0a74d657373616765a0aa5072696d6172794b6579a0a6526573756c74c3',
    ]);
  });

  test('change keys responds when they are written to the keyring file, with the error if there is one', () => {
    const { under, receive, request } = holderOf([key(1)], true);
    const kept = (change: number, error: string | undefined) =>
      answerBytes(under.feed({ type: 'keyringSaved', change, error })).map((bytes) =>
        decodeSerfMessage(bytes),
      );

    for (const byte of [2, 3]) {
      const outputs = receive('install-key', request(key(byte)));
      expect(answerBytes(outputs)).toEqual([]);
      expect(keysAfter(outputs)).toHaveLength(1);
    }
    const full = 'Failed to write keyring file: open /x: no space left on device';

    expect(kept(2, full)).toMatchObject([{ result: false, message: full }]);
    expect(kept(1, undefined)).toMatchObject([{ result: true, message: '' }]);
    expect(kept(1, undefined)).toEqual([]);
    // Rejected changes and listings do not wait for the keyring file.
    expect(answerBytes(receive('use-key', request(key(9))))).toHaveLength(1);
    expect(
      answerBytes(
        receive('list-keys', encodeSerfMessage({ type: 'keyRequest', key: new Uint8Array() })),
      ),
    ).toHaveLength(1);
  });

  test('change keys does not wait for a disk that is too slow', () => {
    const { receive, request } = holderOf([key(1)], true);

    for (let change = 0; change < 64; change += 1) {
      expect(answerBytes(receive('use-key', request(key(1))))).toEqual([]);
    }

    expect(answerBytes(receive('use-key', request(key(1))))).toHaveLength(1);
  });

  test('install a key that it already has confirms it and changes nothing', () => {
    const { receive, answer, request } = holder(key(1), key(2));

    expect(answer('install-key', request(key(2)))).toMatchObject({ result: true, message: '' });
    expect(keysAfter(receive('install-key', request(key(1))))).toEqual([[key(1), key(2)]]);
  });

  test('use a key moves it to the front', () => {
    const { receive, request } = holder(key(1), key(2), key(3));

    expect(keysAfter(receive('use-key', request(key(3))))).toEqual([[key(3), key(1), key(2)]]);
  });

  test('remove a key removes it, and also reports success for an unknown key', () => {
    const { receive, answer, request } = holder(key(1), key(2));

    expect(keysAfter(receive('remove-key', request(key(2))))).toEqual([[key(1)]]);
    expect(answer('remove-key', request(key(9)))).toMatchObject({ result: true, message: '' });
  });

  test.each([
    ['install-key', key(1, 15), 'key size must be 16, 24 or 32 bytes'],
    ['install-key', key(1, 0), 'key size must be 16, 24 or 32 bytes'],
    ['use-key', key(9), 'requested key is not in the keyring'],
    ['remove-key', key(1), 'removing the primary key is not allowed'],
  ])('%s refuses an invalid change: %#', (name, bad, message) => {
    const { receive, answer, request } = holder(key(1), key(2));

    expect(answer(name, request(bad))).toMatchObject({ result: false, message });
    expect(keysAfter(receive(name, request(bad)))).toEqual([]);
  });

  test.each(['install-key', 'use-key', 'remove-key'])(
    '%s refuses an empty payload and invalid bytes (weakness 6)',
    (name) => {
      const { receive, answer } = holder(key(1));

      for (const payload of [
        undefined,
        new Uint8Array(),
        Uint8Array.of(7),
        Uint8Array.of(7, 0xc1),
      ]) {
        expect(answer(name, payload)).toMatchObject({ result: false, message: '' });
        expect(keysAfter(receive(name, payload))).toEqual([]);
      }
    },
  );

  test('change keys ignores the type byte of the request, as Serf does', () => {
    const { answer, request } = holder(key(1));

    expect(answer('install-key', Uint8Array.of(99, ...request(key(2)).subarray(1)))).toMatchObject({
      result: true,
    });
  });

  test('do anything without encryption responds that encryption is off', () => {
    const { answer, request } = holder();

    for (const name of ['install-key', 'use-key', 'remove-key']) {
      expect(answer(name, request(key(1)))).toMatchObject({
        result: false,
        message: 'No keyring to modify (encryption not enabled)',
      });
    }
    expect(answer('list-keys', request(new Uint8Array()))).toMatchObject({
      result: false,
      message: 'Keyring is empty (encryption not enabled)',
    });
  });

  test('list its keys returns them, the primary first', () => {
    const { answer, request } = holder(key(1), key(2));

    expect(answer('list-keys', request(new Uint8Array()))).toEqual({
      type: 'keyResponse',
      result: true,
      message: '',
      keys: [text(1), text(2)],
      primaryKey: text(1),
    });
    expect(answer('list-keys', undefined)).toMatchObject({ result: true });
  });

  test('install more keys than the limit refuses them', () => {
    const { receive, answer, request } = holder(key(0));
    for (let byte = 1; byte < 256; byte += 1) receive('install-key', request(key(byte)));

    expect(answer('install-key', request(key(1, 24)))).toMatchObject({
      result: false,
      message: 'the keyring is full: it has 256 keys',
    });
    expect(answer('install-key', request(key(255)))).toMatchObject({ result: true });
  });

  test('install the twentieth key logs a warning, once for each key', () => {
    const { receive, request } = holder(...Array.from({ length: 19 }, (_, index) => key(index)));

    const warning = { type: 'report', code: 'manyKeys', count: 20 };
    expect(receive('install-key', request(key(20)))).toContainEqual(warning);
    expect(receive('install-key', request(key(20)))).not.toContainEqual(warning);
  });
});

describe('a list of keys that is too long', () => {
  const list = (count: number) => ({
    type: 'keyResponse' as const,
    result: false,
    message: '',
    keys: Array.from({ length: count }, (_, index) => text(index)),
    primaryKey: '',
  });
  /** Serf's own tests use an empty name, zero IDs and a limit of 1,024 bytes. */
  const encoded = (payload: Uint8Array) =>
    encodeSerfMessage({ type: 'queryResponse', ltime: 0, id: 0, from: '', flags: 0, payload });
  const fits = (payload: Uint8Array) => encoded(payload).length <= 1_024;

  test.each([
    [18, 18],
    [20, 20],
    [21, 18],
    [50, 18],
  ])('of %d keys is truncated to %d in an otherwise empty response', (count, shown) => {
    const fitted = fittingKeyList(list(count), 40, fits);

    expect(fitted?.shown).toBe(shown);
  });

  test('is truncated at the same lengths as Serf’s', () => {
    const message = 'truncated key list response, showing first 18 of 21 keys';
    const cut = { ...list(18), message };

    expect(encoded(encodeSerfMessage(cut))).toHaveLength(980);
    expect(encoded(encodeSerfMessage(list(20)))).toHaveLength(1_016);
  });

  test.each([
    [19, 19, ''],
    [20, 17, 'truncated key list response, showing first 17 of 20 keys'],
    [21, 17, 'truncated key list response, showing first 17 of 21 keys'],
    [33, 17, 'truncated key list response, showing first 17 of 33 keys'],
    [50, 17, 'truncated key list response, showing first 17 of 50 keys'],
  ])(
    'of %d keys is truncated to %d by a member of a cluster (weakness 23)',
    (count, shown, message) => {
      const keys = Array.from({ length: count }, (_, index) => key(index));
      const { answer, receive, request } = holder(...keys);

      expect(answer('list-keys', request(new Uint8Array()))).toEqual({
        type: 'keyResponse',
        result: true,
        message,
        keys: keys.slice(0, shown).map(encodeKeyText),
        primaryKey: text(0),
      });
      const reports = receive('list-keys', undefined).filter(
        (output) => output.type === 'report' && output.code === 'keyListTruncated',
      );
      expect(reports).toHaveLength(shown < count ? 1 : 0);
    },
  );

  test('is not sent if not even one key fits', () => {
    const network = new Network();
    network.keys = [key(1)];
    expect(fittingKeyList(list(3), 40, () => false)).toBeUndefined();
  });
});
