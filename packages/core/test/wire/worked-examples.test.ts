import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { decodeMulti } from '@msgpack/msgpack';
import { expect, test } from 'vitest';
import { decodePingPayload, encodePingPayload } from '../../src/coordinates/ping-payload.js';
import { Keyring } from '../../src/wire/keyring.js';
import { decodeMessage, encodeMessage } from '../../src/wire/message-codec.js';
import { openPacket, type PacketSeal, sealPacket } from '../../src/wire/packet.js';
import {
  decodeFilter,
  decodeSerfMessage,
  encodeFilter,
  encodeSerfMessage,
} from '../../src/wire/serf-codec.js';
import { StreamDecoder } from '../../src/wire/stream.js';
import { decodeTags, encodeTags } from '../../src/wire/tags.js';
import { fromHex, plainSeal, toHex } from './vectors.js';

interface Example {
  readonly title: string;
  /** The words after `hex` at the top of the block: `packet`, or `stream encrypted labeled`. */
  readonly kind: string;
  readonly bytes: Uint8Array;
}

const dir = fileURLToPath(new URL('../../../../docs/internals/protocol', import.meta.url));

/** The blocks of hexadecimal bytes in docs/internals/protocol, each with the heading above it. */
const examples = readdirSync(dir).flatMap((page): Example[] => {
  let heading = '';
  const found: Example[] = [];
  const text = readFileSync(join(dir, page), 'utf8');
  for (const [, title, kind, block] of text.matchAll(/^#+ (.*)$|^```hex (.*)\n([\s\S]*?)^```/gm)) {
    if (title !== undefined) heading = title;
    if (kind === undefined || block === undefined) continue;
    found.push({
      title: `${page} ${heading}`,
      kind,
      bytes: fromHex(block.replaceAll(/;.*$/gm, '')),
    });
  }
  return found;
});

const ofKind = (...kinds: string[]) => examples.filter(({ kind }) => kinds.includes(kind));

/** Returns packet settings with the key and label of the encrypted examples. */
const sealOf = (kind: string): PacketSeal => ({
  ...plainSeal,
  label: kind.includes('labeled') ? 'lab1' : '',
  keyring: kind.includes('encrypted')
    ? new Keyring([], fromHex('000102030405060708090a0b0c0d0e0f'))
    : undefined,
});

function rewritten(part: Uint8Array): Uint8Array {
  const message = decodeMessage(part);
  return encodeMessage(
    message.type === 'user'
      ? { type: 'user', body: encodeSerfMessage(decodeSerfMessage(message.body)) }
      : message,
  );
}

test.each(ofKind('packet'))('$title: the packet re-encodes to the same bytes', ({ bytes }) => {
  const { parts } = openPacket(bytes, plainSeal);

  expect(toHex(sealPacket(parts.map(rewritten), bytes[0] === 12, plainSeal))).toBe(toHex(bytes));
});

test.each(ofKind('packet compressed', 'packet encrypted', 'packet encrypted labeled'))(
  '$title: the $kind holds the minimal ping',
  ({ kind, bytes }) => {
    const { parts } = openPacket(bytes, sealOf(kind));

    expect(parts.map(toHex)).toEqual(['0082a44e6f6465a5616c706861a55365714e6f01']);
  },
);

test.each(ofKind('stream', 'reply', 'stream encrypted', 'stream encrypted labeled'))(
  '$title: the $kind is one complete message',
  ({ kind, bytes }) => {
    const decoder = new StreamDecoder(sealOf(kind), kind === 'reply' ? 'dialing' : 'accepting');

    expect(decoder.push(bytes.subarray(0, -1))).toBeUndefined();
    expect(decoder.push(bytes.subarray(-1))).toBeDefined();
  },
);

test.each(ofKind('serf', 'filter', 'tags', 'coordinate'))(
  '$title: the $kind re-encodes to the same bytes',
  ({ kind, bytes }) => {
    const rewrite: Record<string, (bytes: Uint8Array) => Uint8Array> = {
      serf: (message) => encodeSerfMessage(decodeSerfMessage(message)),
      filter: (filter) => encodeFilter(decodeFilter(filter)),
      tags: (meta) => encodeTags(decodeTags(meta), 5),
      coordinate: (payload) => encodePingPayload(decodePingPayload(payload)),
    };

    expect(toHex(rewrite[kind]?.(bytes) ?? bytes.subarray(0, 0))).toBe(toHex(bytes));
  },
);

test.each(ofKind('rpc'))('$title: the session consists of complete objects', ({ bytes }) => {
  for (const object of decodeMulti(bytes)) expect(object).toBeTypeOf('object');
});

test('every example is of a known kind', () => {
  const tested = /^(packet( compressed)?|stream|reply|serf|filter|tags|coordinate|rpc)$|encrypted/;

  expect(examples.length).toBeGreaterThan(40);
  expect(examples.filter(({ kind }) => !tested.test(kind))).toEqual([]);
});
