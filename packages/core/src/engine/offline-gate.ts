import type { Socket } from 'node:net';
import type { TransportListener } from '../net/transport.js';

/** Maximum number of held connections. Additional connections are closed. */
const waitingLimit = 128;

/**
 * Isolates a node until the gate opens. Until then, packets are dropped and incoming connections
 * are held.
 */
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

  /** Wraps `listener` so that it only receives traffic once the gate is open. */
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
