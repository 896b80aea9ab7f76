import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { decodeMultiStream, encode } from '@msgpack/msgpack';

/** Counts the user events that an agent sends over RPC. */
export class EventCounter {
  readonly #socket: Socket;
  #objects = 0;

  static async open(address: string): Promise<EventCounter> {
    const socket = connect(Number(address.split(':')[1]), '127.0.0.1');
    await once(socket, 'connect');
    return new EventCounter(socket);
  }

  private constructor(socket: Socket) {
    this.#socket = socket;
    void this.#count().catch(() => undefined);
    const requests = [
      { Command: 'handshake', Seq: 0 },
      { Version: 1 },
      { Command: 'stream', Seq: 1 },
      { Type: 'user' },
    ];
    socket.write(Buffer.concat(requests.map((each) => encode(each))));
  }

  async #count(): Promise<void> {
    for await (const _ of decodeMultiStream(this.#socket)) this.#objects += 1;
  }

  /**
   * The number of events received. Each consists of a header and a body, and the first two objects
   * are the replies to our requests.
   */
  get count(): number {
    return Math.max(0, this.#objects - 2) / 2;
  }

  /** Resolves when no event has arrived for a second. */
  async quiet(): Promise<void> {
    for (let before = -1; before < this.count; await sleep(1_000)) before = this.count;
  }

  close(): void {
    this.#socket.destroy();
  }
}
