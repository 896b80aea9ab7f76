import type { Connection } from '../../net/connection.js';
import { DecodeError } from '../../wire/decode-error.js';
import type { PacketSeal } from '../../wire/packet.js';
import { FrameDecoder } from '../../wire/pipeline-frames.js';
import type { PipelineMessage } from '../../wire/pipeline-messages.js';
import type { StreamParts } from '../streams/exchanges.js';

/** Far more than acks and goodbyes need. Otherwise, a peer could fill the dialer's memory. */
const answerLimitBytes = 4_096;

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
   * Reads a chunk, and resolves to the messages that it completes, or to `undefined` at EOF.
   * Rejects with a ConnectionError or a DecodeError.
   */
  async read(): Promise<PipelineMessage[] | undefined> {
    const chunk = await this.#connection.read(this.#decoder.missingBytes);
    return chunk && this.decode(chunk);
  }

  /** Like `read`, for the dialing side. */
  async readAnswers(): Promise<PipelineMessage[] | undefined> {
    const messages = await this.read();
    if (this.pendingBytes > answerLimitBytes)
      throw new DecodeError('TOO_LARGE', `answer larger than ${answerLimitBytes} bytes`);
    return messages;
  }

  /** Decodes a chunk that was read already. Throws a DecodeError. */
  decode(chunk: Uint8Array): PipelineMessage[] {
    const { keyWatch, metrics, world } = this.#parts;
    const { length } = chunk;
    try {
      const messages = this.#decoder.push(chunk);
      this.#receivedBytes += length;
      return messages;
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      metrics.add('refused_stream', 1, error.code);
      if (error.code === 'WRONG_KEY') keyWatch?.failed(this.#connection.remote, world.nowMs());
      throw error;
    }
  }
}
