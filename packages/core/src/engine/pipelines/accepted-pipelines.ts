import { joinHostPort } from '../../common/host-port.js';
import { printable } from '../../common/printable.js';
import { type Connection, ConnectionError } from '../../net/connection.js';
import { DecodeError } from '../../wire/decode-error.js';
import { type Endpoint, endpointOf } from '../../wire/endpoint.js';
import { memberNameProblem } from '../../wire/member-name.js';
import { type DecodedFrame, encodeFrame } from '../../wire/pipeline-frames.js';
import { type AcceptorMessage, type Hello, pipelineVersion } from '../../wire/pipeline-messages.js';
import type { StreamOptions, StreamParts } from '../streams/exchanges.js';
import { PipelineReader } from './pipeline-reader.js';

/** The dialer of a pipeline, as it describes itself. */
export interface Peer {
  readonly node: string;
  readonly endpoint: Endpoint;
}

/** Receives what arrives through pipelines. */
export interface PipelineListener {
  /** Resolves when the messages of a new pipeline may be handled. */
  admit(peer: Peer): Promise<void>;
  /** Takes ownership of a frame. Returns false if there is no room for it. */
  receive(frame: DecodedFrame, peer: Peer): boolean;
}

export const acceptedPipelineLimits = {
  /** Beyond this many pipelines, the dialer is asked to close a new one after its first frames. */
  lasting: 256,
  /** Beyond this many, the one that has gone longest without a message is closed. */
  total: 1_024,
  /** Watch streams have a limit of their own, so that other pipelines can't crowd them out. */
  watches: 64,
  /** The total size of incomplete frames. */
  pendingBytes: 64 * 1_024 * 1_024,
};

/** Acks are delayed so that one covers many frames. The first one of a pipeline isn't. */
export const ackDelayMs = 20;

/** Frames of this total size are acknowledged at once, because they occupy the dialer's queue. */
export const promptAckBytes = 256 * 1_024;

/** The dialer closes an unused pipeline long before this, so this side never closes one in use. */
const idleLimitMs = 60_000;

/**
 * Lets the operating system close the stream of a watcher that has vanished. It sends no goodbye
 * then, so this is far longer than the watcher's own interval.
 */
const watchKeepAliveMs = 600_000;

/** Handles inbound pipelines (protocol/wire §10.5). */
export class AcceptedPipelines {
  readonly #options: StreamOptions;
  readonly #parts: StreamParts;
  readonly #listener: PipelineListener;
  /** Least recently used first. */
  readonly #pipelines = new Set<AcceptedPipeline>();
  readonly #watches = new Set<AcceptedPipeline>();
  #pendingBytes = 0;

  constructor(options: StreamOptions, parts: StreamParts, listener: PipelineListener) {
    this.#options = options;
    this.#parts = parts;
    this.#listener = listener;
  }

  /** Serves a pipeline until it ends. Errors of the peer never make this reject. */
  async serve(connection: Connection, hello: Hello, trailing: Uint8Array): Promise<void> {
    const pipeline = new AcceptedPipeline(connection, this.#options, this.#parts);
    const open = hello.isWatch ? this.#watches : this.#pipelines;
    const endpoint = endpointOf(hello.address, hello.port);
    const refusal = this.#refusalOf(hello);
    if (refusal !== undefined || endpoint === undefined) {
      pipeline.close(refusal ?? 'the hello has no valid address');
      return;
    }
    const { total, watches } = acceptedPipelineLimits;
    this.#makeRoom(open, hello.isWatch ? watches : total);
    open.add(pipeline);
    try {
      if (hello.isWatch) await this.#beWatched(pipeline, connection);
      else await this.#receive(pipeline, { node: hello.from, endpoint }, trailing);
      pipeline.close('the pipeline has ended');
    } catch (error) {
      if (!(error instanceof DecodeError || error instanceof ConnectionError)) throw error;
      if (error instanceof DecodeError) this.#logRefusal(error, connection);
      pipeline.close(`the member could not read the pipeline: ${error.message}`);
    } finally {
      open.delete(pipeline);
      this.#countPending(pipeline, 0);
    }
  }

  /** Tells all dialers that this node is about to stop on purpose. */
  sayGoodbye(): void {
    for (const pipeline of [...this.#pipelines, ...this.#watches])
      pipeline.sayGoodbye('the member has left');
  }

  #refusalOf({ version, node, from }: Hello): string | undefined {
    if (version !== pipelineVersion)
      return `the member supports only version ${pipelineVersion} of pipelines`;
    if (node !== this.#options.node) return 'another node has the address of the member';
    if (memberNameProblem(from) !== undefined) return 'the hello has no valid name';
    return undefined;
  }

  /** Refusing the newcomer instead would let idle connections lock all members out. */
  #makeRoom(open: Set<AcceptedPipeline>, limit: number): void {
    const [first] = open;
    if (first === undefined || open.size < limit) return;
    open.delete(first);
    this.#drop(first, 'the member has too many open connections');
  }

  /** A watcher sends nothing after its hello, so anything that arrives ends the stream. */
  async #beWatched(pipeline: AcceptedPipeline, connection: Connection): Promise<void> {
    connection.expireAfter(Number.POSITIVE_INFINITY);
    connection.keepAlive(watchKeepAliveMs);
    pipeline.acknowledge();
    await connection.read();
  }

  async #receive(pipeline: AcceptedPipeline, peer: Peer, trailing: Uint8Array): Promise<void> {
    const { reader } = pipeline;
    if (this.#pipelines.size > acceptedPipelineLimits.lasting)
      pipeline.sayGoodbye('the member has too many open connections');
    pipeline.extendDeadline();
    await this.#listener.admit(peer);
    let frames: DecodedFrame[] | undefined = reader.decode(trailing);
    for (; frames !== undefined && !pipeline.isClosed; frames = await reader.read()) {
      for (const frame of frames) {
        const stray = frame.messages.find(({ type }) => type === 'ack' || type === 'goodbye');
        if (stray !== undefined)
          throw new DecodeError('UNKNOWN_TYPE', `unexpected ${stray.type} in a pipeline`);
        if (!this.#listener.receive(frame, peer))
          return this.#drop(pipeline, "the member's application is not keeping up");
      }
      pipeline.handled();
      if (frames.length > 0 && this.#pipelines.delete(pipeline)) this.#pipelines.add(pipeline);
      this.#countPending(pipeline, reader.pendingBytes);
      if (this.#pendingBytes > acceptedPipelineLimits.pendingBytes) this.#dropLargest();
    }
  }

  #countPending(pipeline: AcceptedPipeline, bytes: number): void {
    this.#pendingBytes += bytes - pipeline.countedBytes;
    pipeline.countedBytes = bytes;
  }

  #dropLargest(): void {
    const largest = [...this.#pipelines].reduce((one, other) =>
      other.countedBytes > one.countedBytes ? other : one,
    );
    this.#drop(largest, 'the member is receiving too many large messages');
  }

  #drop(pipeline: AcceptedPipeline, reason: string): void {
    this.#parts.metrics.add('dropped_streams');
    this.#countPending(pipeline, 0);
    pipeline.close(reason);
  }

  #logRefusal({ message }: DecodeError, { remote }: Connection): void {
    const from = joinHostPort(remote.host, remote.port);
    const text = `memberlist: failed to receive: ${printable(message)} from=${from}`;
    this.#parts.log.write({ level: 'ERR', text, limit: 'refused stream' });
  }
}

/** The accepting side of one pipeline. */
class AcceptedPipeline {
  readonly reader: PipelineReader;
  /** This pipeline's share of the total size of incomplete frames. */
  countedBytes = 0;
  readonly #connection: Connection;
  readonly #options: StreamOptions;
  readonly #parts: StreamParts;
  #handledBytes = 0;
  #acknowledgedBytes = 0;
  /** The bytes of complete frames that had been read at the last ack. */
  #acknowledgedFrameBytes = 0;
  #isAckDue = false;
  /** Number of writes in progress. They only take long if the peer doesn't read. */
  #writes = 0;
  #isClosed = false;

  constructor(connection: Connection, options: StreamOptions, parts: StreamParts) {
    this.reader = new PipelineReader(connection, options.seal, parts);
    this.#connection = connection;
    this.#options = options;
    this.#parts = parts;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  extendDeadline(): void {
    this.#connection.expireAfter(idleLimitMs);
  }

  /** Called when the messages in all bytes that were read so far have been handled. */
  handled(): void {
    this.#handledBytes = this.reader.receivedBytes;
    if (this.#handledBytes === this.#acknowledgedBytes) return;
    const isLarge = this.#frameBytes - this.#acknowledgedFrameBytes >= promptAckBytes;
    if (this.#acknowledgedBytes === 0 || isLarge) this.#acknowledgeProgress();
    else if (!this.#isAckDue) this.#acknowledgeLater();
  }

  acknowledge(): void {
    this.#write([this.#ack()]);
  }

  sayGoodbye(reason: string): void {
    this.#write([this.#ack(), { type: 'goodbye', reason }]);
  }

  /** Says goodbye and closes the stream. Idempotent. */
  close(reason: string): void {
    this.sayGoodbye(reason);
    if (!this.#isClosed) this.#connection.finish();
    this.#isClosed = true;
  }

  #acknowledgeLater(): void {
    const { world } = this.#parts;
    this.#isAckDue = true;
    world.at(world.nowMs() + ackDelayMs, () => {
      this.#isAckDue = false;
      this.#acknowledgeProgress();
    });
  }

  #acknowledgeProgress(): void {
    // Acks must not pile up for a peer that doesn't read them.
    if (this.#isClosed || this.#writes > 1) return;
    this.extendDeadline();
    this.acknowledge();
  }

  get #frameBytes(): number {
    return this.reader.receivedBytes - this.reader.pendingBytes;
  }

  #ack(): AcceptorMessage {
    this.#acknowledgedFrameBytes = this.#frameBytes;
    this.#acknowledgedBytes = this.#handledBytes;
    return { type: 'ack', receivedBytes: this.#handledBytes };
  }

  /** A write only fails if the stream has failed, which the reading side reports. */
  #write(messages: readonly AcceptorMessage[]): void {
    if (this.#isClosed) return;
    const written = (): void => {
      this.#writes -= 1;
    };
    for (const piece of encodeFrame(messages, this.#options.seal).pieces) {
      this.#writes += 1;
      this.#connection.write(piece).then(written, written);
    }
  }
}
