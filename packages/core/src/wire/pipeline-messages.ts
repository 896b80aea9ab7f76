/*
 * The messages of a pipeline, a lasting stream from one tserf member to another (protocol/wire
 * §10.5):
 *
 *   dialer                                   acceptor
 *     hello                             →
 *     frames of Serf messages and calls →
 *                                       ←    ack, with the number of bytes received
 *                                       ←    goodbye, if the acceptor wants to close the stream
 */

import { type CallMessage, callCodecs, callLimitBytes, traceLimitBytes } from './call-messages.js';
import { compressedIfShorter, decodeCompressed, isCompressible } from './compression.js';
import { DecodeError } from './decode-error.js';
import { MsgpackReader } from './msgpack-reader.js';
import { MsgpackWriter } from './msgpack-writer.js';
import {
  bool,
  type Codec,
  lossyText,
  messageStruct,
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

/** A Serf message, including its type byte. */
export interface SerfPayload {
  readonly type: 'serf';
  readonly payload: Uint8Array;
}

/** Messages that are encoded already. They stay in that form between the threads. */
export interface EncodedMessages {
  readonly type: 'encoded';
  readonly payload: Uint8Array;
  readonly count: number;
}

/** What the acceptor sends. */
export type AcceptorMessage =
  /** Counts the bytes after the hello. Every message that ends within them has been handled. */
  | { readonly type: 'ack'; readonly receivedBytes: number }
  /** The dialer must send nothing more, and must not take the end of the stream for a crash. */
  | { readonly type: 'goodbye'; readonly reason: string };

export type PipelineMessage = SerfPayload | CallMessage | AcceptorMessage;

/** Maximum number of messages in a frame, which limits the work that one frame can cause. */
export const frameMessageLimit = 256;

/** Serf messages in this range are compressed. Calls never are, because that takes too long. */
const compressedBytes = { min: 1_024, max: 128 * 1_024 };

/** These are above memberlist's types, so that a frame can't be mistaken for one of its messages. */
const types = {
  serf: 64,
  call: 66,
  reply: 67,
  ack: 68,
  goodbye: 69,
  item: 70,
  end: 71,
  pull: 72,
  cancel: 73,
  ask: 74,
  wanted: 75,
} as const satisfies Record<PipelineMessage['type'], number>;
const compressedSerfType = 65;

const codecs: Record<PipelineMessage['type'], Codec<{ readonly type: PipelineMessage['type'] }>> = {
  ...callCodecs,
  serf: messageStruct('serf', {}),
  ack: messageStruct('ack', { receivedBytes: ['Received', uint(Number.MAX_SAFE_INTEGER)] }),
  goodbye: messageStruct('goodbye', { reason: ['Reason', lossyText] }),
};

const codecsByType = new Map<number, (typeof codecs)['serf']>([
  ...Object.values(codecs).map((codec) => [types[codec.zero.type], codec] as const),
  [compressedSerfType, codecs.serf],
]);

const noFields = struct({});
const payloadLength = optional(u32);

/**
 * Writes the type and the fields of a message, and the length of its payload. Returns the payload,
 * which must follow. A compressed one is only valid until the next call.
 */
export function writeHeader(
  writer: MsgpackWriter,
  message: PipelineMessage | EncodedMessages,
  compression: boolean,
): Uint8Array | undefined {
  if (message.type === 'encoded') return message.payload;
  const packed = compression && message.type === 'serf' ? compressed(message.payload) : undefined;
  writer.byte(packed === undefined ? types[message.type] : compressedSerfType);
  codecs[message.type].write(writer, message);
  const payload = packed ?? ('payload' in message ? message.payload : undefined);
  payloadLength.write(writer, payload?.length);
  return payload;
}

/** The result has a buffer of its own. */
export function encodeMessages(messages: readonly PipelineMessage[]): EncodedMessages {
  const writer = new MsgpackWriter();
  for (const message of messages) {
    const payload = writeHeader(writer, message, false);
    if (payload !== undefined) writer.raw(payload);
  }
  return { type: 'encoded', payload: writer.finish(), count: messages.length };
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
  if (type < types.serf)
    throw new DecodeError('UNKNOWN_TYPE', `unexpected message type ${type} in a pipeline`);
  const codec = codecsByType.get(type);
  const fields = (codec ?? noFields).read(reader);
  const length = payloadLength.read(reader);
  const payload = length === undefined ? undefined : reader.raw(length);
  if (codec === undefined) return undefined;
  const message = fields as PipelineMessage;
  if (message.type === 'serf') {
    if (payload === undefined) throw new DecodeError('EMPTY', 'empty Serf message');
    if (type === types.serf) return { type: 'serf', payload };
    return { type: 'serf', payload: decodeCompressed(payload, compressedBytes.max) };
  }
  if (message.type === 'call' && message.name.length + (length ?? 0) > callLimitBytes)
    throw new DecodeError('TOO_LARGE', `request larger than ${callLimitBytes} bytes`);
  if (message.type === 'call' && (message.trace?.length ?? 0) > traceLimitBytes)
    throw new DecodeError('TOO_LARGE', `trace larger than ${traceLimitBytes} bytes`);
  if (message.type === 'call' || message.type === 'reply' || message.type === 'item')
    (message as { payload: Uint8Array | undefined }).payload = payload;
  return message;
}
