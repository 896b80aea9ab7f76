/** The `collect`, `failed_for` and `quiet` options. */
export interface Periods {
  readonly collectMs: number;
  readonly failedForMs: number;
  readonly quietMs: number;
}

export interface Now {
  /** Used for delays, because it never jumps. */
  readonly monotonicMs: number;
  /** Used in the ledger, which other nodes read. */
  readonly wallMs: number;
}
