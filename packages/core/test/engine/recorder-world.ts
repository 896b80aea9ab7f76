import type { EngineNotice } from '../../src/engine/protocol.js';
import type { World } from '../../src/engine/world.js';
import type { Connection } from '../../src/net/connection.js';
import type { Endpoint } from '../../src/wire/endpoint.js';

export const remote: Endpoint = { host: '10.0.0.9', port: 7946 };

/** A fake stream for which the test supplies the input and checks the output. */
export class FakeConnection implements Connection {
  readonly remote = remote;
  readonly written: Uint8Array[] = [];
  readonly #chunks: (Uint8Array | Error | undefined)[];
  ending: 'open' | 'finished' | 'destroyed' = 'open';
  writeFailure: Error | undefined;
  readonly timeoutsMs: number[] = [];
  keepAliveMs: number | undefined;
  #wake = (): void => {};

  /**
   * Takes the chunks to read. `undefined` signals EOF, and an Error breaks the stream. After the
   * last chunk, reads wait for `arrive`.
   */
  constructor(...chunks: (Uint8Array | Error | undefined)[]) {
    this.#chunks = chunks;
  }

  arrive(...chunks: (Uint8Array | Error | undefined)[]): void {
    this.#chunks.push(...chunks);
    this.#wake();
  }

  async read(): Promise<Uint8Array | undefined> {
    if (this.#chunks.length === 0) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const chunk = this.#chunks.shift();
    if (chunk instanceof Error) throw chunk;
    return chunk;
  }

  write(...pieces: readonly Uint8Array[]): Promise<void> {
    if (this.writeFailure !== undefined) return Promise.reject(this.writeFailure);
    this.written.push(new Uint8Array(Buffer.concat(pieces)));
    return Promise.resolve();
  }

  expireAfter(timeoutMs: number): void {
    this.timeoutsMs.push(timeoutMs);
  }

  keepAlive(idleMs: number): void {
    this.keepAliveMs = idleMs;
  }

  finish(): void {
    this.ending = 'finished';
  }

  destroy(): void {
    this.ending = 'destroyed';
  }
}

/** A fake machine that records what the engine does. */
export class RecorderWorld implements World {
  readonly packets: { packet: Uint8Array; to: Endpoint }[] = [];
  readonly timers: { atMs: number; run: () => void }[] = [];
  readonly notices: EngineNotice[] = [];
  readonly dialed: { to: Endpoint; timeoutMs: number }[] = [];
  connection: Connection | Error = new Error('no connection was prepared');
  /** If set, sending a datagram fails with this error. */
  sendFailure: Error | undefined;
  /** The result of every address lookup. */
  found: readonly Endpoint[] | Error = [];
  now = 1_000;

  nowMs(): number {
    return this.now;
  }

  wallClockMs(): number {
    return 1_700_000_000_000 + this.now;
  }

  at(atMs: number, run: () => void): void {
    this.timers.push({ atMs, run });
  }

  send(packet: Uint8Array, to: Endpoint, failed?: (error: Error) => void): void {
    this.packets.push({ packet, to });
    if (this.sendFailure !== undefined) failed?.(this.sendFailure);
  }

  dial(to: Endpoint, timeoutMs: number): Promise<Connection> {
    this.dialed.push({ to, timeoutMs });
    return this.connection instanceof Error
      ? Promise.reject(this.connection)
      : Promise.resolve(this.connection);
  }

  lookUp(): Promise<readonly Endpoint[]> {
    return this.found instanceof Error ? Promise.reject(this.found) : Promise.resolve(this.found);
  }

  stalledMs = () => 0;
  hasRoomFor = (_member: string) => true;

  notify(notice: EngineNotice): void {
    this.notices.push(notice);
  }

  get lines(): string[] {
    return this.notices.flatMap((notice) =>
      notice.type === 'log' ? [`${notice.level} ${notice.text}`] : [],
    );
  }
}

/** Resolves once all promises that don't depend on real I/O have settled. */
export async function settled(): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
}
