import { once } from 'node:events';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { DecodeError } from '@msgpack/msgpack';
import {
  commandsWithReply,
  encodeMessage,
  type Fields,
  protocolVersion,
  refusals,
  text,
  unsigned64,
} from '../protocol.js';
import { ObjectReader } from '../wire/object-reader.js';
import { readOwnerToken } from '../wire/owner-token.js';
import { clientClosed, RpcError } from '../wire/rpc-error.js';
import { defaultAddress, serviceSocketDir } from '../wire/sockets.js';
import { checkRequest } from './check-request.js';
import { dial, dialLocal } from './dial.js';
import { checkPortOwner } from './port-owner.js';

/** A member list is one object, with 7 MB for 10,000 members with the longest tags. */
const objectLimitBytes = 64 * 1024 * 1024;

/** Serf's timeout for writing a request. Here it restarts whenever the agent has read something. */
const writeTimeoutMs = 10_000;

/** A large request is written in slices, so that a slow link is not mistaken for a stalled agent. */
const sliceBytes = 64 * 1024;

/** Node runs a timer with a longer delay at once. */
const longestTimerMs = 2 ** 31 - 1;

export interface CallOptions {
  /** Ends the wait, with the signal's reason as the error. The agent may still carry out the request. */
  readonly signal?: AbortSignal | undefined;
}

export interface OpenOptions extends CallOptions {
  readonly address: string | undefined;
  /** Replaces `address`: a stream on which the handshake has been done. */
  readonly stream?: Duplex | undefined;
  readonly authKey: string;
  readonly connectTimeoutMs: number;
  readonly replyTimeoutMs: number | undefined;
}

/** An agent's answer. `error` is empty on success. `reply` is undefined when the agent sent no body. */
export interface Answer {
  readonly error: string;
  readonly reply?: unknown;
}

/** Takes the records that an agent pushes. */
export interface RecordSink {
  /** Takes one record. Returns `true` after the last one. */
  record(record: unknown): boolean;
  /** The connection was lost and made again, so records may be missing here. */
  gap?(): void;
  /** No more records will follow. `error` is the reason, unless the end was requested. */
  end(error: Error | undefined): void;
}

/** Ends a subscription, and tells the agent so if the protocol allows it. Calling twice is harmless. */
export type Unsubscribe = () => Promise<void>;

/** Sends requests to an agent, over one connection or over several in turn. */
export interface Link {
  /** Sends a request and resolves to the answer, even if it is an error. */
  call(command: string, body?: unknown, options?: CallOptions): Promise<Answer>;
  /**
   * Requests pushed records. Resolves, when the agent has accepted, to a function that unsubscribes; rejects with an
   * RpcError REFUSED otherwise. Records may arrive before it resolves.
   */
  subscribe(
    command: string,
    body: unknown,
    sink: RecordSink,
    options?: CallOptions,
  ): Promise<Unsubscribe>;
  /** Closes the connection: requests fail, and subscriptions end. Closing twice is harmless. */
  close(): Promise<void>;
}

/** A request without an answer, or a subscription. */
interface Waiting {
  readonly command: string;
  /** Called with the first answer. */
  answer(answer: Answer): void;
  /** Called when no answer or no more records will come. Without an error, the client was closed. */
  fail(error: Error | undefined): void;
  /** For a subscription. */
  readonly sink?: RecordSink;
  isAnswered?: boolean;
}

/** A header whose body has not arrived. */
interface Expected {
  readonly seq: number;
  readonly error: string;
  /** Undefined when the body is to be skipped. */
  readonly waiting: Waiting | undefined;
}

/** These errors have no body for any command. */
const bodilessRefusals: ReadonlySet<string> = new Set([
  refusals.authRequired,
  refusals.handshakeRequired,
  refusals.unsupportedCommand,
]);

/** One connection. Passes each incoming object to the request or subscription that it belongs to (protocol/rpc §16). */
export class Connection implements Link {
  readonly #socket: Duplex;
  readonly #replyTimeoutMs: number | undefined;
  #tellEnded = () => {};
  /** Resolves when the connection has ended for any reason. */
  readonly ended = new Promise<void>((resolve) => {
    this.#tellEnded = resolve;
  });
  readonly #waiting = new Map<number, Waiting>();
  #expected: Expected | undefined;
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
    // `close` follows and ends all requests.
    socket.on('error', () => {});
  }

  /** Connects and authenticates. */
  static async open(options: OpenOptions): Promise<Connection> {
    const { address, authKey, signal, connectTimeoutMs, replyTimeoutMs, stream } = options;
    signal?.throwIfAborted();
    // The system of a suspended agent still accepts connections, so the timeout includes the handshake.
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
      refuse(await connection.call('handshake', { Version: protocolVersion }, attempt));
      return connection;
    };
    try {
      let ownerToken: string | undefined;
      if (stream !== undefined) connection = new Connection(stream, replyTimeoutMs);
      else {
        const local = await dialLocal(address, attempt.signal);
        const socket = local ?? (await dial(address ?? defaultAddress, attempt.signal));
        connection = await greet(socket);
        // An agent that starts opens its port first, and its socket before it answers there.
        const opened = local ? undefined : await dialLocal(address, attempt.signal);
        if (opened !== undefined) connection = await greet(opened);
        else if (!local && address === undefined) await checkPortOwner(socket, serviceSocketDir);
        ownerToken = readOwnerToken(socket.remoteAddress ?? '', socket.remotePort ?? 0);
      }
      if (authKey !== '') refuse(await connection.call('auth', { AuthKey: authKey }, attempt));
      // A token that a crashed agent has left is refused, and the client then continues without one.
      else if (ownerToken) await connection.call('auth', { AuthKey: ownerToken }, attempt);
      return connection;
    } catch (error) {
      await connection?.close();
      throw error;
    } finally {
      stop();
    }
  }

  /** Gives up the stream, paused, for another client to continue on. No request may be pending. */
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
            // One of these has no effect, depending on whether the agent has accepted.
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

  #send(body: unknown, waiting: Waiting, { signal }: CallOptions = {}): number {
    checkRequest(body);
    const seq = ++this.#lastSeq;
    const { command } = waiting;
    const stop = limit({ signal, timeoutMs: this.#replyTimeoutMs }, (reason) => {
      // A later reply is skipped.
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

  /** Restarts the write timeout, or stops it if nothing is waiting. */
  #watchWrites(): void {
    this.#stopWriteTimer?.();
    this.#stopWriteTimer = undefined;
    if (this.#socket.destroyed || this.#socket.writableLength === 0) return;
    this.#stopWriteTimer = limit({ timeoutMs: writeTimeoutMs }, () => {
      const silence = `the agent has read nothing for ${writeTimeoutMs / 1000} s`;
      this.#fail(timeout(`cannot send the request: ${silence}`));
    });
  }

  async #unsubscribe(command: string, seq: number): Promise<void> {
    // Records that are still on their way are skipped.
    const isOver = !this.#waiting.delete(seq);
    // The protocol cannot stop a query (protocol/rpc §8.9).
    if (isOver || this.#socket.destroyed || command === 'query') return;
    // Without a connection, the stream has ended, too.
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
        isHeader ? new RpcError('PROTOCOL', 'client closed', { cause: error }) : foreignBody(error),
      );
    }
  }

  #take(object: unknown): void {
    const isHeader = isResponseHeader(object);
    // Reset only after the body was read, because an error in between is an error in the body.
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

  #takeBody({ seq, error, waiting }: Expected, body: unknown): void {
    if (waiting?.sink === undefined) {
      if (waiting !== undefined) this.#answer(seq, waiting, { error, reply: body });
    } else if (waiting.sink.record(body)) {
      this.#waiting.delete(seq);
    }
  }

  /** Some errors have no body, such as a second `Authentication required`. */
  #bodyIsMissing({ seq, error, waiting }: Expected): void {
    if (waiting === undefined || waiting.sink !== undefined) return;
    if (error === '') throw new DecodeError('a reply has no body');
    this.#answer(seq, waiting, { error });
  }

  #answer(seq: number, waiting: Waiting, answer: Answer): void {
    waiting.isAnswered = true;
    if (waiting.sink === undefined || answer.error !== '') this.#waiting.delete(seq);
    waiting.answer(answer);
  }

  /** Ends the connection and everything that waits for it. Without an error, the client was closed. */
  #fail(error: RpcError | undefined): void {
    this.#socket.destroy();
    this.#stopWriteTimer?.();
    this.#tellEnded();
    const cutShort = this.#expected?.waiting;
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const each of waiting) {
      const isCutShort = each === cutShort && error?.code === 'CLOSED';
      each.fail(isCutShort ? new RpcError('CLOSED', 'EOF') : error);
    }
  }
}

/** An object from the agent is a header exactly if it has these two keys and no others (protocol/rpc §4). */
function isResponseHeader(object: unknown): object is Fields {
  const keys = typeof object === 'object' && object !== null ? Object.keys(object) : [];
  return keys.length === 2 && keys.includes('Error') && keys.includes('Seq');
}

export function foreignBody(cause: unknown): RpcError {
  return new RpcError('PROTOCOL', `not the RPC protocol: ${(cause as Error).message}`, { cause });
}

function refuse({ error }: Answer): void {
  if (error !== '') throw new RpcError('REFUSED', error);
}

const timeout = (message: string) => new RpcError('TIMEOUT', message);

/**
 * Calls `giveUp` when the signal is aborted, with its reason, or when the time is over. Returns a function that ends the
 * watch.
 */
export function limit(
  { signal, timeoutMs }: CallOptions & { readonly timeoutMs?: number | undefined },
  giveUp: (reason?: Error) => void,
): () => void {
  const abort = () => giveUp(signal?.reason);
  signal?.addEventListener('abort', abort, { once: true });
  const timer =
    timeoutMs === undefined
      ? undefined
      : setTimeout(() => giveUp(), Math.min(timeoutMs, longestTimerMs));
  return () => {
    signal?.removeEventListener('abort', abort);
    clearTimeout(timer);
  };
}
