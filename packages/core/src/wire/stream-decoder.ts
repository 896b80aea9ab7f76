import { decodeCompressed, maxDecompressedBytes } from './compression.js';
import { DecodeError } from './decode-error.js';
import { readLabel } from './label.js';
import { messageType } from './messages.js';
import { ObjectScanner } from './object-scanner.js';
import { isEncryptionRequired, type PacketSeal } from './packet.js';
import { bodyOf, type ReadBody, type StreamMessage, type StreamRole } from './stream-body.js';
import { frameLength, frameLengthBytes, openFrame } from './stream-frame.js';

/** The stream cannot be read and must be closed. */
export class StreamDecodeError extends DecodeError {
  override readonly name = 'StreamDecodeError';
  /**
   * Whether to send this message to the peer as an error reply before closing (protocol/wire
   * §10.2).
   */
  readonly replyDue: boolean;

  constructor(cause: DecodeError, replyDue: boolean) {
    super(cause.code, cause.message, { cause });
    this.replyDue = replyDue;
  }
}

/** The part that is read next. */
type Stage = 'label' | 'type' | 'frameLength' | 'frame' | 'compressed' | 'body' | 'ended';

/**
 * Incrementally decodes the message in one direction of a stream (protocol/wire §10). It visits
 * each byte once per layer of wrapping, and never allocates based on declared lengths. The decoder
 * takes ownership of pushed chunks, and byte strings in the message are views of them.
 */
export class StreamDecoder {
  readonly #seal: PacketSeal;
  readonly #role: StreamRole;
  #stage: Stage;
  #input = new ObjectScanner(maxDecompressedBytes);
  /** Set once the input has been decrypted or decompressed, which means that it is complete. */
  #whole = false;
  #decrypted = false;
  #decompressed = false;
  #frameBytes = 0;
  #readBody: ReadBody | undefined;
  #trailing: Uint8Array = new Uint8Array();
  #outcome: 'complete' | 'empty' | 'truncated' = 'empty';

  /** Only the accepting side of a stream receives a label. */
  constructor(seal: PacketSeal, role: StreamRole) {
    this.#seal = seal;
    this.#role = role;
    this.#stage = role === 'accepting' ? 'label' : 'type';
  }

  /** How many more bytes must arrive before there is anything to decode. */
  get missingBytes(): number {
    return this.#input.missingBytes;
  }

  /** The bytes that followed the message in its last chunk. Only a pipeline uses them. */
  get trailing(): Uint8Array {
    return this.#trailing;
  }

  /** Consumes a chunk and returns the message once it is complete. Throws a StreamDecodeError. */
  push(chunk: Uint8Array): StreamMessage | undefined {
    if (chunk.length === 0 || this.#stage === 'ended') return undefined;
    this.#outcome = 'truncated';
    this.#input.push(chunk);
    const message = this.#advance();
    if (message !== undefined) {
      this.#keepTrailing();
      this.#stop();
      this.#outcome = 'complete';
    }
    return message;
  }

  /** Signals EOF. Returns whether the message was complete, truncated or absent. */
  end(): 'complete' | 'empty' | 'truncated' {
    this.#stop();
    return this.#outcome;
  }

  #advance(): StreamMessage | undefined {
    for (;;) {
      const stage = this.#stage;
      const message = this.#attempt();
      if (message !== undefined) return message;
      if (this.#stage !== stage) continue;
      if (!this.#whole) return undefined;
      throw this.#failure(new DecodeError('TRUNCATED', 'truncated message'), false);
    }
  }

  #attempt(): StreamMessage | undefined {
    try {
      return this.#step();
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      throw this.#failure(error, this.#stage !== 'label' && this.#stage !== 'body');
    }
  }

  /** Reads the next part if it has arrived. */
  #step(): StreamMessage | undefined {
    switch (this.#stage) {
      case 'label':
        return this.#readLabel();
      case 'type':
        return this.#readType();
      case 'frameLength':
        return this.#readFrameLength();
      case 'frame':
        return this.#readFrame();
      case 'compressed':
        return this.#readCompressed();
      case 'body':
        return this.#readBody?.(this.#input);
      case 'ended':
        return undefined;
    }
  }

  #readLabel(): undefined {
    const start = readLabel(this.#input.peek(), this.#seal.label);
    if (!start.complete) return;
    this.#input.take(start.headerBytes);
    this.#stage = 'type';
  }

  #readType(): undefined {
    const type = this.#input.take(1)?.[0];
    if (type === undefined) return;
    if (type === messageType.encrypted && !this.#decrypted && !this.#decompressed) {
      if (!this.#seal.keyring?.enabled) {
        throw new DecodeError(
          'NO_KEYRING',
          'remote state is encrypted and encryption is not configured',
        );
      }
      this.#stage = 'frameLength';
    } else if (!this.#decrypted && isEncryptionRequired(this.#seal)) {
      throw new DecodeError(
        'NOT_ENCRYPTED',
        'encryption is configured but remote state is not encrypted',
      );
    } else if (type === messageType.compressed && !this.#decompressed) {
      this.#stage = 'compressed';
    } else {
      this.#stage = 'body';
      this.#readBody = bodyOf(type, this.#role, this.#whole);
    }
  }

  #readFrameLength(): undefined {
    const length = this.#input.take(frameLengthBytes);
    if (length === undefined) return;
    this.#frameBytes = frameLength(length);
    this.#stage = 'frame';
  }

  #readFrame(): undefined {
    const payload = this.#input.take(this.#frameBytes);
    const { keyring, label } = this.#seal;
    if (payload === undefined || keyring === undefined) return;
    this.#unwrapTo(openFrame(payload, keyring, label));
    this.#decrypted = true;
  }

  #readCompressed(): undefined {
    const object = this.#input.next();
    if (object === undefined) return;
    this.#unwrapTo(decodeCompressed(object, maxDecompressedBytes));
    this.#decompressed = true;
  }

  #unwrapTo(content: Uint8Array): void {
    if (content.length === 0) throw new DecodeError('EMPTY', 'empty message');
    this.#keepTrailing();
    this.#input.free();
    this.#input = new ObjectScanner(maxDecompressedBytes);
    this.#input.push(content);
    this.#whole = true;
    this.#stage = 'type';
  }

  #keepTrailing(): void {
    if (!this.#whole) this.#trailing = this.#input.peek().slice();
  }

  #failure(cause: DecodeError, replyDue: boolean): StreamDecodeError {
    this.#stop();
    return new StreamDecodeError(cause, replyDue && this.#role === 'accepting');
  }

  /** Releases the received bytes. */
  #stop(): void {
    this.#stage = 'ended';
    this.#input = new ObjectScanner(maxDecompressedBytes);
    this.#readBody = undefined;
  }
}
