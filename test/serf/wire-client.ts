import { connect, type Socket } from 'node:net';
import { decodeMultiStream, encode } from '@msgpack/msgpack';

/** An object from the agent, or the reason why none arrived: `hung up` or `silence`. */
export type Received = unknown;

const hungUp = 'hung up';
const silence = 'silence';

/**
 * An RPC client that sends arbitrary MessagePack objects, including invalid requests, and records
 * all replies.
 */
export class WireClient {
  readonly #socket: Socket;
  readonly #received: Received[] = [];
  #taken = 0;
  #wake = () => {};

  private constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('error', () => {});
    void this.#read()
      .catch(() => undefined)
      .then(() => this.#take(hungUp));
  }

  /** Connects to `address`, given as `host:port`. */
  static async connect(address: string): Promise<WireClient> {
    const port = Number(address.slice(address.lastIndexOf(':') + 1));
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    await new Promise((resolve, reject) => socket.once('connect', resolve).once('error', reject));
    return new WireClient(socket);
  }

  /** Connects and completes the handshake, with sequence number 0. */
  static async connectWithHandshake(address: string): Promise<WireClient> {
    const client = await WireClient.connect(address);
    client.request('handshake', 0, { Version: 1 });
    await client.take(1);
    return client;
  }

  send(...objects: readonly unknown[]): void {
    this.#socket.write(Buffer.concat(objects.map(encodeWire)));
  }

  sendBytes(hex: string): void {
    this.#socket.write(Buffer.from(hex, 'hex'));
  }

  request(command: string, seq: number | bigint, body?: unknown): void {
    const header = { Command: command, Seq: seq };
    if (body === undefined) this.send(header);
    else this.send(header, body);
  }

  async #read(): Promise<void> {
    for await (const object of decodeMultiStream<undefined>(this.#socket, { useBigInt64: true })) {
      this.#take(show(object));
    }
  }

  #take(received: Received): void {
    this.#received.push(received);
    this.#wake();
  }

  /**
   * Waits for the next `count` objects. Returns fewer if the agent closes the connection or sends
   * nothing in time.
   */
  async take(count: number, withinMs = 10_000): Promise<readonly Received[]> {
    const deadline = performance.now() + withinMs;
    while (this.#received.length < this.#taken + count && !this.#received.includes(hungUp)) {
      const leftMs = deadline - performance.now();
      if (leftMs <= 0) {
        this.#received.push(silence);
        break;
      }
      await new Promise<void>((resolve) => {
        const timer = setTimeout(resolve, leftMs);
        this.#wake = () => {
          clearTimeout(timer);
          resolve();
        };
      });
    }
    const taken = this.#received.slice(this.#taken, this.#taken + count);
    this.#taken += taken.length;
    return taken;
  }

  /** Returns all objects received until the connection has been quiet for `quietMs`. */
  async takeUntilQuiet(quietMs: number): Promise<readonly Received[]> {
    const all: Received[] = [];
    for (;;) {
      const [next] = await this.take(1, quietMs);
      if (next === silence || next === undefined) return all;
      all.push(next);
      if (next === hungUp) return all;
    }
  }

  /** Returns all objects up to the first that `isLast` accepts. Stops early on a timeout. */
  async takeUntil(isLast: (received: Received) => boolean): Promise<readonly Received[]> {
    const all: Received[] = [];
    for (;;) {
      const [next] = await this.take(1);
      all.push(next);
      if (next === silence || next === hungUp || isLast(next)) return all;
    }
  }

  /** Sends a request and waits for its reply, which consists of `count` objects. */
  async ask(
    command: string,
    seq: number | bigint,
    body: unknown,
    count: number,
  ): Promise<readonly Received[]> {
    this.request(command, seq, body);
    return this.take(count);
  }

  close(): void {
    this.#socket.destroy();
  }
}

/**
 * Encodes any value. Integers of 2^32 and above must be bigints, or the library encodes them as
 * floats.
 */
function encodeWire(value: unknown): Uint8Array {
  return encode(value, { useBigInt64: true });
}

/** Converts a value to a readable form for `toEqual` and JSON. */
function show(value: unknown): unknown {
  if (value instanceof Uint8Array) return `bytes ${Buffer.from(value).toString('hex')}`;
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return value.map(show);
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, element]) => [key, show(element)]));
}
