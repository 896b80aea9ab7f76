import { after, type LostEventsNotice, lostEventsText, type Timer } from '@tserf/core/internal';
import { dropWarningMs } from '../handlers/drops.js';

/** Warns for a while when the gossip engine has dropped events before any handler could get them. */
export class LostEventsWarning {
  readonly #warn: (message: string | undefined) => void;
  readonly #causes = new Set<LostEventsNotice['cause']>();
  #expiry: Timer | undefined;

  constructor(warn: (message: string | undefined) => void) {
    this.#warn = warn;
  }

  add(notice: LostEventsNotice): void {
    this.#causes.add(notice.cause);
    this.#warn([...this.#causes].map(lostEventsText).join('; '));
    this.stop();
    this.#expiry = after(dropWarningMs, () => {
      this.#causes.clear();
      this.#warn(undefined);
    });
  }

  stop(): void {
    this.#expiry?.cancel();
  }
}
