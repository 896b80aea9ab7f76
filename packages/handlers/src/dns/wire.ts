import type { Socket } from 'node:net';
import { TserfError } from '@tserf/agent/plugin';
import { type Answer, encode } from 'dns-packet';

export const headerBytes = 12;

/** Maximum length of a string in a TXT record, in bytes. */
export const maxTxtBytes = 255;

export function recordBytes(record: Answer): Buffer {
  return encode({ answers: [record] }).subarray(headerBytes);
}

export function uint(value: number, length: 2 | 4 | 6): Buffer {
  const bytes = Buffer.alloc(length);
  bytes.writeUIntBE(value, 0, length);
  return bytes;
}

/** Over TCP, each message is prefixed with its length in two bytes (RFC 1035 §4.2.2). */
export function framed(message: Buffer): Buffer {
  return Buffer.concat([uint(message.length, 2), message]);
}

/**
 * Yields a connection's messages until it closes. On an error, the connection is destroyed.
 * `limitBytes` includes the two-byte length prefix.
 */
export async function* messagesOf(connection: Socket, limitBytes = Number.POSITIVE_INFINITY) {
  let received = Buffer.alloc(0);
  for await (const chunk of connection) {
    received = Buffer.concat([received, chunk]);
    while (received.length >= 2) {
      const end = 2 + received.readUInt16BE(0);
      if (end > limitBytes) throw new TserfError('TOO_LARGE', 'the message is too long');
      if (received.length < end) break;
      yield received.subarray(2, end);
      received = received.subarray(end);
    }
  }
}
