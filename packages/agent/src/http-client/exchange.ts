/** A single request on a dedicated connection, in any HTTP version. */
export interface WireRequest {
  readonly method: string;
  /** The path and query, or the whole URL for a proxy. */
  readonly target: string;
  /** By lowercase name, including `host`. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
}

export interface WireResponse {
  readonly status: number;
  readonly statusText: string;
  readonly headers: Readonly<Record<string, string | string[] | number | undefined>>;
  /** Throws if the connection closes before the body is complete. */
  readonly body: AsyncIterable<Uint8Array>;
}

/** Maximum size of the response headers, as in curl. Node.js defaults to 16 KiB. */
export const headerLimitBytes = 300 * 1_024;
