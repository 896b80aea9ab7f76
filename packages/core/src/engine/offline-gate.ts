import type { Socket } from 'node:net';
import type { TransportListener } from '../net/transport.js';

/** Further connections are closed. */
const waitingLimit = 128;

/** Keeps a node apart from all others until it opens: packets are dropped, and connections wait. */
export class OfflineGate {
  /** Resolves when the gate is open. */
  readonly opened: Promise<void>;
  #resolve = (): void => {};
  #isOpen = false;
  readonly #waiting = new Map<Socket, TransportListener>();

  constructor() {
    this.opened = new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  open(): void {
    this.#isOpen = true;
    this.#resolve();
    for (const [socket, listener] of this.#waiting) listener.stream(socket);
    this.#waiting.clear();
  }

  /** A listener that passes traffic on to `listener` once the gate is open. */
  guard(listener: TransportListener): TransportListener {
    return {
      packet: (bytes, from) => {
        if (this.#isOpen) listener.packet(bytes, from);
      },
      stream: (socket) => {
        if (this.#isOpen) listener.stream(socket);
        else this.#hold(socket, listener);
      },
      error: (error) => listener.error(error),
    };
  }

  #hold(socket: Socket, listener: TransportListener): void {
    if (this.#waiting.size >= waitingLimit) {
      socket.destroy();
      return;
    }
    this.#waiting.set(socket, listener);
    socket.once('error', () => this.#waiting.delete(socket));
  }
}
