import { createHmac, timingSafeEqual } from 'node:crypto';
import { TserfError } from '@tserf/agent/plugin';
import { decode, encode } from 'dns-packet';
import type { UpdateOptions } from '../options.js';
import { headerBytes, recordBytes, uint } from '../wire.js';

/** The key that a client shares with a DNS server. */
export type TsigKey = UpdateOptions['key'];

export interface SignedMessage {
  readonly bytes: Buffer;
  /** The response's signature covers this MAC. */
  readonly mac: Buffer;
}

/** The server's verdict on a request's signature. */
export interface SignatureReport {
  /** 0, or a code such as 18 for BADTIME. */
  readonly error: number;
  /** The server's Unix time in seconds, if the error is BADTIME. */
  readonly serverTime: number | undefined;
  /** False if the response is unsigned. Servers don't sign errors about the key. */
  readonly isSigned: boolean;
}

/** The offset of the additional record count in the header. */
const additionalCountAt = 10;
/** The allowed clock skew, as recommended by RFC 8945 §10. */
const toleranceSeconds = 300;
const classAny = 255;

/** Signs an encoded DNS message (RFC 8945 §4). `nowMs` is in milliseconds since the epoch. */
export function sign(message: Buffer, key: TsigKey, nowMs: number): SignedMessage {
  const time = Buffer.concat([uint(Math.floor(nowMs / 1_000), 6), uint(toleranceSeconds, 2)]);
  const noError = uint(0, 4);
  const mac = macOf(key, [message, variables(key, time, noError)]);
  const data = Buffer.concat([
    nameBytes(key.algorithm),
    time,
    uint(mac.length, 2),
    mac,
    message.subarray(0, 2),
    noError,
  ]);
  const signature = recordBytes({ type: 'TSIG', name: key.name, class: 'ANY', data });
  const bytes = Buffer.concat([message, signature]);
  bytes.writeUInt16BE(bytes.readUInt16BE(additionalCountAt) + 1, additionalCountAt);
  return { bytes, mac };
}

/**
 * Verifies a response's signature (RFC 8945 §5.3). Throws an Error if it is invalid, or a
 * RangeError if the record is truncated.
 */
export function verify(
  response: Buffer,
  { key, requestMac }: { readonly key: TsigKey; readonly requestMac: Buffer },
): SignatureReport {
  const signature = decode(response).additionals?.at(-1);
  if (signature?.type !== 'TSIG') return { error: 0, serverTime: undefined, isSigned: false };

  const { data } = signature;
  // The algorithm is the first field and the only one of variable length, apart from the signature
  // itself.
  const timeAt = nameBytes(key.algorithm).length;
  const macAt = timeAt + 10;
  const macEnd = macAt + data.readUInt16BE(timeAt + 8);
  const error = data.readUInt16BE(macEnd + 2);
  const other = data.subarray(macEnd + 6);
  const serverTime = other.length === 6 ? other.readUIntBE(0, 6) : undefined;
  if (macEnd === macAt) return { error, serverTime, isSigned: false };

  const expected = macOf(key, [
    uint(requestMac.length, 2),
    requestMac,
    withoutSignature(response),
    variables(key, data.subarray(timeAt, timeAt + 8), data.subarray(macEnd + 2)),
  ]);
  const mac = data.subarray(macAt, macEnd);
  if (mac.length !== expected.length || !timingSafeEqual(mac, expected))
    throw new TserfError('DENIED', 'the response has an invalid signature');
  return { error, serverTime, isSigned: true };
}

/** The TSIG variables, which the MAC also covers (RFC 8945 §4.3.3). */
function variables(key: TsigKey, time: Buffer, errorAndOther: Buffer): Buffer {
  const classAndTtl = Buffer.concat([uint(classAny, 2), uint(0, 4)]);
  return Buffer.concat([
    nameBytes(key.name),
    classAndTtl,
    nameBytes(key.algorithm),
    time,
    errorAndOther,
  ]);
}

/** The message as it was before the signature was added. */
function withoutSignature(response: Buffer): Buffer {
  const message = Buffer.from(response);
  message.writeUInt16BE(message.readUInt16BE(additionalCountAt) - 1, additionalCountAt);
  decode(message);
  return message.subarray(0, decode.bytes);
}

function macOf({ algorithm, secret }: TsigKey, parts: readonly Buffer[]): Buffer {
  return createHmac(algorithm.replace('hmac-', ''), secret).update(Buffer.concat(parts)).digest();
}

function nameBytes(name: string): Buffer {
  return encode({ questions: [{ type: 'A', name }] }).subarray(headerBytes, -4);
}
