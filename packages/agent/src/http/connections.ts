import type { Socket } from 'node:net';
import { displaced } from '../auth/displaced.js';

const limit = 100;

/** Maximum number of lines that a client may send on one connection. Browsers send about 20. */
const lineLimit = 256;

/** Limits the number of open connections and how much each one can send. */
export class Connections {
  /** Oldest first. The holder is empty until a request identifies the client. */
  readonly #holders = new Map<Socket, string>();

  add(socket: Socket): void {
    const oldest = this.#holders.size >= limit && displaced(this.#holders);
    if (oldest) this.#holders.delete(oldest.destroy());
    this.#holders.set(socket, '');
    socket.once('close', () => this.#holders.delete(socket));
    limitLines(socket);
  }

  assign(socket: Socket, holder: string): void {
    if (this.#holders.has(socket)) this.#holders.set(socket, holder);
  }
}

/**
 * Closes a connection that sends too many lines. Node.js accepts any number of tiny chunks and
 * pipelined requests, which cost time and memory. Every chunk or request takes at least two lines,
 * so limiting lines bounds both.
 */
function limitLines(socket: Socket): void {
  let lines = 0;
  socket.prependListener('data', (bytes: Buffer) => {
    for (let at = bytes.indexOf('\n'); at >= 0; at = bytes.indexOf('\n', at + 1)) {
      if (++lines <= lineLimit) continue;
      // The parser will still receive these bytes, so zero them to make it stop immediately.
      bytes.fill(0);
      socket.destroy();
    }
  });
}
