/*
 * The messages of a pipeline, a lasting stream from one tserf member to another (protocol/wire
 * §10.5):
 *
 *   dialer                                   acceptor
 *     hello                             →
 *     frames of serf, call and reply    →
 *                                       ←    ack, with the number of bytes received
 *                                       ←    goodbye, if the acceptor wants to close the stream
 */

import { compressedIfShorter, decodeCompressed, isCompressible } from './compression.js';
import { DecodeError } from './decode-error.js';
import { MsgpackReader } from './msgpack-reader.js';
import type { MsgpackWriter } from './msgpack-writer.js';
import {
  bool,
  type Codec,
  lossyText,
  optional,
  plainBytes,
  struct,
  text,
  u16,
  u32,
  uint,
} from './struct-codec.js';

export const pipelineVersion = 1;

/** Opens a pipeline. It is a field in the header of an empty user message, which Serf ignores. */
export interface Hello {
  readonly version: number;
  /** The member that the dialer wants to reach. */
  readonly node: string;
  readonly from: string;
  /** Where the dialer receives streams. */
  readonly address: Uint8Array;
  readonly port: number;
  /** Whether the stream carries no messages, and only serves to notice a crash. */
  readonly isWatch: boolean;
}

// An inferred type would contain a generic `Uint8Array`, which TypeScript rejects before 5.7.
export const hello: Codec<Hello> = struct({
  version: ['Version', u32],
  node: ['Node', text],
  from: ['From', text],
  address: ['Addr', plainBytes],
  port: ['Port', u16],
  isWatch: ['Watch', bool],
});

/** The position in this list is sent on the wire. */
const outcomes = ['ok', 'NO_RESPONDER', 'REFUSED', 'REMOTE_ERROR'] as const;

/** How a call has ended. Unless it is `ok`, the payload of the reply is the reason as text. */
export type Outcome = (typeof outcomes)[number];

/** What the dialer sends. */
export type DialerMessage =
  /** A Serf message, including its type byte. */
  | { readonly type: 'serf'; readonly payload: Uint8Array }
  | {
      readonly type: 'call';
      readonly id: number;
      readonly name: string;
      readonly timeoutMs: number;
      readonly payload: Uint8Array | undefined;
    }
  | {
      readonly type: 'reply';
      readonly id: number;
      readonly outcome: Outcome;
      readonly payload: Uint8Array | undefined;
    };

/** What the acceptor sends. */
export type AcceptorMessage =
  /** Counts the bytes after the hello. Every message that ends within them has been handled. */
  | { readonly type: 'ack'; readonly receivedBytes: number }
  /** The dialer must send nothing more, and must not take the end of the stream for a crash. */
  | { readonly type: 'goodbye'; readonly reason: string };

export type PipelineMessage = DialerMessage | AcceptorMessage;

/** Maximum size of a call's name and payload together. */
export const callLimitBytes = 60_000;

/** Maximum number of messages in a frame, which limits the work that one frame can cause. */
export const frameMessageLimit = 256;

/** Serf messages in this range are compressed. Calls never are, because that takes too long. */
const compressedBytes = { min: 1_024, max: 128 * 1_024 };

/** These are above memberlist's types, so that a frame can't be mistaken for one of its messages. */
const types = { serf: 64, compressedSerf: 65, call: 66, reply: 67, ack: 68, goodbye: 69 } as const;

const safeInteger = uint(Number.MAX_SAFE_INTEGER);

/** An outcome from a later version counts as an error of the responder. */
const outcome: Codec<Outcome> = {
  zero: 'ok',
  write: (writer, value) => u32.write(writer, outcomes.indexOf(value)),
  read: (reader) => outcomes[u32.read(reader)] ?? 'REMOTE_ERROR',
};

const noFields = struct({});
const callFields = struct({
  id: ['ID', safeInteger],
  name: ['Name', lossyText],
  timeoutMs: ['Timeout', safeInteger],
});
const replyFields = struct({ id: ['ID', safeInteger], outcome: ['Outcome', outcome] });
const ackFields = struct({ receivedBytes: ['Received', safeInteger] });
const goodbyeFields = struct({ reason: ['Reason', lossyText] });
const payloadLength = optional(u32);

/**
 * Writes the type and the fields of a message, and the length of its payload. Returns the payload,
 * which must follow. A compressed one is only valid until the next call.
 */
export function writeHeader(
  writer: MsgpackWriter,
  message: PipelineMessage,
  compression: boolean,
): Uint8Array | undefined {
  const packed = compression && message.type === 'serf' ? compressed(message.payload) : undefined;
  writer.byte(packed === undefined ? types[message.type] : types.compressedSerf);
  switch (message.type) {
    case 'serf':
      noFields.write(writer, message);
      break;
    case 'call':
      callFields.write(writer, message);
      break;
    case 'reply':
      replyFields.write(writer, message);
      break;
    case 'ack':
      ackFields.write(writer, message);
      break;
    case 'goodbye':
      goodbyeFields.write(writer, message);
      break;
    default:
      message satisfies never;
  }
  const payload = packed ?? ('payload' in message ? message.payload : undefined);
  payloadLength.write(writer, payload?.length);
  return payload;
}

function compressed(payload: Uint8Array): Uint8Array | undefined {
  const { length } = payload;
  if (length < compressedBytes.min || length > compressedBytes.max) return undefined;
  return isCompressible(payload) ? compressedIfShorter(payload)?.subarray(1) : undefined;
}

/**
 * Decodes the content of a frame, and skips messages from later versions. Payloads are views of
 * `content`. Throws a DecodeError.
 */
export function decodePipelineMessages(content: Uint8Array): PipelineMessage[] {
  const messages: PipelineMessage[] = [];
  const reader = new MsgpackReader(content);
  for (let count = 1; reader.remaining > 0; count += 1) {
    if (count > frameMessageLimit)
      throw new DecodeError('TOO_LARGE', `more than ${frameMessageLimit} messages in a frame`);
    const message = readMessage(reader);
    if (message !== undefined) messages.push(message);
  }
  return messages;
}

function readMessage(reader: MsgpackReader): PipelineMessage | undefined {
  const type = reader.uint(0xff);
  switch (type) {
    case types.serf:
    case types.compressedSerf: {
      noFields.read(reader);
      const payload = readPayload(reader);
      if (payload === undefined) throw new DecodeError('EMPTY', 'empty Serf message');
      if (type === types.serf) return { type: 'serf', payload };
      return { type: 'serf', payload: decodeCompressed(payload, compressedBytes.max) };
    }
    case types.call: {
      const { id, name, timeoutMs } = callFields.read(reader);
      const payload = readPayload(reader);
      if (name.length + (payload?.length ?? 0) > callLimitBytes)
        throw new DecodeError('TOO_LARGE', `request larger than ${callLimitBytes} bytes`);
      return { type: 'call', id, name, timeoutMs, payload };
    }
    case types.reply: {
      const { id, outcome } = replyFields.read(reader);
      return { type: 'reply', id, outcome, payload: readPayload(reader) };
    }
    case types.ack: {
      const { receivedBytes } = ackFields.read(reader);
      readPayload(reader);
      return { type: 'ack', receivedBytes };
    }
    case types.goodbye: {
      const { reason } = goodbyeFields.read(reader);
      readPayload(reader);
      return { type: 'goodbye', reason };
    }
    default:
      if (type < types.serf)
        throw new DecodeError('UNKNOWN_TYPE', `unexpected message type ${type} in a pipeline`);
      noFields.read(reader);
      readPayload(reader);
      return undefined;
  }
}

function readPayload(reader: MsgpackReader): Uint8Array | undefined {
  const length = payloadLength.read(reader);
  return length === undefined ? undefined : reader.raw(length);
}
