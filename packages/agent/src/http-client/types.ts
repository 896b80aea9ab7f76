import type { AddressRefusal } from './tcp.js';
import type { TrustOptions } from './tls.js';

export interface HttpRequestOptions extends TrustOptions {
  /** `GET` by default. */
  readonly method?: string | undefined;
  /** They replace the defaults. With `Host`, the certificate must be valid for that name. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly body?: string | Uint8Array | undefined;
  /** Aborts the request, including the reading of the body. There is no other timeout. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Which redirects to follow: all (the default), those to the same host name on any port, or none. A redirect that is not followed is
   * the response. Another origin never gets the login, `Authorization` or `Cookie`.
   */
  readonly redirects?: 'follow' | 'same-host' | 'none' | undefined;
  /** Called before a redirect is followed, with its URL. If it throws, the request fails with that error. */
  readonly onRedirect?: ((url: string) => void) | undefined;
  /** Statuses for which it returns true are never followed. */
  readonly stopsAt?: ((status: number) => boolean) | undefined;
  /** Ignores the proxy variables. */
  readonly direct?: boolean | undefined;
  /** Vets each IP address before it is contacted. It implies `direct`, because a proxy would resolve the name again. */
  readonly refusal?: AddressRefusal | undefined;
}

export interface HttpResponse {
  readonly status: number;
  /** Such as `Not Found`. */
  readonly statusText: string;
  /** By lowercase name. Repeated headers are joined with commas. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  /** The URL after redirects, without a login. Use `redactUrl` to show it. */
  readonly url: string;
  /** The bytes as they were sent, never decompressed. Iterating throws an `HttpError` if they are incomplete. */
  readonly body: AsyncIterable<Uint8Array>;
  /** The time until the headers had arrived, including lookups and redirects, but not the loading of the client. */
  readonly responseMs: number;
  /** When the first of the servers' certificates expires, in milliseconds since 1970. Undefined without TLS. */
  readonly certificateExpiresAtMs: number | undefined;
  /** Closes the connection. Call it if you do not iterate over `body`. */
  close(): void;
}
