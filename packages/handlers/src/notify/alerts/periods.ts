/** The options `collect`, `failed_for` and `quiet`. */
export interface Periods {
  readonly collectMs: number;
  readonly failedForMs: number;
  readonly quietMs: number;
}

export interface Now {
  /** For waiting: it never jumps. */
  readonly monotonicMs: number;
  /** For the ledger, which other nodes read. */
  readonly wallMs: number;
}
