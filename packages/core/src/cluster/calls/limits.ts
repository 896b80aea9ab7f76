// Each limit applies to one member, so that a sick one can't use up what the others need. Bytes are
// counted with `weightOf`.

const mebibyte = 1_024 * 1_024;

export interface Load {
  readonly calls: number;
  readonly bytes: number;
}

/** What a caller allows itself toward one member. */
export const callerLimits = {
  /** The calls that it has sent, and that haven't ended. Further ones wait. */
  open: { calls: 1_024, bytes: 32 * mebibyte },
  /** The calls that wait. Further ones are refused. */
  waiting: { calls: 100_000, bytes: 256 * mebibyte },
  /** What is on its way. A call that is held back can still be known not to have run. */
  unacknowledgedBytes: 8 * mebibyte,
};

/** What a responder allows one member. */
export const responderLimits = {
  /** Further calls are refused. It leaves room for those of a process that has just restarted. */
  open: { calls: 2 * callerLimits.open.calls, bytes: 2 * callerLimits.open.bytes },
  /** While its responses on their way exceed this, its next call waits. */
  unacknowledgedBytes: 32 * mebibyte,
  /** Beyond this, the response of a call that was already running becomes an error. */
  backlogBytes: 256 * mebibyte,
  /** While the items of its streams on their way exceed this, the next ones wait. */
  unacknowledgedItemBytes: 4 * mebibyte,
};

/** The open calls of all members together. It only matters if many of them misbehave. */
export const receivedLimitBytes = 1_024 * mebibyte;

/** How far a stream may be ahead of its reader. That grows with what has been read. */
export const streamWindowBytes = { least: 256 * 1_024, most: 4 * mebibyte };

/** How often each side asks whether the other still has a call. It also keeps the pipeline open. */
export const checkIntervalMs = 1_000;

/** How long a closing member keeps answering the requests that it has already received. */
export const closeLimitMs = 5_000;

/** Maximum length of the reason in a reply. */
export const reasonLimit = 2_000;

/** Counts calls against a limit. */
export class Budget {
  readonly #limit: Load;
  calls = 0;
  bytes = 0;

  constructor(limit: Load) {
    this.#limit = limit;
  }

  hasRoomFor(bytes: number): boolean {
    return this.calls < this.#limit.calls && this.bytes + bytes <= this.#limit.bytes;
  }

  take(bytes: number): void {
    this.calls += 1;
    this.bytes += bytes;
  }

  free(bytes: number): void {
    this.calls -= 1;
    this.bytes -= bytes;
  }
}
