import type { Socket } from 'node:net';
import { displaced } from '../auth/displaced.js';

const limit = 100;

/** Maximum number of lines that a client may send on one connection. Browsers send about 20. */
const lineLimit = 256;

/** Limits the number of open connections, and what each one sends. */
export class Connections {
  /** The oldest comes first. Until a request shows who it is from, the holder is empty. */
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

/** Node.js accepts any number of tiny chunks, and of requests behind an unanswered one. Each costs time and memory, and takes two lines. */
function limitLines(socket: Socket): void {
  let lines = 0;
  socket.prependListener('data', (bytes: Buffer) => {
    for (let at = bytes.indexOf('\n'); at >= 0; at = bytes.indexOf('\n', at + 1)) {
      if (++lines <= lineLimit) continue;
      // The parser gets these bytes in any case. It gives up at the first zero.
      bytes.fill(0);
      socket.destroy();
    }
  });
}
