import type { AddressRefusal } from './tcp.js';
import type { TrustOptions } from './tls.js';

export interface HttpRequestOptions extends TrustOptions {
  /** `GET` by default. */
  readonly method?: string | undefined;
  /**
   * These override the default headers. If `Host` is set, the certificate must be valid for that
   * name.
   */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | Uint8Array | undefined;
  /** Aborts the request, including reading the body. There is no built-in timeout. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Which redirects to follow: all (the default), only those to the same host name on any port, or
   * none. A redirect that is not followed is returned as the response. URL credentials,
   * `Authorization` and `Cookie` are never sent to another origin.
   */
  readonly redirects?: 'follow' | 'same-host' | 'none' | undefined;
  /**
   * Called before a redirect is followed, with its URL. If it throws, the request fails with that
   * error.
   */
  readonly onRedirect?: ((url: string) => void) | undefined;
  /** If this returns true for a redirect's status, the redirect is not followed. */
  readonly stopsAt?: ((status: number) => boolean) | undefined;
  /** Ignores the proxy variables. */
  readonly direct?: boolean | undefined;
  /**
   * Vets each IP address before it is contacted. It implies `direct`, because a proxy would resolve
   * the name again.
   */
  readonly refusal?: AddressRefusal | undefined;
}

export interface HttpResponse {
  readonly status: number;
  /** By lowercase name. Repeated headers are joined with commas. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** The final URL after redirects, without credentials. Use `redactUrl` to display it. */
  readonly url: string;
  /** The raw body, never decompressed. Iteration throws an `HttpError` if it is truncated. */
  readonly body: AsyncIterable<Uint8Array>;
  /**
   * Time until the headers arrived, including DNS lookups and redirects but not loading the client.
   */
  readonly responseMs: number;
  /**
   * The earliest expiry among the servers' certificates, in milliseconds since the epoch. Undefined
   * without TLS.
   */
  readonly certificateExpiresAtMs: number | undefined;
  /** Closes the connection. Call it if you do not iterate over `body`. */
  close(): void;
}
