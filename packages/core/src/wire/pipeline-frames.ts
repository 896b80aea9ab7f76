/*
 * After its hello, each direction of a pipeline is a sequence of frames (protocol/wire §10.5). Each
 * is encrypted on its own, so a key change applies at once.
 */

import { DecodeError } from './decode-error.js';
import { lengthOf, sealOverheadBytes } from './encryption.js';
import { messageType } from './messages.js';
import { MsgpackWriter } from './msgpack-writer.js';
import { ObjectScanner } from './object-scanner.js';
import { isEncryptionRequired, isSealing, type PacketSeal } from './packet.js';
import {
  decodePipelineMessages,
  type EncodedMessages,
  type PipelineMessage,
  writeHeader,
} from './pipeline-messages.js';
import {
  frameHeader,
  frameHeaderBytes,
  frameLength,
  framePieces,
  maxStreamPayloadBytes,
  openFrame,
  sealedFrame,
} from './stream-frame.js';

/** An encoded frame. */
export interface Frame {
  /** The total length of the pieces. */
  readonly length: number;
  /** May include a large payload itself. The other pieces are new buffers. */
  readonly pieces: Iterable<Uint8Array>;
}

/** A frame that has been received. The payloads of its messages are views of `content`. */
export interface DecodedFrame {
  readonly content: Uint8Array;
  readonly messages: readonly PipelineMessage[];
}

/** The type byte of a frame that isn't encrypted. */
const plainType = 64;

/** A larger payload isn't copied into its frame, and a larger frame is freed after decoding. */
const largeBytes = 16 * 1_024;

const writer = new MsgpackWriter();

/** Encodes messages as one frame. Only the last of them should be large. */
export function encodeFrame(
  messages: readonly (PipelineMessage | EncodedMessages)[],
  seal: PacketSeal,
): Frame {
  let large: Uint8Array | undefined;
  writer.reset();
  for (const [index, message] of messages.entries()) {
    const payload = writeHeader(writer, message, seal.compression);
    if (payload === undefined) continue;
    // A compressed payload is in a buffer that the next one reuses.
    const isOwn = 'payload' in message && payload === message.payload;
    if (isOwn && payload.length > largeBytes && index === messages.length - 1) large = payload;
    else writer.raw(payload);
  }
  if (large === undefined) {
    const whole = wholeFrame(writer.view(), seal);
    return { length: whole.length, pieces: [whole] };
  }
  const parts = writer.length === 0 ? [large] : [writer.view().slice(), large];
  const contentBytes = lengthOf(parts);
  if (isSealing(seal)) {
    const length = frameHeaderBytes + sealOverheadBytes + contentBytes;
    return { length, pieces: framePieces(parts, seal.keyring, seal.label) };
  }
  const header = frameHeader(plainType, contentBytes, 0);
  return { length: frameHeaderBytes + contentBytes, pieces: [header, ...parts] };
}

function wholeFrame(content: Uint8Array, seal: PacketSeal): Uint8Array {
  if (isSealing(seal)) return sealedFrame(content, seal.keyring, seal.label);
  const frame = frameHeader(plainType, content.length, content.length);
  frame.set(content, frameHeaderBytes);
  return frame;
}

/** Decodes the frames in one direction of a pipeline. It never allocates for a declared length. */
export class FrameDecoder {
  readonly #seal: PacketSeal;
  #input = new ObjectScanner(maxStreamPayloadBytes);
  /** The header of the frame that is being received. */
  #header: { readonly isEncrypted: boolean; readonly length: number } | undefined;

  constructor(seal: PacketSeal) {
    this.#seal = seal;
  }

  /** How many more bytes must arrive before there is anything to decode. */
  get missingBytes(): number {
    return this.#input.missingBytes;
  }

  /** The number of bytes that are held for an incomplete frame. */
  get pendingBytes(): number {
    return this.#input.pending;
  }

  get isInsideFrame(): boolean {
    return this.#header !== undefined || this.pendingBytes > 0;
  }

  /**
   * Takes ownership of a chunk, and returns the frames that it completes. Each has a buffer of its
   * own. Throws a DecodeError, which ends the stream.
   */
  push(chunk: Uint8Array): DecodedFrame[] {
    if (chunk.length > 0) this.#input.push(chunk);
    const frames: DecodedFrame[] = [];
    for (let content = this.#next(); content !== undefined; content = this.#next())
      frames.push({ content, messages: decodePipelineMessages(content) });
    return frames;
  }

  #next(): Uint8Array | undefined {
    this.#header ??= this.#readHeader();
    if (this.#header === undefined) return undefined;
    const { isEncrypted, length } = this.#header;
    const payload = this.#input.take(length);
    if (payload === undefined) return undefined;
    this.#header = undefined;
    const { keyring, label } = this.#seal;
    const content = isEncrypted && keyring ? openFrame(payload, keyring, label) : payload.slice();
    if (length > largeBytes) this.#freeInput();
    return content;
  }

  #readHeader() {
    const header = this.#input.take(frameHeaderBytes);
    if (header === undefined) return undefined;
    const isEncrypted = header[0] === messageType.encrypted;
    if (!isEncrypted && header[0] !== plainType)
      throw new DecodeError('UNKNOWN_TYPE', `unexpected frame type ${header[0]} in a pipeline`);
    if (isEncrypted && !this.#seal.keyring?.enabled)
      throw new DecodeError('NO_KEYRING', 'the peer encrypts, but encryption is not configured');
    if (!isEncrypted && isEncryptionRequired(this.#seal))
      throw new DecodeError('NOT_ENCRYPTED', 'encryption is configured, but the peer has none');
    return { isEncrypted, length: frameLength(header.subarray(1)) };
  }

  #freeInput(): void {
    const rest = this.#input.peek().slice();
    this.#input.freeAll();
    this.#input = new ObjectScanner(maxStreamPayloadBytes);
    if (rest.length > 0) this.#input.push(rest);
  }
}
