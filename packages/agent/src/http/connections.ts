import type { Socket } from 'node:net';
import { displaced } from '../access/displaced.js';

const limit = 100;

/** Limits the number of open connections. */
export class Connections {
  /** The oldest comes first. Until a request shows who it is from, the holder is empty. */
  readonly #holders = new Map<Socket, string>();

  add(socket: Socket): void {
    const oldest = this.#holders.size >= limit && displaced(this.#holders);
    if (oldest) this.#holders.delete(oldest.destroy());
    this.#holders.set(socket, '');
    socket.once('close', () => this.#holders.delete(socket));
  }

  assign(socket: Socket, holder: string): void {
    if (this.#holders.has(socket)) this.#holders.set(socket, holder);
  }
}
