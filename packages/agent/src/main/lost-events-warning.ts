import { after, type LostEventsNotice, lostEventsText, type Timer } from '@tserf/core/internal';
import { dropWarningMs } from '../handlers/drops.js';

/** Warns for a while when the gossip engine has dropped events before any handler could get them. */
export class LostEventsWarning {
  readonly #warn: (message: string | undefined) => void;
  readonly #counts = new Map<LostEventsNotice['cause'], number>();
  #expiry: Timer | undefined;

  constructor(warn: (message: string | undefined) => void) {
    this.#warn = warn;
  }

  add(notice: LostEventsNotice): void {
    this.#counts.set(notice.cause, (this.#counts.get(notice.cause) ?? 0) + notice.count);
    const texts = [...this.#counts].map(([cause, count]) => lostEventsText({ cause, count }));
    this.#warn(texts.join('; '));
    this.stop();
    this.#expiry = after(dropWarningMs, () => {
      this.#counts.clear();
      this.#warn(undefined);
    });
  }

  stop(): void {
    this.#expiry?.cancel();
  }
}
