import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import type { Endpoint } from '../wire/endpoint.js';
import { sourceHost } from './ip.js';

/**
 * The requested receive buffer size. It is twice Serf's, because the engine needs to warm up before
 * it handles a flood at full speed. The size is halved until the system accepts it (protocol/wire
 * §12).
 */
const receiveBufferBytes = 4 * 1024 * 1024;

/**
 * Maximum number of sends in flight. Beyond that, datagrams are dropped, as on a congested network.
 */
const sendQueueLimit = 4_096;

export interface UdpListener {
  packet(bytes: Uint8Array, from: Endpoint): void;
  /** The socket reported an error. It stays open. */
  error(error: Error): void;
}

/**
 * A bound UDP socket. Sending is best effort: errors are counted, but only reported if the caller
 * passes a callback.
 */
export class UdpSocket {
  readonly #socket: Socket;
  readonly #mapsIpv4: boolean;
  #inFlight = 0;
  #closed = false;
  /**
   * Number of datagrams received. The TimerQueue uses it to drain the socket after the event loop
   * was blocked.
   */
  received = 0;
  sendErrors = 0;
  sendsDropped = 0;

  private constructor(socket: Socket, mapsIpv4: boolean) {
    this.#socket = socket;
    this.#mapsIpv4 = mapsIpv4;
  }

  /**
   * Binds the socket, or rejects with the system error. Datagrams are only delivered after
   * `listen`.
   */
  static bind(host: string, port: number): Promise<UdpSocket> {
    const isIpv6 = host.includes(':');
    const socket = createSocket({
      type: isIpv6 ? 'udp6' : 'udp4',
      // Skip the DNS lookup, since hosts are always IP addresses here. The default lookup would
      // delay every send by an event loop iteration.
      lookup: (name, _options, callback) =>
        callback(null, isIpv6 && !name.includes(':') ? `::ffff:${name}` : name, isIpv6 ? 6 : 4),
    });
    return new Promise((resolve, reject) => {
      socket.once('error', (error) => {
        socket.close();
        reject(error);
      });
      socket.bind({ address: host, port, exclusive: true }, () => {
        socket.removeAllListeners('error');
        // Without a listener, an error before `listen` would crash the process.
        socket.on('error', () => undefined);
        requestReceiveBuffer(socket);
        resolve(new UdpSocket(socket, isIpv6));
      });
    });
  }

  listen(listener: UdpListener): void {
    this.#socket.on('message', (bytes: Uint8Array, { address, port }: RemoteInfo) => {
      this.received += 1;
      if (bytes.length === 0 || this.#closed) return;
      listener.packet(plainBytes(bytes), {
        host: this.#mapsIpv4 ? sourceHost(address) : address,
        port,
      });
    });
    this.#socket.on('error', (error) => listener.error(error));
  }

  /** Sends one datagram. Errors are counted and passed to `failed`. */
  send(bytes: Uint8Array, to: Endpoint, failed?: (error: Error) => void): void {
    if (this.#closed) return;
    if (this.#inFlight >= sendQueueLimit) {
      this.sendsDropped += 1;
      return;
    }
    this.#inFlight += 1;
    const done =
      failed === undefined
        ? this.#sent
        : (error: Error | null): void => {
            this.#sent(error);
            if (error !== null) failed(error);
          };
    try {
      this.#socket.send(bytes, to.port, to.host, done);
    } catch (error) {
      // Node throws for invalid values, such as port 0.
      done(error instanceof Error ? error : new Error(String(error)));
    }
  }

  readonly #sent = (error: Error | null): void => {
    this.#inFlight -= 1;
    if (error !== null) this.sendErrors += 1;
  };

  /** Resolves once the port is released. Idempotent. */
  close(): Promise<void> {
    if (this.#closed) return Promise.resolve();
    this.#closed = true;
    return new Promise((resolve) => {
      this.#socket.close(() => resolve());
    });
  }
}

function requestReceiveBuffer(socket: Socket): void {
  for (let bytes = receiveBufferBytes; bytes >= 64 * 1024; bytes /= 2) {
    try {
      socket.setRecvBufferSize(bytes);
      return;
    } catch {
      // The size is above the system limit, so try a smaller one.
    }
  }
}

/**
 * Returns a plain Uint8Array view of the same bytes. Decoders rely on `slice` making a copy, which
 * a Buffer's `slice` doesn't.
 */
export function plainBytes(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.length);
}
