import { decodeSnapshotLine } from './snapshot-record.js';
import { SnapshotState, type SnapshotStateOptions } from './snapshot-state.js';

/**
 * Reads a snapshot line by line. An invalid line does not affect the others (protocol/serf §19.4).
 */
export class Replay {
  readonly state: SnapshotState;
  readonly #rejoinAfterLeave: boolean;
  #unknownLines = 0;
  #firstUnknown: string | undefined;
  #hasIgnoredLeave = false;

  constructor(options: SnapshotStateOptions) {
    this.state = new SnapshotState(options);
    this.#rejoinAfterLeave = options.rejoinAfterLeave;
  }

  /** Number of lines that could not be parsed. */
  get unknownLines(): number {
    return this.#unknownLines;
  }

  get firstUnknown(): string | undefined {
    return this.#firstUnknown;
  }

  /** Whether the snapshot contains a leave that was ignored because of `rejoinAfterLeave`. */
  get hasIgnoredLeave(): boolean {
    return this.#hasIgnoredLeave;
  }

  /** Reads one line, without its line break. */
  line(text: string): void {
    const record = decodeSnapshotLine(text);
    if (record === 'comment') return;
    if (record === 'unknown') {
      this.#unknownLines += 1;
      this.#firstUnknown ??= text;
      return;
    }
    if (record.type === 'leave' && this.#rejoinAfterLeave) this.#hasIgnoredLeave = true;
    this.state.apply(record);
  }
}
