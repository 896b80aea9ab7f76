import { joinHostPort } from '../../common/host-port.js';
import { printable } from '../../common/printable.js';
import type { Connection } from '../../net/connection.js';
import { DecodeError } from '../../wire/decode-error.js';
import { foreignProtocolOf } from '../../wire/foreign-protocol.js';
import { encodeMessage } from '../../wire/message-codec.js';
import type { Ping, PushPullState } from '../../wire/messages.js';
import type { Hello } from '../../wire/pipeline-messages.js';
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
  type StreamOptions,
  type StreamParts,
  sealState,
  yieldIfLarge,
} from './exchanges.js';

/**
 * Maximum number of concurrent inbound streams. At the limit, a new stream evicts the oldest one
 * with an incomplete request, or is closed if there is none.
 */
export const acceptedLimit = 512;

/** Maximum number of concurrent inbound push/pulls (protocol/wire §12). */
export const exchangeLimit = 127;

/** Maximum total size of incomplete messages on inbound streams. */
const acceptedBytesLimit = 64 * 1024 * 1024;

/** Maximum number of warnings about other protocols. After that, such streams are only counted. */
export const foreignWarningLimit = 32;

/** Takes over a stream that has sent a hello. `trailing` are the bytes that came with it. */
export type TakePipeline = (connection: Connection, hello: Hello, trailing: Uint8Array) => void;

/**
 * Handles inbound streams. Each carries one request and at most one response (protocol/wire §10.2),
 * unless a tserf member opens a pipeline (protocol/wire §10.5).
 */
export class AcceptedStreams {
  readonly #options: StreamOptions;
  readonly #parts: StreamParts;
  readonly #exchanges: Exchanges;
  readonly #takePipeline: TakePipeline;
  readonly #accepted = new Set<Connection>();
  /**
   * Bytes received for each incomplete request, oldest first. Anyone can send an incomplete request
   * without a key, so these must not be able to crowd out real members.
   */
  readonly #incomplete = new Map<Connection, number>();
  /** Each is logged once. */
  readonly #foreignWarnings = new Set<string>();
  #acceptedExchanges = 0;
  #acceptedBytes = 0;

  constructor(
    options: StreamOptions,
    parts: StreamParts,
    exchanges: Exchanges,
    takePipeline: TakePipeline,
  ) {
    this.#options = options;
    this.#parts = parts;
    this.#exchanges = exchanges;
    this.#takePipeline = takePipeline;
  }

  /** Responds to a stream's request and closes it. Errors of the peer never make this reject. */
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
      const decoder = new StreamDecoder(this.#options.seal, 'accepting');
      const request = await this.#readRequest(connection, decoder);
      if (request === undefined) connection.destroy();
      else await this.#answer(connection, request, decoder.trailing);
    } catch (error) {
      await this.#refuse(connection, error);
    } finally {
      this.#accepted.delete(connection);
    }
  }

  /** Resolves to `undefined` when the request is incomplete or no gossip, or its stream was dropped. */
  async #readRequest(
    connection: Connection,
    decoder: StreamDecoder,
  ): Promise<StreamMessage | undefined> {
    let bytes = 0;
    this.#incomplete.set(connection, bytes);
    try {
      for (;;) {
        const chunk = await connection.read(decoder.missingBytes);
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

  async #answer(
    connection: Connection,
    request: StreamMessage,
    trailing: Uint8Array,
  ): Promise<void> {
    switch (request.type) {
      case 'user':
        if (request.body.length > 0)
          this.#parts.feed({
            type: 'message',
            message: request,
            from: connection.remote,
            via: 'stream',
          });
        connection.destroy();
        break;
      case 'hello':
        this.#takePipeline(connection, request.hello, trailing);
        break;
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
