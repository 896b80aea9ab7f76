import { setImmediate as nextTurn } from 'node:timers/promises';
import { joinHostPort } from '../../common/host-port.js';
import { printable } from '../../common/printable.js';
import type { Connection } from '../../net/connection.js';
import { DecodeError } from '../../wire/decode-error.js';
import { foreignProtocolOf } from '../../wire/foreign-protocol.js';
import { encodeMessage } from '../../wire/message-codec.js';
import type { Ping, PushPullState } from '../../wire/messages.js';
import {
  encodeErrorReply,
  StreamDecodeError,
  StreamDecoder,
  type StreamMessage,
  sealStream,
} from '../../wire/stream.js';
import {
  ExchangeError,
  type Exchanges,
  isStreamFailure,
  maxUserStreamMs,
  type StreamOptions,
  type StreamParts,
  sealState,
  yieldIfLarge,
} from './exchanges.js';
import { keptIdleMs, keptLimit } from './kept-streams.js';

/**
 * Maximum number of concurrent inbound streams. At the limit, a new stream evicts the oldest one
 * with an incomplete request, or is closed if there is none.
 */
export const acceptedLimit = 512;

/** Maximum number of concurrent inbound push/pulls (protocol/wire §12). */
export const exchangeLimit = 127;

/** Maximum total size of incomplete messages on inbound streams. */
const acceptedBytesLimit = 64 * 1024 * 1024;

/**
 * How long a kept stream waits for its next message. By then, the sender has closed it or given up
 * on the message, so this side never closes a stream that is in use.
 */
const keptWaitMs = keptIdleMs + maxUserStreamMs;

/** Maximum number of warnings about other protocols. After that, such streams are only counted. */
export const foreignWarningLimit = 32;

type UserMessage = Extract<StreamMessage, { type: 'user' }>;

/**
 * Handles inbound streams. Each carries one request and at most one response (protocol/wire §10.2),
 * unless a tserf member asks to keep it open (protocol/wire §10.5).
 */
export class AcceptedStreams {
  readonly #options: StreamOptions;
  readonly #parts: StreamParts;
  readonly #exchanges: Exchanges;
  readonly #accepted = new Set<Connection>();
  readonly #kept = new Set<Connection>();
  /**
   * Bytes received for each incomplete request, oldest first. Anyone can send an incomplete request
   * without a key, so these must not be able to crowd out real members.
   */
  readonly #incomplete = new Map<Connection, number>();
  /** Each is logged once. */
  readonly #foreignWarnings = new Set<string>();
  /** Resolves when the last kept stream in line may read its message. */
  #lastTurn: Promise<void> = Promise.resolve();
  #acceptedExchanges = 0;
  #acceptedBytes = 0;

  constructor(options: StreamOptions, parts: StreamParts, exchanges: Exchanges) {
    this.#options = options;
    this.#parts = parts;
    this.#exchanges = exchanges;
  }

  /**
   * Responds to a stream's requests and closes it. Errors caused by the peer never make this
   * reject.
   */
  async accept(connection: Connection): Promise<void> {
    if (this.#accepted.size >= acceptedLimit) {
      const [oldest = connection] = this.#incomplete.keys();
      this.#drop(oldest);
      if (oldest === connection) return;
    }
    const { log } = this.#parts;
    const from = joinHostPort(connection.remote.host, connection.remote.port);
    log.write({
      level: 'DEBUG',
      text: `memberlist: Stream connection from=${from}`,
      limit: 'stream',
    });
    this.#accepted.add(connection);
    try {
      let isKept = await this.#serve(connection);
      while (isKept) isKept = await this.#serveNext(connection);
    } catch (error) {
      await this.#refuse(connection, error);
    } finally {
      this.#accepted.delete(connection);
      this.#kept.delete(connection);
    }
  }

  /** Handles one request, and resolves to whether the stream stays open for another. */
  async #serve(connection: Connection, firstChunk?: Uint8Array): Promise<boolean> {
    const request = await this.#readRequest(connection, firstChunk);
    if (request?.type === 'user') return this.#takeUser(connection, request);
    if (request === undefined) connection.destroy();
    else await this.#answer(connection, request);
    return false;
  }

  /** An idle stream has no incomplete request, so it is never evicted. */
  async #serveNext(connection: Connection): Promise<boolean> {
    connection.expireAfter(keptWaitMs);
    const firstChunk = await connection.read();
    if (firstChunk === undefined) {
      connection.destroy();
      return false;
    }
    // Node.js accepts one connection per event loop iteration. Kept streams take turns at the same
    // pace, so that a busy node still gets to new streams, packets and timers.
    this.#lastTurn = this.#lastTurn.then(() => nextTurn());
    await this.#lastTurn;
    connection.expireAfter(this.#options.streamTimeoutMs);
    return this.#serve(connection, firstChunk);
  }

  /** Resolves to `undefined` when the request is incomplete or no gossip, or its stream was dropped. */
  async #readRequest(
    connection: Connection,
    firstChunk: Uint8Array | undefined,
  ): Promise<StreamMessage | undefined> {
    const decoder = new StreamDecoder(this.#options.seal, 'accepting');
    let bytes = 0;
    this.#incomplete.set(connection, bytes);
    try {
      for (;;) {
        const chunk =
          bytes === 0 && firstChunk ? firstChunk : await connection.read(decoder.missingBytes);
        if (!this.#incomplete.has(connection)) return undefined;
        if (chunk === undefined) {
          if (decoder.end() === 'truncated')
            this.#parts.metrics.add('refused_stream', 1, 'TRUNCATED');
          return undefined;
        }
        const foreign = bytes === 0 ? foreignProtocolOf(chunk) : undefined;
        if (foreign !== undefined) {
          this.#noteForeign(foreign, connection);
          return undefined;
        }
        bytes += chunk.length;
        this.#acceptedBytes += chunk.length;
        this.#incomplete.set(connection, bytes);
        for (const oldest of this.#incomplete.keys()) {
          if (this.#acceptedBytes <= acceptedBytesLimit) break;
          this.#drop(oldest);
          if (oldest === connection) return undefined;
        }
        const message = decoder.push(chunk);
        if (message === undefined) continue;
        const nowMs = this.#parts.world.nowMs();
        this.#parts.keyWatch?.opened(connection.remote, nowMs);
        if (message.type === 'pushPull') this.#parts.metrics.add('memberlist.size.remote', bytes);
        return message;
      }
    } finally {
      this.#endRequest(connection);
    }
  }

  #noteForeign(what: string, { remote }: Connection): void {
    this.#parts.metrics.add('refused_stream', 1, 'NOT_GOSSIP');
    const text = `memberlist: ${remote.host} has sent ${what} to the gossip port (if it is a health check, point it at the app's port or at the agent's 'health_addr'; further ones are not logged)`;
    const warnings = this.#foreignWarnings;
    if (warnings.has(text) || warnings.size >= foreignWarningLimit) return;
    warnings.add(text);
    this.#parts.log.write({ level: 'WARN', text });
  }

  #endRequest(connection: Connection): void {
    this.#acceptedBytes -= this.#incomplete.get(connection) ?? 0;
    this.#incomplete.delete(connection);
  }

  #drop(connection: Connection): void {
    this.#parts.metrics.add('dropped_streams');
    this.#endRequest(connection);
    this.#accepted.delete(connection);
    connection.destroy();
  }

  /** Passes a message to the core, and resolves to whether its stream is kept. */
  async #takeUser(connection: Connection, { body, receipt }: UserMessage): Promise<boolean> {
    if (body.length > 0) {
      const message = { type: 'user', body } as const;
      this.#parts.feed({ type: 'message', message, from: connection.remote, via: 'stream' });
    }
    const hasRoom = this.#kept.has(connection) || this.#kept.size < keptLimit;
    if (receipt === undefined || !hasRoom) {
      connection.destroy();
      return false;
    }
    this.#kept.add(connection);
    const ack = encodeMessage({ type: 'ack', sequence: receipt, payload: undefined });
    const seal = { ...this.#options.seal, compression: false };
    await connection.write(sealStream(ack, seal, 'accepted'));
    return true;
  }

  async #answer(
    connection: Connection,
    request: Exclude<StreamMessage, UserMessage>,
  ): Promise<void> {
    switch (request.type) {
      case 'pushPull':
        await this.#answerPushPull(connection, request.state);
        break;
      case 'ping':
        await this.#answerPing(connection, request.ping);
        break;
      case 'ack':
      case 'error':
        this.#warn('ERR', `Received invalid msgType (${request.type})`, connection);
        connection.destroy();
        break;
      default:
        request satisfies never;
    }
  }

  async #answerPushPull(connection: Connection, state: PushPullState): Promise<void> {
    if (this.#acceptedExchanges >= exchangeLimit) {
      this.#parts.metrics.add('dropped_push_pulls');
      this.#warn('ERR', 'Too many pending push/pull requests', connection);
      connection.destroy();
      return;
    }
    const id = this.#exchanges.open();
    this.#acceptedExchanges += 1;
    try {
      await yieldIfLarge(state);
      const from = connection.remote;
      const exchange = this.#exchanges.feed(id, {
        type: 'pushPullRequest',
        exchange: id,
        state,
        from,
      });
      if (exchange.state !== undefined) {
        await yieldIfLarge(exchange.state);
        const answer = await sealState(exchange.state, this.#options.seal, 'accepted');
        this.#parts.metrics.set('memberlist.size.local', answer.length);
        await connection.write(answer);
      }
      connection.finish();
      await exchange.merged;
      if (exchange.refusal !== undefined) {
        const refusal = printable(exchange.refusal);
        this.#warn('ERR', `Failed push/pull merge: ${refusal}`, connection);
      }
    } finally {
      this.#acceptedExchanges -= 1;
      this.#exchanges.close(id);
    }
  }

  async #answerPing(connection: Connection, ping: Ping): Promise<void> {
    if (ping.node !== '' && ping.node !== this.#options.node) {
      const text = `memberlist: Got ping for unexpected node ${printable(ping.node)} ${fromOf(connection)}`;
      this.#parts.log.write({ level: 'WARN', text, limit: 'wrongPing', lasting: true });
      connection.destroy();
      return;
    }
    const ack = { type: 'ack', sequence: ping.sequence, payload: undefined } as const;
    await connection.write(this.#sealed(encodeMessage(ack)));
    connection.finish();
  }

  async #refuse(connection: Connection, error: unknown): Promise<void> {
    if (!isStreamFailure(error)) {
      connection.destroy();
      throw error;
    }
    if (error instanceof DecodeError) {
      const { metrics, keyWatch, world } = this.#parts;
      metrics.add('refused_stream', 1, error.code);
      if (error.code === 'WRONG_KEY') keyWatch?.failed(connection.remote, world.nowMs());
      this.#warn('ERR', `failed to receive: ${printable(error.message)}`, connection);
    } else if (error instanceof ExchangeError) {
      this.#warn('ERR', error.message, connection);
    }
    if (!(error instanceof StreamDecodeError && error.replyDue)) {
      connection.destroy();
      return;
    }
    const reply = this.#sealed(encodeErrorReply(error.message));
    await connection.write(reply).then(
      () => connection.finish(),
      () => connection.destroy(),
    );
  }

  #warn(level: 'WARN' | 'ERR', text: string, connection: Connection): void {
    const line = `memberlist: ${text} ${fromOf(connection)}`;
    this.#parts.log.write({ level, text: line, limit: 'refused stream' });
  }

  #sealed(message: Uint8Array): Uint8Array {
    return sealStream(message, this.#options.seal, 'accepted');
  }
}

function fromOf({ remote }: Connection): string {
  return `from=${joinHostPort(remote.host, remote.port)}`;
}
