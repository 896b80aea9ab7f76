import type { Connection } from '../../net/connection.js';
import { DecodeError } from '../../wire/decode-error.js';
import type { PacketSeal } from '../../wire/packet.js';
import { type DecodedFrame, FrameDecoder } from '../../wire/pipeline-frames.js';
import type { PipelineMessage } from '../../wire/pipeline-messages.js';
import type { StreamParts } from '../streams/exchanges.js';

/** Far more than acks and goodbyes need. Otherwise, a peer could fill the dialer's memory. */
const answerLimitBytes = 4_096;

/** What a socket returns at most. Splitting that would only cost a copy to join it again. */
const chunkBytes = 64 * 1_024;

/** Reads one direction of a pipeline. */
export class PipelineReader {
  readonly #connection: Connection;
  readonly #decoder: FrameDecoder;
  readonly #parts: StreamParts;
  #receivedBytes = 0;

  constructor(connection: Connection, seal: PacketSeal, parts: StreamParts) {
    this.#connection = connection;
    this.#decoder = new FrameDecoder(seal);
    this.#parts = parts;
  }

  get receivedBytes(): number {
    return this.#receivedBytes;
  }

  /** The number of bytes that are held for an incomplete frame. */
  get pendingBytes(): number {
    return this.#decoder.pendingBytes;
  }

  get isInsideFrame(): boolean {
    return this.#decoder.isInsideFrame;
  }

  /**
   * Reads a chunk, and resolves to the frames that it completes, or to `undefined` at EOF.
   * Rejects with a ConnectionError or a DecodeError.
   */
  async read(): Promise<DecodedFrame[] | undefined> {
    const chunk = await this.#connection.read(Math.max(chunkBytes, this.#decoder.missingBytes));
    return chunk && this.decode(chunk);
  }

  /** Like `read`, for the dialing side. */
  async readAnswers(): Promise<PipelineMessage[] | undefined> {
    const frames = await this.read();
    if (this.pendingBytes > answerLimitBytes)
      throw new DecodeError('TOO_LARGE', `answer larger than ${answerLimitBytes} bytes`);
    return frames?.flatMap(({ messages }) => messages);
  }

  /** Decodes a chunk that was read already. Throws a DecodeError. */
  decode(chunk: Uint8Array): DecodedFrame[] {
    const { keyWatch, metrics, world } = this.#parts;
    const { length } = chunk;
    try {
      const frames = this.#decoder.push(chunk);
      this.#receivedBytes += length;
      return frames;
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      metrics.add('refused_stream', 1, error.code);
      if (error.code === 'WRONG_KEY') keyWatch?.failed(this.#connection.remote, world.nowMs());
      throw error;
    }
  }
}
