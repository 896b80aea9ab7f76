import { STATUS_CODES, validateHeaderName, validateHeaderValue } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { errorCode } from '@tserf/core/internal';
import type { WireRequest } from './exchange.js';
import { HttpError, toHttpError } from './http-error.js';
import { sendHttp1 } from './http1.js';
import { connectToProxy, openTunnel, proxyHeaders, speaksHttp } from './proxy.js';
import { proxyFor } from './proxy-settings.js';
import { type Hop, nextHop, siteOf, withLoginAsHeader } from './redirects.js';
import { connectTcp } from './tcp.js';
import type { HttpRequestOptions, HttpResponse } from './types.js';
import { endpointOf, hostOf } from './urls.js';

const redirectLimit = 20;

/** Firewalls for web applications reject requests without one. */
const userAgent = 'tserf';

/** Implements `httpRequest`. */
export async function request(
  url: string | URL,
  options: HttpRequestOptions,
): Promise<HttpResponse> {
  let hop = firstHop(String(url), options);
  let expiresAtMs: number | undefined;
  for (let redirects = 0; redirects <= redirectLimit; redirects += 1) {
    const response = await send(hop, options).catch((error) => {
      options.signal?.throwIfAborted();
      throw toHttpError(error);
    });
    if (response.certificateExpiresAtMs !== undefined)
      expiresAtMs = Math.min(response.certificateExpiresAtMs, expiresAtMs ?? Infinity);
    const next = nextHop(hop, response, options.redirects);
    if (next === undefined) return { ...response, certificateExpiresAtMs: expiresAtMs };
    response.close();
    hop = next;
  }
  throw new HttpError('TOO_MANY_REDIRECTS', `more than ${redirectLimit} redirects`);
}

function firstHop(text: string, { method = 'GET', headers = {}, body }: HttpRequestOptions): Hop {
  if (!/^https?:/i.test(text) || !URL.canParse(text))
    throw new HttpError('INVALID_REQUEST', 'not a valid http:// or https:// URL');
  return withLoginAsHeader({
    url: new URL(text),
    method: method.toUpperCase(),
    headers: Object.fromEntries(Object.entries(headers).map(checkedHeader)),
    body: typeof body === 'string' ? Buffer.from(body) : body,
  });
}

/** Headers may come from another member, which could hide a second request behind a line break. */
function checkedHeader([name, text]: [string, string]): [string, string] {
  // Node.js writes headers as Latin-1. This makes it send the text as UTF-8.
  const value = Buffer.from(text).toString('latin1');
  try {
    validateHeaderName(name);
    validateHeaderValue(name, value);
  } catch {
    throw new HttpError(
      'INVALID_REQUEST',
      'a header has an invalid character in its name or value',
    );
  }
  return [name.toLowerCase(), value];
}

/** Each request has its own connection. An idle one can go stale, or keep working when the server accepts no new ones. */
async function send(hop: Hop, options: HttpRequestOptions): Promise<HttpResponse> {
  const { signal } = options;
  const { socket, wire } = await connect(hop, options);
  function close(): void {
    signal?.removeEventListener('abort', close);
    socket.destroy();
  }
  signal?.addEventListener('abort', close);
  try {
    signal?.throwIfAborted();
    const certificateExpiresAtMs =
      hop.url.protocol === 'https:' ? expiryOf(socket as TLSSocket) : undefined;
    const { status, statusText, headers, body } = await sendHttp1(socket, wire);
    return {
      status,
      statusText: statusText || (STATUS_CODES[status] ?? ''),
      headers: Object.fromEntries(
        Object.entries(headers).map(([name, value]) => [name, [value].flat().join(', ')]),
      ),
      url: hop.url.href,
      body: readBody(body, close, signal),
      certificateExpiresAtMs,
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

/** Opens the connection for a request, and returns the request as that connection needs it. */
async function connect(
  hop: Hop,
  options: HttpRequestOptions,
): Promise<{ socket: Socket; wire: WireRequest }> {
  const { url } = hop;
  const { signal, direct, refusal } = options;
  const wire = wireRequest(hop);
  const proxy = direct || refusal ? undefined : proxyFor(url, process.env);
  if (proxy !== undefined && speaksHttp(proxy) && url.protocol === 'http:') {
    const target = `${url.origin}${wire.target}`;
    const headers = { ...wire.headers, ...proxyHeaders(proxy) };
    return { socket: await connectToProxy(proxy, signal), wire: { ...wire, target, headers } };
  }

  // Agents that only check plain HTTP never load TLS.
  const tls = url.protocol === 'https:' ? await import('./tls.js') : undefined;
  const socket = await (proxy === undefined
    ? connectTcp(endpointOf(url), options)
    : openTunnel(proxy, endpointOf(url), userAgent, signal));
  if (tls === undefined) return { socket, wire };
  const protocols = ['http/1.1'];
  return {
    socket: await tls.startTls(socket, hostOf(siteOf(hop)), { ...options, protocols }),
    wire,
  };
}

function wireRequest({ url, method, headers, body }: Hop): WireRequest {
  return {
    method,
    target: `${url.pathname}${url.search}`,
    headers: {
      host: url.host,
      'user-agent': userAgent,
      accept: '*/*',
      ...headers,
      ...(body && { 'content-length': String(body.length) }),
    },
    body,
  };
}

function expiryOf(socket: TLSSocket): number | undefined {
  return Date.parse(socket.getPeerCertificate().valid_to) || undefined;
}

async function* readBody(
  body: AsyncIterable<Uint8Array>,
  close: () => void,
  signal: AbortSignal | undefined,
): AsyncGenerator<Uint8Array> {
  try {
    yield* body;
    // A body without a length ends with its connection, so an abort looks like its end.
    signal?.throwIfAborted();
  } catch (error) {
    signal?.throwIfAborted();
    if (errorCode(error) !== 'ECONNRESET') throw toHttpError(error);
    throw new HttpError('CONNECTION', 'connection closed before the response was complete');
  } finally {
    close();
  }
}
