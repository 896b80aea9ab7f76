import { Socket } from 'node:net';
import { systemErrorText } from '../common/error-text.js';
import { joinHostPort } from '../common/host-port.js';
import { after, type Timer } from '../common/timer.js';
import type { Endpoint } from '../wire/endpoint.js';
import { sourceHost } from './ip.js';
import { plainBytes } from './udp.js';

/** A stream could not be opened, or broke. The message is Serf's and names the step. */
export class ConnectionError extends Error {
  override readonly name = 'ConnectionError';
}

/** A stream with one deadline for all operations. */
export interface Connection {
  readonly remote: Endpoint;
  /**
   * Resolves to the next bytes, or `undefined` at the end. They are few, unless `lacking` more bytes are needed before there is anything to
   * decode. Rejects with a ConnectionError.
   */
  read(lacking?: number): Promise<Uint8Array | undefined>;
  /** Resolves when the system has taken the bytes. Rejects with a ConnectionError. */
  write(bytes: Uint8Array): Promise<void>;
  /** Ends this side after the written bytes, and waits a moment for the other side, so that no bytes are lost. */
  finish(): void;
  /** Closes the stream at once. Closing it twice is harmless. */
  destroy(): void;
}

/** How long an ended stream waits for the other side. Closing it with unread bytes would discard the written ones. */
const lingerMs = 1_000;

/** The largest chunk that is decoded at once. Decoding it takes a few milliseconds at most, even when the code runs for the first time. */
const chunkBytes = 8 * 1_024;

/** A Connection over a half-open Node.js socket: the other side may end first and still receive an answer. */
export class SocketConnection implements Connection {
  readonly remote: Endpoint;
  readonly #socket: Socket;
  readonly #name: string;
  readonly #deadline: Timer;
  /** The socket is paused until these bytes are read. `socket.read` would copy chunks to join them. */
  #unread: Uint8Array | undefined;
  #isLate = false;
  #failure: unknown;
  #wake: () => void = () => undefined;

  constructor(socket: Socket, remote: Endpoint, timeoutMs: number) {
    this.#socket = socket;
    this.remote = remote;
    this.#name = joinHostPort(remote.host, remote.port);
    this.#deadline = after(timeoutMs, () => {
      this.#isLate = true;
      socket.destroy();
    });
    const wake = (): void => this.#wake();
    socket.on('data', (chunk) => {
      socket.pause();
      this.#unread = plainBytes(chunk);
      wake();
    });
    socket.on('end', wake);
    socket.on('error', (error) => {
      this.#failure = error;
    });
    socket.on('close', () => {
      this.#deadline.cancel();
      wake();
    });
  }

  async read(lacking = 0): Promise<Uint8Array | undefined> {
    const most = Math.max(chunkBytes, lacking);
    for (;;) {
      const chunk = this.#unread;
      if (chunk !== undefined) {
        this.#unread = chunk.length > most ? chunk.subarray(most) : undefined;
        if (this.#unread === undefined) this.#socket.resume();
        // More may follow at once, and packets and timers must not wait until all of it is decoded.
        if (chunk.length >= most) await new Promise((resolve) => setImmediate(resolve));
        return chunk.subarray(0, most);
      }
      if (this.#isLate || this.#failure !== undefined) throw this.#errorAt('read', this.#failure);
      if (this.#socket.readableEnded || this.#socket.destroyed) return undefined;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  write(bytes: Uint8Array): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#socket.write(bytes, (cause) => {
        // Node reports no error when the socket was destroyed meanwhile, although the bytes are lost.
        if (cause == null && !this.#socket.destroyed) resolve();
        else reject(this.#errorAt('write', cause));
      });
    });
  }

  #errorAt(step: 'read' | 'write', cause: unknown): ConnectionError {
    const words = this.#isLate ? 'i/o timeout' : systemErrorText(cause ?? 'operation was canceled');
    return new ConnectionError(`${step} tcp ${this.#name}: ${words}`, { cause });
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

/** Opens streams, and can close all of them. */
export class Dialler {
  readonly #sockets = new Set<Socket>();

  /** Opens a stream, which ends after `timeoutMs` at the latest. Rejects with a ConnectionError. */
  dial(to: Endpoint, timeoutMs: number): Promise<SocketConnection> {
    const name = joinHostPort(to.host, to.port);
    const dueMs = performance.now() + timeoutMs;
    const socket = new Socket({ allowHalfOpen: true });
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));

    return new Promise((resolve, reject) => {
      const fail = (words: string, cause?: unknown): void => {
        deadline.cancel();
        socket.destroy();
        reject(new ConnectionError(`dial tcp ${name}: ${words}`, { cause }));
      };
      const deadline = after(timeoutMs, () => fail('i/o timeout'));
      socket.on('error', (cause) => fail(`connect: ${systemErrorText(cause)}`, cause));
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
        fail(`connect: ${systemErrorText(cause)}`, cause);
      }
    });
  }

  /** Closes all streams, including those that are being opened. */
  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** The connection of an accepted socket, or `undefined` when the other side has already closed it. */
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
