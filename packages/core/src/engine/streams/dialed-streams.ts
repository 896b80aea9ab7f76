import { printable } from '../../common/printable.js';
import { withRemedy } from '../../common/remedy.js';
import { type Connection, ConnectionError } from '../../net/connection.js';
import type { TransportInput } from '../../serf/input.js';
import { DecodeError, type DecodeErrorCode } from '../../wire/decode-error.js';
import type { Endpoint } from '../../wire/endpoint.js';
import { freeBytes } from '../../wire/free-bytes.js';
import { encodeMessage } from '../../wire/message-codec.js';
import type { Ping, PushPullState } from '../../wire/messages.js';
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
  ForeignPeerError,
  isStreamFailure,
  type StreamOptions,
  type StreamParts,
  sealState,
  yieldIfLarge,
} from './exchanges.js';
import { StreamSlots } from './stream-slots.js';

/** Handles outbound streams. Each carries one request and its response (protocol/wire §10.3). */
export class DialedStreams {
  readonly #options: StreamOptions;
  readonly #world: StreamParts['world'];
  readonly #feed: (input: TransportInput) => void;
  readonly #exchanges: Exchanges;
  readonly #parts: StreamParts;
  readonly #userStreams = new StreamSlots({ total: 64, perHost: 16 });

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
   * Sends a Serf message on a stream of its own, which is how Serf members receive it. Rejects with
   * a ConnectionError.
   */
  sendUser(to: Endpoint, message: Uint8Array, deadlineMs: number): Promise<void> {
    return this.#userStreams.run(to.host, async () => {
      const leftMs = deadlineMs - this.#world.nowMs();
      if (leftMs <= 0) throw new ConnectionError('it could not be sent in time');
      const connection = await this.#world.dial(to, leftMs);
      try {
        await this.#writeUser(connection, message);
      } catch (error) {
        connection.destroy();
        throw error;
      }
      connection.finish();
    });
  }

  async #writeUser(connection: Connection, message: Uint8Array): Promise<void> {
    const { seal } = this.#options;
    if (message.length <= compressedLimitBytes)
      return connection.write(sealStream(encodeStreamUser(message), seal, 'dialed'));
    for (const piece of streamPieces(streamUserParts(message), seal, 'dialed')) {
      await connection.write(piece);
      if (piece !== message) freeBytes(piece);
    }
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
      const remedy = foreignPeerRemedies[cause.code];
      if (remedy === undefined) throw new ExchangeError(printable(cause.message), { cause });
      throw withRemedy(new ForeignPeerError(printable(cause.message), { cause }), remedy);
    }
  }
}

const noCommonKey =
  'this node shares no encryption key with the cluster; configure it with one of the cluster keys';

const foreignPeerRemedies: { readonly [code in DecodeErrorCode]?: string } = {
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
    new ForeignPeerError(
      'EOF (closed without a response: the peer has a different label or key, or is not a Serf node)',
    ),
    'all members need the same key and the same label',
  );
}
