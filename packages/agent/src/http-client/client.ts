import type { Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import type { TcpOptions } from './tcp.js';
import type { TrustOptions } from './tls.js';
import type { HttpRequestOptions, HttpResponse } from './types.js';
import type { Endpoint } from './urls.js';

/**
 * Sends an HTTP request with the same defaults as `curl` on this machine: its trust store, proxy
 * variables and connection behavior. See docs/guides/proxies.md. Credentials in the URL are sent as
 * Basic authentication. The client is loaded on first use.
 *
 * @returns The response, regardless of its status, as soon as the headers have arrived. Either
 *   iterate over its `body` or `close` it.
 * @throws {HttpError} If there is no response. After an abort, the signal's reason is thrown
 *   instead.
 * @example
 * ```ts
 * const response = await httpRequest('https://example.com/app.tgz', { signal });
 * await pipeline(response.body, createWriteStream('app.tgz'));
 * ```
 */
export async function httpRequest(
  url: string | URL,
  options: HttpRequestOptions = {},
): Promise<HttpResponse> {
  const { request } = await import('./request.js');
  return request(url, options);
}

/**
 * Opens a TCP connection the way `httpRequest` does, for other protocols. It uses no proxy.
 *
 * @throws {HttpError} With the code `CONNECTION`.
 */
export async function connectTcp(endpoint: Endpoint, options?: TcpOptions): Promise<Socket> {
  return (await import('./tcp.js')).connectTcp(endpoint, options);
}

/**
 * Returns `tls.connect` options that verify the certificate of `host` the same way as
 * `httpRequest`, for use with other protocols.
 *
 * @throws {HttpError} With the code `TLS` if a CA file is unusable.
 */
export async function tlsOptions(host: string, trust?: TrustOptions): Promise<ConnectionOptions> {
  return (await import('./tls.js')).tlsOptions(host, trust);
}
