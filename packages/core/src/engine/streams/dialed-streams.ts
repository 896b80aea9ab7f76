import { joinHostPort } from '../../common/host-port.js';
import { printable } from '../../common/printable.js';
import { withRemedy } from '../../common/remedy.js';
import { within } from '../../common/timer.js';
import { type Connection, ConnectionError } from '../../net/connection.js';
import type { TransportInput } from '../../serf/input.js';
import { DecodeError, type DecodeErrorCode } from '../../wire/decode-error.js';
import type { Endpoint } from '../../wire/endpoint.js';
import { freeBytes } from '../../wire/free-bytes.js';
import { encodeMessage } from '../../wire/message-codec.js';
import type { Ping, PushPullState } from '../../wire/messages.js';
import { serfMessageType } from '../../wire/serf-messages.js';
import {
  encodeStreamUser,
  StreamDecoder,
  type StreamMessage,
  sealStream,
  streamPieces,
  streamUserParts,
} from '../../wire/stream.js';
import {
  compressedLimitBytes,
  ExchangeError,
  type Exchanges,
  isStreamFailure,
  maxUserStreamMs,
  type StreamOptions,
  type StreamParts,
  sealState,
  yieldIfLarge,
} from './exchanges.js';
import { type KeptStream, KeptStreams } from './kept-streams.js';
import { UserStreamQueue } from './user-stream-queue.js';

/** A Serf message for one member, without memberlist's type byte. */
export interface UserStream {
  readonly to: Endpoint;
  readonly node: string;
  /** The buffer of a large query response is freed after sending. */
  readonly message: Uint8Array;
  /** The message is useless after this time. */
  readonly deadlineMs: number;
}

/**
 * How long a message that was sent keeps its place in the queue while it waits for a receipt. This
 * makes a burst share a few streams, and keeps a member that hangs from blocking the queue.
 */
const receiptPatienceMs = 100;

/** Far more than a receipt needs. Otherwise, a peer could fill this node's memory in its place. */
const receiptLimitBytes = 1_024;

/** A user message that was written to a stream. */
interface Written {
  /** Resolves to the reason if the message may have been lost. */
  readonly outcome: Promise<string | undefined>;
}

/**
 * Handles outbound streams. Each carries one request and its response (protocol/wire §10.3), except
 * that tserf members keep a stream open for further user messages (protocol/wire §10.5).
 */
export class DialedStreams {
  readonly #options: StreamOptions;
  readonly #world: StreamParts['world'];
  readonly #feed: (input: TransportInput) => void;
  readonly #exchanges: Exchanges;
  readonly #parts: StreamParts;
  readonly #userStreams = new UserStreamQueue();
  readonly #kept = new KeptStreams();

  constructor(options: StreamOptions, parts: StreamParts, exchanges: Exchanges) {
    this.#options = options;
    this.#parts = parts;
    this.#world = parts.world;
    this.#feed = parts.feed;
    this.#exchanges = exchanges;
  }

  /**
   * Exchanges states with `to`. `ignoreOld` drops user events from before the join. Rejects with a
   * ConnectionError or an ExchangeError.
   */
  async pushPull(to: Endpoint, join: boolean, ignoreOld: boolean): Promise<void> {
    const startMs = this.#world.nowMs();
    try {
      await this.#pushPull(to, join, ignoreOld);
    } finally {
      this.#parts.metrics.add('memberlist.pushPullNode', this.#world.nowMs() - startMs);
    }
  }

  async #pushPull(to: Endpoint, join: boolean, ignoreOld: boolean): Promise<void> {
    const connection = await this.#world.dial(to, this.#options.streamTimeoutMs);
    const id = this.#exchanges.open();
    try {
      const exchange = this.#exchanges.feed(id, { type: 'pushPullReady', exchange: id, join });
      if (exchange.state === undefined) throw new ExchangeError('this node has left the cluster');
      await yieldIfLarge(exchange.state);
      const request = await sealState(exchange.state, this.#options.seal, 'dialed');
      this.#parts.metrics.set('memberlist.size.local', request.length);
      await connection.write(request);
      const state = await this.#readAnswer(connection);
      await yieldIfLarge(state);
      this.#exchanges.feed(id, {
        type: 'pushPullAnswer',
        exchange: id,
        join,
        state,
        ignoreOld,
      });
      await exchange.merged;
      if (exchange.refusal !== undefined) throw new ExchangeError(exchange.refusal);
    } finally {
      this.#exchanges.close(id);
      connection.destroy();
    }
  }

  async #readAnswer(connection: Connection): Promise<PushPullState> {
    const answer = await this.#readAsDialer(connection);
    switch (answer.type) {
      case 'pushPull':
        return answer.state;
      case 'error':
        throw new ExchangeError(`remote error: ${printable(answer.error)}`);
      default:
        throw new ExchangeError(
          `expected a push/pull response, got a message of type ${answer.type}`,
        );
    }
  }

  /**
   * Sends a ping over a stream and reports to the core whether the ack arrived (protocol/wire
   * §10.3).
   */
  async probe(to: Endpoint, ping: Ping, deadlineMs: number): Promise<void> {
    const contact = await this.#pingOver(to, ping, deadlineMs);
    this.#feed({ type: 'streamProbeResult', sequence: ping.sequence, contact });
  }

  async #pingOver(to: Endpoint, ping: Ping, deadlineMs: number): Promise<boolean> {
    let connection: Connection | undefined;
    try {
      const leftMs = Math.max(0, deadlineMs - this.#world.nowMs());
      connection = await this.#world.dial(to, leftMs);
      await connection.write(sealStream(encodeMessage(ping), this.#options.seal, 'dialed'));
      const answer = await this.#readAsDialer(connection);
      return answer.type === 'ack' && answer.ack.sequence === ping.sequence;
    } catch (error) {
      if (!isStreamFailure(error)) throw error;
      return false;
    } finally {
      connection?.destroy();
    }
  }

  /**
   * Sends a message in the background, and logs and counts the outcome. Resolves to the error
   * message on failure.
   */
  async sendUser({ to, node, message, deadlineMs }: UserStream): Promise<string | undefined> {
    const { metrics, log } = this.#parts;
    const { length } = message;
    const where = `${printable(node)} (${joinHostPort(to.host, to.port)})`;
    const fail = (reason: string): string => {
      const text = `serf: Failed to send ${length} bytes to ${where} by stream: ${reason}`;
      log.write({ level: 'WARN', text, limit: 'user stream' });
      return reason;
    };
    const turn = this.#userStreams.acquire(to.host, length);
    if (turn === undefined) {
      metrics.add('dropped_user_streams');
      return fail('too many other messages are being sent');
    }
    const endMs = Math.min(deadlineMs, this.#world.nowMs() + maxUserStreamMs);
    await turn;
    let written: Written;
    try {
      written = await this.#send(to, message, endMs - this.#world.nowMs());
      await within(receiptPatienceMs, written.outcome, undefined);
    } catch (error) {
      if (!isStreamFailure(error)) throw error;
      written = { outcome: Promise.resolve(error.message) };
    } finally {
      this.#userStreams.release(to.host, length);
    }
    const reason = await written.outcome;
    metrics.add(reason === undefined ? 'sent_user_streams' : 'failed_user_streams');
    return reason === undefined ? undefined : fail(reason);
  }

  /** Writes a message to a kept stream or a new one. It is never written a second time. */
  async #send(to: Endpoint, message: Uint8Array, leftMs: number): Promise<Written> {
    if (leftMs <= 0) throw new ConnectionError('its deadline has passed');
    const reused = this.#kept.take(to, this.#world.nowMs());
    reused?.connection.expireAfter(leftMs);
    const connection = reused?.connection ?? (await this.#world.dial(to, leftMs));
    const stream = reused ?? this.#kept.add(to, connection);
    try {
      await this.#writeUser(connection, message, stream && nextReceipt(stream));
    } catch (error) {
      if (stream !== undefined) this.#kept.forget(stream);
      connection.destroy();
      throw error;
    }
    if (stream !== undefined) return { outcome: this.#awaitReceipt(stream) };
    connection.finish();
    return { outcome: Promise.resolve(undefined) };
  }

  /**
   * Keeps the stream if the receipt arrives. Only a peer that has sent one before must send it:
   * Serf members, and tserf members at their limit, take the first message and close the stream.
   */
  async #awaitReceipt(stream: KeptStream): Promise<string | undefined> {
    try {
      if ((await this.#readReceipt(stream.connection)) !== nextReceipt(stream))
        throw new ExchangeError('the member did not confirm that it received the message');
      this.#kept.keep(stream, this.#world.nowMs());
      return undefined;
    } catch (error) {
      this.#kept.forget(stream);
      stream.connection.destroy();
      if (!isStreamFailure(error)) throw error;
      return stream.receipts === 0 ? undefined : error.message;
    }
  }

  /** Resolves to the receipt's number, or to undefined if the peer sends anything else. */
  async #readReceipt(connection: Connection): Promise<number | undefined> {
    const decoder = new StreamDecoder(this.#options.seal, 'dialing');
    let bytes = 0;
    for (;;) {
      const chunk = await connection.read();
      if (chunk === undefined) return undefined;
      bytes += chunk.length;
      if (bytes > receiptLimitBytes) return undefined;
      const message = this.#readFrom(decoder, chunk, connection.remote);
      if (message !== undefined) return message.type === 'ack' ? message.ack.sequence : undefined;
    }
  }

  async #writeUser(
    connection: Connection,
    message: Uint8Array,
    receipt: number | undefined,
  ): Promise<void> {
    const { seal } = this.#options;
    if (message.length <= compressedLimitBytes)
      return connection.write(sealStream(encodeStreamUser(message, receipt), seal, 'dialed'));
    for (const piece of streamPieces(streamUserParts(message, receipt), seal, 'dialed')) {
      await connection.write(piece);
      if (piece !== message) freeBytes(piece);
    }
    // Free the buffer of a response, which has a single receiver. Keep the buffer of a query, which
    // may still have to be sent to other members.
    if (message[0] === serfMessageType.queryResponse) freeBytes(message);
  }

  async #readAsDialer(connection: Connection): Promise<StreamMessage> {
    const decoder = new StreamDecoder(this.#options.seal, 'dialing');
    let bytes = 0;
    for (;;) {
      const chunk = await connection.read(decoder.missingBytes);
      if (chunk === undefined) throw eofError(decoder.end());
      bytes += chunk.length;
      const message = this.#readFrom(decoder, chunk, connection.remote);
      if (message === undefined) continue;
      if (message.type === 'pushPull') {
        this.#parts.metrics.add('memberlist.size.remote', bytes);
      }
      return message;
    }
  }

  #readFrom(decoder: StreamDecoder, chunk: Uint8Array, from: Endpoint): StreamMessage | undefined {
    const { keyWatch } = this.#parts;
    try {
      const message = decoder.push(chunk);
      if (message !== undefined) keyWatch?.opened(from, this.#world.nowMs());
      return message;
    } catch (cause) {
      if (!(cause instanceof DecodeError)) throw cause;
      if (cause.code === 'WRONG_KEY') keyWatch?.failed(from, this.#world.nowMs());
      const error = new ExchangeError(printable(cause.message), { cause });
      throw withRemedy(error, decodeRemedies[cause.code]);
    }
  }
}

/** Receipts are numbered from 1, and start over at the limit of an ack's sequence number. */
function nextReceipt({ receipts }: KeptStream): number {
  return (receipts % 0xffff_ffff) + 1;
}

const noCommonKey =
  'this node shares no encryption key with the cluster; configure it with one of the cluster keys';

const decodeRemedies: { readonly [code in DecodeErrorCode]?: string } = {
  WRONG_KEY: noCommonKey,
  NOT_ENCRYPTED: noCommonKey,
  NO_KEYRING: noCommonKey,
  WRONG_LABEL: 'that node belongs to a different cluster; all members need the same label',
};

/**
 * A peer may close the stream without responding for several reasons, so the message lists the
 * likely ones.
 */
function eofError(end: 'complete' | 'empty' | 'truncated'): ExchangeError {
  if (end !== 'empty') return new ExchangeError('unexpected EOF');
  return withRemedy(
    new ExchangeError(
      'EOF (closed without a response: the peer has a different label or key, or is not a Serf node)',
    ),
    'all members need the same key and the same label',
  );
}
