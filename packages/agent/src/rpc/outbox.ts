import type { Socket } from 'node:net';

/**
 * One connection's output, with backpressure. Each sender waits until the client has read enough,
 * so at most one message per sender is buffered.
 */
export class Outbox {
  readonly #socket: Socket;
  #drained: Promise<void> | undefined;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  /** Resolves when the socket can accept more data, or when the connection is closed. */
  async send(message: Uint8Array): Promise<void> {
    if (this.#socket.destroyed || this.#socket.write(message)) return;
    this.#drained ??= new Promise((resolve) => {
      const end = () => {
        this.#drained = undefined;
        this.#socket.off('drain', end).off('close', end);
        resolve();
      };
      this.#socket.on('drain', end).on('close', end);
    });
    await this.#drained;
  }
}
