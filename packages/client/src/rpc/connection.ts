import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { DecodeError } from '@msgpack/msgpack';
import { commandsWithReply, protocolVersion, refusals } from '../wire/commands.js';
import { encodeMessage, type Fields, text, unsigned64 } from '../wire/fields.js';
import { ObjectReader } from '../wire/object-reader.js';
import { readOwnerToken } from '../wire/owner-token.js';
import { clientClosed, RpcError } from '../wire/rpc-error.js';
import { defaultAddress, serviceSocketDir } from '../wire/sockets.js';
import { checkRequest } from './check-request.js';
import { dial, dialLocal } from './dial.js';
import { checkPortOwner } from './port-owner.js';
import { dialAsRoot } from './root-socket.js';

/**
 * A member list arrives as a single object, which is 7 MB for 10,000 members with maximum-size
 * tags.
 */
const objectLimitBytes = 64 * 1024 * 1024;

/** Serf's timeout for writing a request. Here it is reset whenever a write makes progress. */
const writeTimeoutMs = 10_000;

/**
 * A large request is written in slices, so that a slow link is not mistaken for a stalled agent.
 */
const sliceBytes = 64 * 1024;

/** Node.js fires a timer immediately if its delay exceeds this. */
const maxTimerMs = 2 ** 31 - 1;

/** Options that every request accepts. */
export interface CallOptions {
  /**
   * Aborts the wait and rejects with the signal's reason. The agent may still process the request.
   */
  readonly signal?: AbortSignal | undefined;
}

export interface OpenOptions extends CallOptions {
  readonly address: string | undefined;
  /** Used instead of `address`. The handshake must already be complete. */
  readonly stream?: Duplex | undefined;
  readonly authKey: string;
  readonly connectTimeoutMs: number;
  readonly replyTimeoutMs: number | undefined;
}

/**
 * An agent's response. `error` is empty on success. `reply` is undefined if the agent sent no body.
 */
export interface Answer {
  readonly error: string;
  readonly reply?: unknown;
}

/** Receives the records that an agent streams. */
export interface RecordSink {
  /** Handles one record. Returns `true` if it was the last one. */
  record(record: unknown): boolean;
  /** Called after a reconnect. Records may have been missed at this point. */
  gap?(): void;
  /**
   * Called when no more records will follow. `error` is undefined if the stream was stopped on
   * purpose.
   */
  end(error: Error | undefined): void;
}

/** Cancels a subscription and, if the protocol allows it, notifies the agent. Idempotent. */
export type Unsubscribe = () => Promise<void>;

/** Sends requests to an agent, over a single connection or across reconnects. */
export interface Link {
  /** Sends a request and resolves to the response, even if it is an error. */
  call(command: string, body?: unknown, options?: CallOptions): Promise<Answer>;
  /**
   * Subscribes to a stream of records. Once the agent has accepted, resolves to a function that
   * unsubscribes. Otherwise rejects with a `REFUSED` RpcError. Records may arrive before the
   * promise resolves.
   */
  subscribe(
    command: string,
    body: unknown,
    sink: RecordSink,
    options?: CallOptions,
  ): Promise<Unsubscribe>;
  /** Closes the connection, which rejects pending requests and ends subscriptions. Idempotent. */
  close(): Promise<void>;
}

/** A pending request or an active subscription. */
interface Pending {
  readonly command: string;
  /** Called with the first response. */
  answer(answer: Answer): void;
  /**
   * Called when no response or further records will arrive. `error` is undefined if the client was
   * closed.
   */
  fail(error: Error | undefined): void;
  /** Set for subscriptions. */
  readonly sink?: RecordSink;
  isAnswered?: boolean;
}

/** A header whose body has not arrived yet. */
interface ExpectedBody {
  readonly seq: number;
  readonly error: string;
  /** Undefined if the body should be discarded. */
  readonly waiting: Pending | undefined;
}

/** Error replies with these messages never have a body, regardless of the command. */
const bodilessRefusals: ReadonlySet<string> = new Set([
  refusals.authRequired,
  refusals.handshakeRequired,
  refusals.unsupportedCommand,
]);

/**
 * A single connection. Dispatches each incoming object to its request or subscription (protocol/rpc
 * §16).
 */
export class Connection implements Link {
  readonly #socket: Duplex;
  readonly #replyTimeoutMs: number | undefined;
  #resolveEnded = () => {};
  /** Resolves when the connection has closed, for any reason. */
  readonly ended = new Promise<void>((resolve) => {
    this.#resolveEnded = resolve;
  });
  readonly #waiting = new Map<number, Pending>();
  #expected: ExpectedBody | undefined;
  #lastSeq = 0;
  readonly #reader = new ObjectReader(objectLimitBytes);

  /** Defined while slices are waiting to be written. */
  #stopWriteTimer: (() => void) | undefined;

  private constructor(socket: Duplex, replyTimeoutMs: number | undefined) {
    this.#socket = socket;
    this.#replyTimeoutMs = replyTimeoutMs;
    socket.on('data', (chunk) => this.#receive(chunk));
    socket.on('end', () => this.#fail(clientClosed()));
    socket.on('close', () => this.#fail(clientClosed()));
    // A `close` event follows and fails all requests.
    socket.on('error', () => {});
  }

  /** Connects and authenticates. */
  static async open(options: OpenOptions): Promise<Connection> {
    const { address, authKey, signal, connectTimeoutMs, replyTimeoutMs, stream } = options;
    signal?.throwIfAborted();
    // The kernel still accepts connections for a suspended agent, so the timeout covers the
    // handshake.
    const attempt = new AbortController();
    const late = timeout(`no reply within ${connectTimeoutMs} ms`);
    const stop = limit({ signal, timeoutMs: connectTimeoutMs }, (reason = late) =>
      attempt.abort(reason),
    );
    let connection: Connection | undefined;
    const greet = async (socket: Socket) => {
      const before = connection;
      connection = new Connection(socket, replyTimeoutMs);
      await before?.close();
      throwIfRefused(await connection.call('handshake', { Version: protocolVersion }, attempt));
      return connection;
    };
    try {
      let ownerToken: string | undefined;
      if (stream !== undefined) connection = new Connection(stream, replyTimeoutMs);
      else {
        const local = await dialLocal(address, attempt.signal);
        const socket = local ?? (await dial(address ?? defaultAddress, attempt.signal));
        connection = await greet(socket);
        // Look for the Unix socket again, in case the agent was still starting up. An agent opens
        // its TCP port first, but doesn't respond on it until the Unix socket exists.
        let opened = local ? undefined : await dialLocal(address, attempt.signal);
        if (!local && !opened) {
          if (address === undefined) await checkPortOwner(socket, serviceSocketDir);
          // A token has the same permissions on any connection.
          if (authKey === '') opened = await dialAsRoot(socket, attempt.signal);
        }
        if (opened !== undefined) connection = await greet(opened);
        ownerToken = readOwnerToken(socket.remoteAddress ?? '', socket.remotePort ?? 0);
      }
      if (authKey !== '')
        throwIfRefused(await connection.call('auth', { AuthKey: authKey }, attempt));
      // A stale token from a crashed agent is refused, in which case the client continues
      // unauthenticated.
      else if (ownerToken) await connection.call('auth', { AuthKey: ownerToken }, attempt);
      return connection;
    } catch (error) {
      await connection?.close();
      throw error;
    } finally {
      stop();
    }
  }

  /**
   * Pauses the stream and detaches from it, so that another client can take over. No request may be
   * pending.
   */
  release(): Duplex {
    return this.#socket.pause().removeAllListeners('data').removeAllListeners('end');
  }

  async call(command: string, body?: unknown, options?: CallOptions): Promise<Answer> {
    options?.signal?.throwIfAborted();
    return new Promise((resolve, reject) => {
      const fail = (error = clientClosed()) => reject(error);
      this.#send(body, { command, answer: resolve, fail }, options);
    });
  }

  async subscribe(
    command: string,
    body: unknown,
    sink: RecordSink,
    options?: CallOptions,
  ): Promise<Unsubscribe> {
    options?.signal?.throwIfAborted();
    return new Promise((resolve, reject) => {
      const seq = this.#send(
        body,
        {
          command,
          sink,
          answer({ error }) {
            if (error === '') resolve(unsubscribe);
            else reject(new RpcError('REFUSED', error));
          },
          fail(error) {
            // The promise is rejected if the agent hadn't accepted the subscription yet. Otherwise,
            // the sink is notified.
            reject(error ?? clientClosed());
            sink.end(error);
          },
        },
        options,
      );
      const unsubscribe = () => this.#unsubscribe(command, seq);
    });
  }

  async close(): Promise<void> {
    this.#fail(undefined);
    if (!this.#socket.closed) await once(this.#socket, 'close');
  }

  #send(body: unknown, waiting: Pending, { signal }: CallOptions = {}): number {
    checkRequest(body);
    const seq = ++this.#lastSeq;
    const { command } = waiting;
    const stop = limit({ signal, timeoutMs: this.#replyTimeoutMs }, (reason) => {
      // A late reply is discarded.
      this.#waiting.delete(seq);
      waiting.fail(reason ?? timeout(`no reply to ${command} within ${this.#replyTimeoutMs} ms`));
    });
    this.#waiting.set(seq, {
      ...waiting,
      answer: (answer) => [stop(), waiting.answer(answer)],
      fail: (error) => [stop(), waiting.fail(error)],
    });
    if (this.#socket.destroyed) {
      this.#fail(clientClosed());
      return seq;
    }
    this.#write(encodeMessage({ Command: command, Seq: seq }, body));
    return seq;
  }

  #write(message: Uint8Array): void {
    for (let offset = 0; offset < message.length; offset += sliceBytes)
      this.#socket.write(message.subarray(offset, offset + sliceBytes), () => this.#watchWrites());
    if (this.#stopWriteTimer === undefined) this.#watchWrites();
  }

  /** Restarts the write timeout, or cancels it if no writes are pending. */
  #watchWrites(): void {
    this.#stopWriteTimer?.();
    this.#stopWriteTimer = undefined;
    if (this.#socket.destroyed || this.#socket.writableLength === 0) return;
    this.#stopWriteTimer = limit({ timeoutMs: writeTimeoutMs }, () => {
      const silence = `the agent has not read any data for ${writeTimeoutMs / 1000} s`;
      this.#fail(timeout(`cannot send the request: ${silence}`));
    });
  }

  async #unsubscribe(command: string, seq: number): Promise<void> {
    // Records still in flight are discarded.
    const hasEnded = !this.#waiting.delete(seq);
    // The protocol has no way to cancel a query (protocol/rpc §8.9).
    if (hasEnded || this.#socket.destroyed || command === 'query') return;
    // Ignore errors, because the stream has ended anyway if the connection was lost.
    await this.call('stop', { Stop: seq }).catch(() => undefined);
  }

  #receive(chunk: Buffer): void {
    try {
      this.#reader.push(chunk);
      for (let next = this.#reader.next(); next !== undefined; next = this.#reader.next()) {
        this.#take(next.object);
      }
    } catch (error) {
      // Serf closes the connection when it cannot read a header, and reports this message.
      const isHeader = this.#expected === undefined;
      this.#fail(
        isHeader
          ? new RpcError('PROTOCOL', 'client closed', { cause: error })
          : protocolError(error),
      );
    }
  }

  #take(object: unknown): void {
    const isHeader = isResponseHeader(object);
    // Reset this only after the body has been read, so that any earlier error is attributed to the
    // body.
    if (this.#expected !== undefined) {
      if (!isHeader) this.#takeBody(this.#expected, object);
      else this.#bodyIsMissing(this.#expected);
      this.#expected = undefined;
    } else if (!isHeader) {
      throw new DecodeError('expected a response header');
    }
    if (isHeader) this.#takeHeader(Number(unsigned64(object['Seq'])), text(object['Error']));
  }

  #takeHeader(seq: number, error: string): void {
    const waiting = this.#waiting.get(seq);
    const hasBody =
      waiting === undefined ||
      waiting.isAnswered ||
      (commandsWithReply.has(waiting.command) && !bodilessRefusals.has(error));
    if (hasBody) this.#expected = { seq, error, waiting };
    else this.#answer(seq, waiting, { error });
  }

  #takeBody({ seq, error, waiting }: ExpectedBody, body: unknown): void {
    if (waiting?.sink === undefined) {
      if (waiting !== undefined) this.#answer(seq, waiting, { error, reply: body });
    } else if (waiting.sink.record(body)) {
      this.#waiting.delete(seq);
    }
  }

  /** Handles an error reply that has no body, such as a second `Authentication required`. */
  #bodyIsMissing({ seq, error, waiting }: ExpectedBody): void {
    if (waiting === undefined || waiting.sink !== undefined) return;
    if (error === '') throw new DecodeError('a reply has no body');
    this.#answer(seq, waiting, { error });
  }

  #answer(seq: number, waiting: Pending, answer: Answer): void {
    waiting.isAnswered = true;
    if (waiting.sink === undefined || answer.error !== '') this.#waiting.delete(seq);
    waiting.answer(answer);
  }

  /**
   * Closes the connection and fails all pending requests and subscriptions. `error` is undefined if
   * the client was closed.
   */
  #fail(error: RpcError | undefined): void {
    this.#socket.destroy();
    this.#stopWriteTimer?.();
    this.#resolveEnded();
    const truncated = this.#expected?.waiting;
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const each of waiting) {
      const isTruncated = each === truncated && error?.code === 'CLOSED';
      each.fail(isTruncated ? new RpcError('CLOSED', 'EOF') : error);
    }
  }
}

/**
 * An object from the agent is a header if and only if it has exactly these two keys (protocol/rpc
 * §4).
 */
function isResponseHeader(object: unknown): object is Fields {
  const keys = typeof object === 'object' && object !== null ? Object.keys(object) : [];
  return keys.length === 2 && keys.includes('Error') && keys.includes('Seq');
}

export function protocolError(cause: unknown): RpcError {
  return new RpcError('PROTOCOL', `invalid RPC response: ${(cause as Error).message}`, { cause });
}

function throwIfRefused({ error }: Answer): void {
  if (error !== '') throw new RpcError('REFUSED', error);
}

const timeout = (message: string) => new RpcError('TIMEOUT', message);

/**
 * Calls `giveUp` when the signal is aborted (with its reason) or the timeout expires. Returns a
 * function that cancels both.
 */
export function limit(
  { signal, timeoutMs }: CallOptions & { readonly timeoutMs?: number | undefined },
  giveUp: (reason?: Error) => void,
): () => void {
  const abort = () => giveUp(signal?.reason);
  signal?.addEventListener('abort', abort, { once: true });
  const stop = () => {
    signal?.removeEventListener('abort', abort);
    clearTimeout(timer);
  };
  const expire = () => {
    stop();
    giveUp();
  };
  const timer =
    timeoutMs === undefined ? undefined : setTimeout(expire, Math.min(timeoutMs, maxTimerMs));
  return stop;
}
