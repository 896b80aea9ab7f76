import { expect, test } from 'vitest';
import { DecodeError } from '../../src/wire/decode-error.js';
import { decodeMessage } from '../../src/wire/message-codec.js';
import { openPacket } from '../../src/wire/packet.js';
import { decodeSerfMessage } from '../../src/wire/serf-codec.js';
import { StreamDecodeError, StreamDecoder } from '../../src/wire/stream.js';
import {
  encryptedSeal,
  fromHex,
  joinRepeated,
  type MalformedVector,
  malformed,
  plainSeal,
} from './vectors.js';

const bytesOf = ({ hex, parts }: MalformedVector) =>
  parts === undefined ? fromHex(hex ?? '') : joinRepeated(parts);
const sealOf = ({ target }: MalformedVector) => (target === 'plain' ? plainSeal : encryptedSeal);

/** The result of a packet or stream: its messages, and the codes of its errors. */
interface Outcome {
  readonly taken: string[];
  readonly refused: string[];
}

function readPacket(vector: MalformedVector): Outcome {
  const taken: string[] = [];
  const refused: string[] = [];
  const attempt = (work: () => void) => {
    try {
      work();
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      refused.push(error.code);
    }
  };
  attempt(() => {
    const { parts, rejected } = openPacket(bytesOf(vector), sealOf(vector));
    refused.push(...rejected.map(({ code }) => code));
    for (const part of parts) {
      attempt(() => {
        const message = decodeMessage(part);
        taken.push(message.type === 'user' ? decodeSerfMessage(message.body).type : message.type);
      });
    }
  });
  return { taken, refused };
}

function readStream(vector: MalformedVector): Outcome & { replyDue: boolean } {
  const decoder = new StreamDecoder(sealOf(vector), 'accepting');
  try {
    const message = decoder.push(bytesOf(vector));
    if (message === undefined) return { taken: [], refused: [decoder.end()], replyDue: false };
    if (message.type === 'pushPull' && message.state.userState.length > 0) {
      tryState(message.state.userState);
    }
    return { taken: [message.type], refused: [], replyDue: false };
  } catch (error) {
    if (!(error instanceof StreamDecodeError)) throw error;
    return { taken: [], refused: [error.code], replyDue: error.replyDue };
  }
}

function tryState(userState: Uint8Array): void {
  try {
    decodeSerfMessage(userState);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
  }
}

const outcomes = malformed.map((vector) => ({
  vector,
  label: `${vector.id} ${vector.what}`,
  outcome:
    vector.transport === 'udp' ? { ...readPacket(vector), replyDue: false } : readStream(vector),
}));
const where = (wanted: (vector: MalformedVector) => boolean) =>
  outcomes.filter(({ vector }) => wanted(vector));
const isTaken = (vector: MalformedVector) =>
  outcomes.some(({ vector: other, outcome }) => other === vector && outcome.taken.length > 0);

/**
 * Inputs that Serf 0.9.4 responded to but that tserf deliberately rejects (protocol/wire §2.2,
 * §10.4, §16; protocol/membership M25).
 */
const refusedOnPurpose: Record<string, string> = {
  m017: 'ARRAY_BODY',
  m207: 'ARRAY_BODY',
  m208: 'ARRAY_BODY',
  m210: 'ARRAY_BODY',
  m155: 'TOO_DEEP',
  m156: 'TOO_DEEP',
  m218: 'BAD_BODY',
  m451: 'OUT_OF_RANGE',
  m093: 'EMPTY', // a relay without a message
};

test('everything that a real agent accepted is accepted without an error', () => {
  for (const { label, outcome } of where(({ control }) => control === true)) {
    expect(outcome, label).toMatchObject({ refused: [] });
    expect(outcome.taken, label).not.toEqual([]);
  }
});

test('everything that a real agent answered is accepted, except for what tserf refuses on purpose', () => {
  const answered = where(({ replies }) => replies.length > 0 && !replies.includes('err'));

  expect(answered.length).toBeGreaterThan(50);
  for (const { vector, label, outcome } of answered) {
    const reason = refusedOnPurpose[vector.id];
    if (reason === undefined) expect(outcome.taken, label).not.toEqual([]);
    else expect(outcome, label).toEqual({ taken: [], refused: [reason], replyDue: false });
  }
});

test('a truncated message is not complete', () => {
  // Only the header of a relay is decoded; the destination checks the rest.
  const cut = where(
    ({ id, category, what }) =>
      (category === 'truncated' || / cut at /.test(what)) && id !== 'm094',
  );

  expect(cut.length).toBeGreaterThan(80);
  for (const { vector, label, outcome } of cut) {
    if (!vector.what.startsWith('compound')) expect(outcome.taken, label).toEqual([]);
    expect(outcome.refused, label).not.toEqual([]);
  }
});

test('inputs that crashed a real agent are rejected, unless the codec cannot detect them', () => {
  const harmless = new Set([
    'm274', // an alive message about the receiver
    'm275',
    'm389', // a key query without payload
    'm402',
    'm404',
    'm464', // push/pulls with an invalid entry or state
    'm489',
  ]);
  for (const { vector, label } of where(({ crashed }) => crashed)) {
    expect(isTaken(vector), label).toBe(harmless.has(vector.id));
  }
});

test('an error reply is sent in exactly the cases where a real agent sent one, or crashed before it could', () => {
  const diedInstead = new Set(['m516', 'm522', 'm544']);
  // The latest Serf limits the decompressed size of a message, whereas Serf 0.9.4 does not.
  const limited = new Set(['m523']);
  for (const { vector, label, outcome } of where(({ transport }) => transport === 'tcp')) {
    const wanted =
      vector.replies.includes('err') || diedInstead.has(vector.id) || limited.has(vector.id);
    expect(outcome.replyDue, label).toBe(wanted);
  }
});

test.each([
  ['wrong crc', 'BAD_CHECKSUM'],
  ['count 0 with trailing ping', 'EMPTY'],
  ['first length 65535', 'BAD_COMPOUND'],
  ['unknown algorithm 1', 'BAD_COMPRESSION'],
  ['no end code', 'BAD_COMPRESSION'],
  ['60 MB of zeros', 'TOO_LARGE'],
  ['bomb in a bomb in a bomb (20 MB)', 'TOO_LARGE'],
  ['SeqNo 2^32', 'OUT_OF_RANGE'],
  ['SeqNo float', 'BAD_BODY'],
  ['Node not utf-8', 'BAD_TEXT'],
  ['SourceAddr of 3 bytes', 'BAD_ADDRESS'],
  ['top value is reserved c1', 'BAD_BODY'],
  ['unknown key, array32 of 2^32-1', 'TRUNCATED'],
  ['alive: Addr empty', 'BAD_ADDRESS'],
  ['alive: Port 0', 'BAD_PORT'],
  ['alive: Vsn of 3', 'BAD_VERSIONS'],
  ['alive: Meta of 513 bytes', 'BAD_META'],
  ['alive: Node empty', 'BAD_NAME'],
  ['alive: Node with zero byte', 'BAD_NAME'],
  ['alive: Node of 5000 bytes', 'BAD_NAME'],
  ['alive: Node not utf-8', 'BAD_TEXT'],
  ['message type 10', 'UNKNOWN_TYPE'],
  ['label on an agent that has none', 'WRONG_LABEL'],
  ['label cut', 'BAD_LABEL'],
  ['wrong key', 'WRONG_KEY'],
  ['sealed nothing, version 1', 'EMPTY'],
  ['version 0, padding byte over the length', 'BAD_ENCRYPTION'],
  ['query: filter of length 0', 'BAD_FILTER'],
  ['event: LTime 2^63', 'OUT_OF_RANGE'],
  ['relay: IP of 3 bytes', 'BAD_ADDRESS'],
])('%s is refused as %s', (what, code) => {
  const [found] = where((vector) => vector.what === what);

  expect(found?.outcome).toMatchObject({ taken: [], refused: [code] });
});

test('complete parts of a compound are returned despite a corrupt one', () => {
  const [found] = where(({ what }) => what === 'last length over the end');

  expect(found?.outcome).toMatchObject({ taken: ['ping'], refused: ['BAD_COMPOUND'] });
});

test('decoding stops early on a packet with 65,000 messages', () => {
  const [found] = where(({ what }) => what.startsWith('compound of 255 x 255'));

  expect(found?.outcome.taken).toEqual([]);
  expect(found?.outcome.refused.length).toBeLessThanOrEqual(1_025);
});
