/** The `group_wait`, `failed_for` and `repeat_window` options. */
export interface Periods {
  readonly groupWaitMs: number;
  readonly failedForMs: number;
  readonly repeatWindowMs: number;
}

export interface Now {
  /** Used for delays, because it never jumps. */
  readonly monotonicMs: number;
  /** Used in the ledger, which other nodes read. */
  readonly wallMs: number;
}
