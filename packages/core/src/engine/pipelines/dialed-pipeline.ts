import { printable } from '../../common/printable.js';
import type { Connection } from '../../net/connection.js';
import { DecodeError } from '../../wire/decode-error.js';
import { freeBytes } from '../../wire/free-bytes.js';
import type { PacketSeal } from '../../wire/packet.js';
import { encodeFrame } from '../../wire/pipeline-frames.js';
import type {
  EncodedMessages,
  PipelineMessage,
  SerfPayload,
} from '../../wire/pipeline-messages.js';
import { ExchangeError, isStreamFailure, type StreamParts } from '../streams/exchanges.js';
import { PipelineReader } from './pipeline-reader.js';

/** Ticks are counted instead of time, so that this node's own stall isn't blamed on the peer. */
const tickMs = 500;

/** How long the peer may acknowledge nothing, as after a reboot or an expired NAT entry. */
export const silenceLimitMs = 5_000;

/**
 * How long an unused pipeline stays open. It is shorter than a reboot, after which the stream would
 * look open although its other end is gone.
 */
export const idleLimitMs = 2_000;

const reasonLimit = 200;

/** Smaller pieces of a frame share a write. Larger ones are freed before the next is encrypted. */
const groupBytes = 128 * 1_024;

export interface Failure {
  readonly reason: string;
  /**
   * An `unsent` message certainly hasn't arrived. `ignored` means that the peer closed the stream
   * without sending anything, which is what Serf does.
   */
  readonly fate: 'unsent' | 'unacknowledged' | 'ignored';
}

/** Called once for each frame: when it is acknowledged, or when it may have been lost. */
type Settle = (failure: Failure | undefined) => void;

export interface DialedPipelineParts extends StreamParts {
  readonly seal: PacketSeal;
  /** Called when `isOpen` becomes false. */
  readonly closing: () => void;
}

/** The dialing side of one pipeline that carries messages. */
export class DialedPipeline {
  readonly #connection: Connection;
  readonly #parts: DialedPipelineParts;
  readonly #reader: PipelineReader;
  /** Sent together with the first frame. */
  readonly #hello: Uint8Array[];
  /** Oldest first. */
  readonly #unacknowledged: { readonly endBytes: number; readonly settle: Settle }[] = [];
  #sentBytes = 0;
  /** The end of the last frame that the operating system has taken completely. */
  #writtenBytes = 0;
  #acknowledgedBytes = 0;
  /** The time since the last ack, or since the first frame that followed it. */
  #quietMs = 0;
  #goodbye: string | undefined;
  #state: 'open' | 'closing' | 'closed' = 'open';
  #closed = (): void => {};
  #failure: Failure | undefined;

  constructor(connection: Connection, hello: Uint8Array, parts: DialedPipelineParts) {
    this.#connection = connection;
    this.#hello = [hello];
    this.#parts = parts;
    this.#reader = new PipelineReader(connection, parts.seal, parts);
    connection.expireAfter(Number.POSITIVE_INFINITY);
    parts.runInBackground(this.#readAcks());
    this.#scheduleTick();
  }

  /** Whether more frames may be sent. */
  get isOpen(): boolean {
    return this.#state === 'open';
  }

  /** Whether the stream has ended without either side asking for that. */
  get hasFailed(): boolean {
    return this.#failure !== undefined;
  }

  /** Sends messages as one frame. Resolves when the next frame may be sent. */
  async send(messages: readonly (SerfPayload | EncodedMessages)[], settle: Settle): Promise<void> {
    const { length, pieces } = encodeFrame(messages, this.#parts.seal);
    if (this.#unacknowledged.length === 0) this.#quietMs = 0;
    this.#sentBytes += length;
    this.#unacknowledged.push({ endBytes: this.#sentBytes, settle });
    try {
      for (const group of inGroups(pieces)) {
        await this.#connection.write(...this.#hello.splice(0), ...group);
        for (const piece of group) if (piece !== messages.at(-1)?.payload) freeBytes(piece);
      }
      this.#writtenBytes += length;
      this.#settleAcknowledged();
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Closes the stream, and resolves, once every frame is settled. */
  close(): Promise<void> {
    return new Promise((resolve) => {
      this.#closed = resolve;
      if (this.#state === 'closed') resolve();
      else this.#closeWhenSettled();
    });
  }

  async #readAcks(): Promise<void> {
    try {
      for (;;) {
        const messages = await this.#reader.readAnswers();
        if (messages === undefined) throw new ExchangeError('the member closed the connection');
        for (const message of messages) this.#handle(message);
      }
    } catch (error) {
      this.#fail(error);
    }
  }

  #handle(message: PipelineMessage): void {
    if (message.type === 'goodbye') {
      this.#goodbye = printable(message.reason.slice(0, reasonLimit));
      this.#closeWhenSettled();
    } else if (message.type === 'ack' && message.receivedBytes <= this.#sentBytes) {
      this.#acknowledge(message.receivedBytes);
    } else {
      throw new ExchangeError(`the member sent an unexpected ${message.type} message`);
    }
  }

  #acknowledge(receivedBytes: number): void {
    if (receivedBytes <= this.#acknowledgedBytes) return;
    this.#acknowledgedBytes = receivedBytes;
    this.#quietMs = 0;
    this.#settleAcknowledged();
  }

  /**
   * A peer can acknowledge what it hasn't read. If that frame were settled, its payload would be
   * freed during the write, and the peer would receive whatever takes its place in memory.
   */
  #settleAcknowledged(): void {
    const settledBytes = Math.min(this.#acknowledgedBytes, this.#writtenBytes);
    const frames = this.#unacknowledged;
    const count = frames.findLastIndex(({ endBytes }) => endBytes <= settledBytes) + 1;
    for (const { settle } of frames.splice(0, count)) settle(undefined);
    if (this.#state === 'closing') this.#closeWhenSettled();
  }

  #scheduleTick(): void {
    const { world } = this.#parts;
    world.at(world.nowMs() + tickMs, () => this.#tick());
  }

  #tick(): void {
    this.#quietMs += tickMs;
    if (this.#unacknowledged.length === 0) {
      if (this.#quietMs > idleLimitMs) this.#end();
    } else if (this.#quietMs > silenceLimitMs) {
      const reason = `the member acknowledged nothing for ${silenceLimitMs / 1_000} s`;
      this.#end({ reason, fate: 'unacknowledged' });
    }
    if (this.#state !== 'closed') this.#scheduleTick();
  }

  #closeWhenSettled(): void {
    if (this.#unacknowledged.length === 0) this.#end();
    else if (this.#state === 'open') this.#setState('closing');
  }

  #fail(error: unknown): void {
    if (!isStreamFailure(error)) throw error;
    const hasAnswered = this.#reader.receivedBytes > 0 || error instanceof DecodeError;
    const reason = this.#goodbye ?? printable(error.message);
    this.#end({ reason, fate: hasAnswered ? 'unacknowledged' : 'ignored' });
  }

  #end(failure?: Failure): void {
    if (this.#state === 'closed') return;
    this.#failure = failure;
    this.#setState('closed');
    this.#connection.destroy();
    for (const { settle } of this.#unacknowledged.splice(0)) settle(failure);
    this.#closed();
  }

  #setState(state: 'closing' | 'closed'): void {
    this.#state = state;
    this.#parts.closing();
  }
}

function* inGroups(pieces: Iterable<Uint8Array>): Generator<Uint8Array[]> {
  const group: Uint8Array[] = [];
  for (const piece of pieces) {
    group.push(piece);
    if (piece.length > groupBytes) yield group.splice(0);
  }
  if (group.length > 0) yield group;
}
