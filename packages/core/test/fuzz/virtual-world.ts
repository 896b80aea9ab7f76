import { TimerQueue } from '../../src/engine/timer-queue.js';
import { ConnectionError } from '../../src/net/connection.js';
import { RecorderWorld } from '../engine/recorder-world.js';

/**
 * A fake machine whose timers run in virtual time. Outbound connections are refused unless the test
 * has prepared one.
 */
export class VirtualWorld extends RecorderWorld {
  override connection: RecorderWorld['connection'] = new ConnectionError('connection refused');
  #alarm: { readonly atMs: number; readonly run: () => void } | undefined;
  readonly #queue = new TimerQueue({
    nowMs: () => this.now,
    after: (delayMs, run) => {
      this.#alarm = { atMs: this.now + delayMs, run };
      return () => {
        this.#alarm = undefined;
      };
    },
    nextTurn: (run) => run(),
    packetsSeen: () => 0,
  });

  override at(atMs: number, run: () => void): void {
    this.#queue.at(atMs, run);
  }

  /** The number of pending timers. */
  get waiting(): number {
    return this.#queue.size;
  }

  /** Advances time and discards what the node has sent. */
  pass(ms: number): void {
    const untilMs = this.now + ms;
    while (this.#alarm !== undefined && this.#alarm.atMs <= untilMs) {
      const { atMs, run } = this.#alarm;
      this.#alarm = undefined;
      this.now = Math.max(this.now, atMs);
      run();
    }
    this.now = untilMs;
    this.packets.length = 0;
    this.notices.length = 0;
    this.dialed.length = 0;
  }
}
