import { describe, expect, test } from 'vitest';
import { Keyring, KeyringError } from '../../src/wire/keyring.js';

const key = (byte: number, length = 16) => new Uint8Array(length).fill(byte);

describe('a keyring', () => {
  test('lists its primary key first, then the others, without duplicates', () => {
    const ring = new Keyring([key(1), key(2), key(3), key(1)], key(2));

    expect(ring.keys).toEqual([key(2), key(1), key(3)]);
    expect(ring.primary).toEqual(key(2));
    expect(ring.enabled).toBe(true);
  });

  test('may be empty, which means no encryption, but needs a primary for its keys', () => {
    expect(new Keyring().enabled).toBe(false);
    expect(new Keyring().primary).toBeUndefined();
    expect(() => new Keyring([key(1)])).toThrow(KeyringError);
  });

  test('is unaffected by changes to the arrays that it was given or returned', () => {
    const given = key(1);
    const ring = new Keyring([], given);
    given.fill(9);
    (ring.keys as Uint8Array[]).pop();

    expect(ring.keys).toEqual([key(1)]);
  });

  test('replaces all keys, or none if one is invalid', () => {
    const ring = new Keyring([key(2)], key(1));
    ring.replace([key(3), key(1), key(3)]);

    expect(ring.keys).toEqual([key(3), key(1)]);
    expect(() => ring.replace([key(4), new Uint8Array(5)])).toThrow('key size must be');
    expect(ring.keys).toEqual([key(3), key(1)]);
  });
});
