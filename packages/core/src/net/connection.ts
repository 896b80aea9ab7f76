import { Socket } from 'node:net';
import { errorCode, systemErrorText } from '../common/error-text.js';
import { joinHostPort } from '../common/host-port.js';
import { after, type Timer } from '../common/timer.js';
import type { Endpoint } from '../wire/endpoint.js';
import { sourceHost } from './ip.js';
import { plainBytes } from './udp.js';

/**
 * Thrown if a stream can't be opened or fails later. The message matches Serf's and names the
 * failed operation.
 */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
  /** The system's error code, if there is one. It is `ETIMEDOUT` if the deadline has passed. */
  readonly code: string | undefined;

  constructor(message: string, options?: ErrorOptions & { readonly code?: string | undefined }) {
    super(message, options);
    this.code = options?.code ?? errorCode(options?.cause);
  }
}

/** A stream with one deadline for all operations. */
export interface Connection {
  readonly remote: Endpoint;
  /**
   * Resolves to the next chunk, or `undefined` at EOF. Chunks are small unless the decoder needs
   * `missingBytes` more bytes before it can make progress. Rejects with a ConnectionError.
   */
  read(missingBytes?: number): Promise<Uint8Array | undefined>;
  /**
   * Resolves once the bytes have been handed to the operating system, in one call if possible.
   * Rejects with a ConnectionError.
   */
  write(...pieces: readonly Uint8Array[]): Promise<void>;
  /** Replaces the deadline with one that is `timeoutMs` from now. */
  expireAfter(timeoutMs: number): void;
  /** Has the operating system check on the peer whenever the stream has been idle for `idleMs`. */
  keepAlive(idleMs: number): void;
  /**
   * Closes the stream gracefully. It flushes pending writes and then lingers briefly for the peer,
   * so that no data is lost.
   */
  finish(): void;
  /** Closes the stream immediately. Idempotent. */
  destroy(): void;
}

const timedOut = { code: 'ETIMEDOUT' };

/**
 * How long a half-closed stream waits for the peer. Closing a socket with unread data resets it,
 * which discards unsent data.
 */
const lingerMs = 1_000;

/**
 * The largest chunk to decode in one go. That takes a few milliseconds at most, even before the JIT
 * has warmed up.
 */
const chunkBytes = 8 * 1_024;

/**
 * A Connection over a half-open Node.js socket, so that the peer can close its side and still
 * receive a response.
 */
export class SocketConnection implements Connection {
  readonly remote: Endpoint;
  readonly #socket: Socket;
  readonly #name: string;
  #deadline: Timer | undefined;
  /**
   * The socket stays paused until these bytes are consumed. `socket.read` is avoided because it
   * copies chunks to concatenate them.
   */
  #unread: Uint8Array | undefined;
  #hasTimedOut = false;
  #failure: unknown;
  #wake: () => void = () => undefined;

  constructor(socket: Socket, remote: Endpoint, timeoutMs: number) {
    this.#socket = socket;
    this.remote = remote;
    this.#name = joinHostPort(remote.host, remote.port);
    this.expireAfter(timeoutMs);
    const wake = (): void => this.#wake();
    socket.on('data', (chunk: Buffer) => {
      socket.pause();
      this.#unread = plainBytes(chunk);
      wake();
    });
    socket.on('end', wake);
    socket.on('error', (error) => {
      this.#failure = error;
    });
    socket.on('close', () => {
      this.#deadline?.cancel();
      wake();
    });
  }

  async read(missingBytes = 0): Promise<Uint8Array | undefined> {
    const maxBytes = Math.max(chunkBytes, missingBytes);
    for (;;) {
      const chunk = this.#unread;
      if (chunk !== undefined) {
        this.#unread = chunk.length > maxBytes ? chunk.subarray(maxBytes) : undefined;
        if (this.#unread === undefined) this.#socket.resume();
        // More data may be waiting. Yield so that packets and timers don't have to wait until all
        // of it is decoded.
        if (chunk.length >= maxBytes) await new Promise((resolve) => setImmediate(resolve));
        return chunk.subarray(0, maxBytes);
      }
      if (this.#hasTimedOut || this.#failure !== undefined)
        throw this.#errorAt('read', this.#failure);
      if (this.#socket.readableEnded || this.#socket.destroyed) return undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  write(...pieces: readonly Uint8Array[]): Promise<void> {
    const socket = this.#socket;
    return new Promise((resolve, reject) => {
      const written = (cause: Error | null | undefined): void => {
        // Check the socket as well, because Node.js reports no error if it was destroyed during the
        // write, even though the bytes are lost.
        if (cause == null && !socket.destroyed) resolve();
        else reject(this.#errorAt('write', cause));
      };
      socket.cork();
      for (const [index, piece] of pieces.entries())
        socket.write(piece, index === pieces.length - 1 ? written : undefined);
      socket.uncork();
    });
  }

  expireAfter(timeoutMs: number): void {
    this.#deadline?.cancel();
    if (this.#socket.destroyed) return;
    this.#deadline = after(timeoutMs, () => {
      this.#hasTimedOut = true;
      this.#socket.destroy();
    });
  }

  keepAlive(idleMs: number): void {
    this.#socket.setKeepAlive(true, idleMs);
  }

  #errorAt(step: 'read' | 'write', cause: unknown): ConnectionError {
    const where = `${step} tcp ${this.#name}`;
    if (this.#hasTimedOut) return new ConnectionError(`${where}: i/o timeout`, timedOut);
    const reason = systemErrorText(cause ?? 'operation was canceled');
    return new ConnectionError(`${where}: ${reason}`, { cause });
  }

  finish(): void {
    const socket = this.#socket;
    if (socket.destroyed) return;
    socket.end();
    if (socket.readableEnded) {
      socket.destroySoon();
      return;
    }
    const linger = after(lingerMs, () => socket.destroy());
    socket.once('close', () => linger.cancel());
    socket.once('end', () => socket.destroySoon());
    socket.removeAllListeners('data');
    socket.resume();
  }

  destroy(): void {
    this.#socket.destroy();
  }
}

/** Opens outbound streams and tracks them so that they can all be closed. */
export class Dialer {
  readonly #sockets = new Set<Socket>();

  /** Opens a stream that is closed after at most `timeoutMs`. Rejects with a ConnectionError. */
  dial(to: Endpoint, timeoutMs: number): Promise<SocketConnection> {
    const name = joinHostPort(to.host, to.port);
    const dueMs = performance.now() + timeoutMs;
    const socket = new Socket({ allowHalfOpen: true });
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));

    return new Promise((resolve, reject) => {
      const fail = (reason: string, options?: { cause?: unknown; code?: string }): void => {
        deadline.cancel();
        socket.destroy();
        reject(new ConnectionError(`dial tcp ${name}: ${reason}`, options));
      };
      const deadline = after(timeoutMs, () => fail('i/o timeout', timedOut));
      socket.on('error', (cause) => fail(`connect: ${systemErrorText(cause)}`, { cause }));
      socket.once('close', () => fail('operation was canceled'));
      socket.once('connect', () => {
        deadline.cancel();
        socket.setNoDelay(true);
        resolve(new SocketConnection(socket, to, dueMs - performance.now()));
      });
      try {
        socket.connect({ host: to.host, port: to.port });
      } catch (cause) {
        // Node throws for invalid values, such as port 0.
        fail(`connect: ${systemErrorText(cause)}`, { cause });
      }
    });
  }

  /** Closes all streams, including those that are still connecting. */
  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** Wraps an accepted socket. Returns `undefined` if the peer has already closed it. */
export function accepted(socket: Socket, timeoutMs: number): SocketConnection | undefined {
  const { remoteAddress, remotePort } = socket;
  if (remoteAddress === undefined || remotePort === undefined) {
    socket.destroy();
    return undefined;
  }
  socket.setNoDelay(true);
  const remote = { host: sourceHost(remoteAddress), port: remotePort };
  return new SocketConnection(socket, remote, timeoutMs);
}
