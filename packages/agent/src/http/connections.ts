import type { Socket } from 'node:net';

const limit = 100;

/** The open connections. At the limit, the holder with the most loses its oldest one, so a flood only displaces its own kind. */
export class Connections {
  /** The oldest comes first. Until a request shows who it is from, the holder is empty. */
  readonly #holders = new Map<Socket, string>();

  add(socket: Socket): void {
    if (this.#holders.size >= limit) this.#makeRoom();
    this.#holders.set(socket, '');
    socket.once('close', () => this.#holders.delete(socket));
  }

  assign(socket: Socket, holder: string): void {
    if (this.#holders.has(socket)) this.#holders.set(socket, holder);
  }

  #makeRoom(): void {
    const byHolder = new Map<string, Socket[]>();
    for (const [socket, holder] of this.#holders)
      byHolder.set(holder, [...(byHolder.get(holder) ?? []), socket]);
    const oldest = [...byHolder.values()].sort((one, other) => other.length - one.length)[0]?.[0];
    if (oldest !== undefined) this.#holders.delete(oldest.destroy());
  }
}
