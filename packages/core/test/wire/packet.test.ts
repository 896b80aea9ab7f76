import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { encodeCompound } from '../../src/wire/compound.js';
import { encodeCompressed } from '../../src/wire/compression.js';
import { Keyring } from '../../src/wire/keyring.js';
import { labelOf } from '../../src/wire/label.js';
import {
  openPacket,
  type PacketSeal,
  packetOverheadBytes,
  sealPacket,
} from '../../src/wire/packet.js';
import { cpuRatio } from '../cpu-time.js';
import { encryptedSeal, plainSeal, toHex } from './vectors.js';

const key = (byte: number, length = 32) => new Uint8Array(length).fill(byte);
const codeOf = (work: () => unknown) => {
  try {
    return work();
  } catch (error) {
    return (error as { code: string }).code;
  }
};
/** Builds a user message, which the packet decoder never unpacks further. */
function user(length: number): Uint8Array<ArrayBuffer> {
  const message = new Uint8Array(1 + length).fill(0x61);
  message[0] = 8;
  return message;
}

const anySeal: fc.Arbitrary<PacketSeal> = fc.record({
  compression: fc.boolean(),
  keyring: fc.constantFrom(
    undefined,
    new Keyring(),
    new Keyring([], key(1, 16)),
    new Keyring([], key(2, 24)),
    new Keyring([key(4)], key(3)),
  ),
  label: fc.constantFrom('', 'prod', 'x'.repeat(255)),
  verifyIncoming: fc.constant(true),
  verifyOutgoing: fc.constant(true),
});

test('a packet round-trips its parts and its label', async () => {
  const part = fc
    .uint8Array({ minLength: 1, maxLength: 400 })
    .map((bytes) => Uint8Array.of(8, ...bytes));
  await fc.assert(
    fc.property(
      fc.array(part, { minLength: 1, maxLength: 255 }),
      fc.boolean(),
      anySeal,
      (parts, checksum, seal) => {
        const packet = sealPacket(parts, checksum, seal);

        const opened = openPacket(packet, seal);
        expect(labelOf(packet)).toBe(seal.label);
        expect(opened.rejected).toEqual([]);
        expect(opened.parts.map(toHex)).toEqual(parts.map(toHex));
      },
    ),
  );
});

test('the reported overhead is the maximum overhead', async () => {
  await fc.assert(
    fc.property(anySeal, fc.boolean(), (seal, checksum) => {
      const part = crypto.getRandomValues(user(100));
      part[0] = 8;

      expect(sealPacket([part], checksum, seal).length).toBeLessThanOrEqual(
        part.length + packetOverheadBytes(seal),
      );
    }),
  );
  expect(packetOverheadBytes(plainSeal)).toBe(5);
  expect(packetOverheadBytes({ ...encryptedSeal, label: 'prod' })).toBe(5 + 29 + 6);
});

describe('creating a packet', () => {
  test('refuses parts that harm old agents or do not fit', () => {
    const seal =
      (...parts: Uint8Array[]) =>
      () =>
        sealPacket(parts, false, plainSeal);

    expect(seal()).toThrow(RangeError);
    expect(seal(new Uint8Array(0))).toThrow(RangeError);
    expect(seal(user(1), new Uint8Array(0))).toThrow(RangeError);
    expect(seal(...new Array(256).fill(user(1)))).toThrow(RangeError);
    expect(seal(user(1), user(65_535))).toThrow(RangeError);
    expect(() => sealPacket([user(1)], false, { ...plainSeal, label: 'x'.repeat(256) })).toThrow(
      RangeError,
    );
  });

  test('uses compression only if the result is shorter', () => {
    const seal = { ...plainSeal, compression: true };

    expect(sealPacket([user(1_000)], false, seal)[0]).toBe(9);
    expect(sealPacket([user(5)], false, seal)).toEqual(user(5));
  });

  test('never uses a nonce twice', () => {
    const nonces = Array.from({ length: 1_000 }, () =>
      toHex(sealPacket([user(1)], false, encryptedSeal).subarray(1, 13)),
    );

    expect(new Set(nonces).size).toBe(1_000);
  });

  test('sends plaintext while encryption is being rolled out', () => {
    const seal = { ...encryptedSeal, verifyOutgoing: false };

    expect(sealPacket([user(3)], false, seal)).toEqual(user(3));
  });
});

describe('opening a packet', () => {
  test('uses any key of the keyring, and no other', () => {
    const sealed = (byte: number) =>
      sealPacket([user(3)], false, { ...plainSeal, keyring: new Keyring([], key(byte)) });
    const ring = { ...plainSeal, keyring: new Keyring([key(2)], key(1)) };

    expect(openPacket(sealed(1), ring).parts).toEqual([user(3)]);
    expect(openPacket(sealed(2), ring).parts).toEqual([user(3)]);
    expect(codeOf(() => openPacket(sealed(3), ring))).toBe('WRONG_KEY');
    expect(codeOf(() => openPacket(user(60), ring))).toBe('BAD_ENCRYPTION');
  });

  test('accepts plaintext while encryption is being rolled out', () => {
    const lenient = { ...encryptedSeal, verifyIncoming: false };

    expect(openPacket(user(60), lenient).parts).toEqual([user(60)]);
    expect(openPacket(sealPacket([user(3)], true, lenient), lenient).parts).toEqual([user(3)]);
  });

  test('refuses an encrypted packet with another label', () => {
    const labeled = (label: string) => ({ ...encryptedSeal, label });
    const packet = sealPacket([user(3)], false, labeled('one'));
    packet.set(new TextEncoder().encode('two'), 2);

    expect(codeOf(() => openPacket(packet, labeled('two')))).toBe('WRONG_KEY');
    expect(codeOf(() => openPacket(packet, labeled('one')))).toBe('WRONG_LABEL');
  });

  test('W6: accepts nesting up to eight levels', () => {
    const nested = (levels: number) => {
      let packet: Uint8Array = user(3);
      for (let level = 0; level < levels; level += 1) packet = encodeCompound([packet]);
      return packet;
    };

    expect(openPacket(nested(8), plainSeal).parts).toEqual([user(3)]);
    expect(codeOf(() => openPacket(nested(9), plainSeal))).toBe('TOO_DEEP');
  });

  test('W6: limits the expanded size of a packet, even with several compressed parts', async () => {
    const bomb = encodeCompressed(user(900_000));
    const open = (bombs: number) => () =>
      openPacket(encodeCompound([user(3), ...new Array<Uint8Array>(bombs).fill(bomb)]), plainSeal);

    const { parts, rejected } = open(100)();

    expect(parts).toHaveLength(2);
    expect(rejected.map(({ code }) => code)).toEqual(['TOO_LARGE']);
    expect(await cpuRatio(open(100), open(2))).toBeLessThan(5);
  });
});
