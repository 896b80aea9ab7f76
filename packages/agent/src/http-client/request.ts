import { validateHeaderName, validateHeaderValue } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { errorCode } from '@tserf/core/internal';
import { HttpError, toHttpError } from './http-error.js';
import { sendHttp1, type WireRequest } from './http1.js';
import { connectToProxy, openTunnel } from './proxy.js';
import { proxyFor } from './proxy-settings.js';
import { type Hop, nextHop, siteOf, withLoginAsHeader } from './redirects.js';
import { connectTcp } from './tcp.js';
import type { HttpRequestOptions, HttpResponse } from './types.js';
import { ambiguousUrl, escapeCredentials } from './url-credentials.js';
import { endpointOf, hostOf } from './urls.js';

const redirectLimit = 20;

/** Web application firewalls reject requests without a user agent. */
const userAgent = 'tserf';

/** Implements `httpRequest`. */
export async function request(
  url: string | URL,
  options: HttpRequestOptions,
): Promise<HttpResponse> {
  let hop = firstHop(String(url), options);
  let responseMs = 0;
  let expiresAtMs: number | undefined;
  for (let redirects = 0; redirects <= redirectLimit; redirects += 1) {
    const response = await send(hop, options).catch((error) => {
      options.signal?.throwIfAborted();
      const failure = toHttpError(error);
      if (redirects === 0) throw failure;
      const { origin } = siteOf(hop);
      throw new HttpError(failure.code, `${failure.message} (after a redirect to ${origin})`);
    });
    responseMs += response.responseMs;
    if (response.certificateExpiresAtMs !== undefined)
      expiresAtMs = Math.min(response.certificateExpiresAtMs, expiresAtMs ?? Infinity);
    const next = nextHop(hop, response, options);
    if (next === undefined) return { ...response, responseMs, certificateExpiresAtMs: expiresAtMs };
    response.close();
    options.onRedirect?.(next.url.href);
    hop = next;
  }
  throw new HttpError('TOO_MANY_REDIRECTS', `more than ${redirectLimit} redirects`);
}

function firstHop(given: string, { method = 'GET', headers = {}, body }: HttpRequestOptions): Hop {
  const text = escapeCredentials(given);
  if (text === undefined) throw new HttpError('INVALID_REQUEST', `the URL ${ambiguousUrl}`);
  if (!/^https?:/i.test(text) || !URL.canParse(text))
    throw new HttpError('INVALID_REQUEST', 'not a valid http:// or https:// URL');
  return withLoginAsHeader({
    url: new URL(text),
    method: method.toUpperCase(),
    headers: Object.fromEntries(Object.entries(headers).map(checkedHeader)),
    body: typeof body === 'string' ? Buffer.from(body) : body,
  });
}

/**
 * Validates a header. Headers may come from another member, which could use a line break to inject
 * a second request.
 */
function checkedHeader([name, text]: [string, string]): [string, string] {
  // Node.js writes headers as Latin-1, so re-encode the text to get UTF-8 on the wire.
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

/**
 * Sends one request on a new connection. Connections are never reused, because an idle connection
 * can go stale, or keep working after the server has stopped accepting new ones.
 */
async function send(hop: Hop, options: HttpRequestOptions): Promise<HttpResponse> {
  const { signal } = options;
  const startTls = hop.url.protocol === 'https:' ? await prepareTls(hop, options) : undefined;
  const startMs = performance.now();
  const { socket: plain, wire } = await connect(hop, options);
  const secure = await startTls?.(plain);
  const socket = secure ?? plain;
  function close(): void {
    signal?.removeEventListener('abort', close);
    socket.destroy();
  }
  signal?.addEventListener('abort', close);
  try {
    signal?.throwIfAborted();
    const certificateExpiresAtMs = secure && expiryOf(secure);
    if (socket.destroyed) throw socket.errored ?? new Error('connection closed without a response');
    const response = await sendHttp1(socket, wire);
    const { statusCode: status = 0, headers } = response;
    return {
      status,
      headers: Object.fromEntries(
        Object.entries(headers).map(([name, value]) => [name, [value].flat().join(', ')]),
      ),
      url: hop.url.href,
      body: readBody(response, close, signal),
      responseMs: performance.now() - startMs,
      certificateExpiresAtMs,
      close,
    };
  } catch (error) {
    close();
    throw error;
  }
}

/**
 * Opens a connection, directly or through a proxy, and returns it with the request in the form that
 * this connection requires.
 */
async function connect(
  hop: Hop,
  options: HttpRequestOptions,
): Promise<{ socket: Socket; wire: WireRequest }> {
  const { url } = hop;
  const { signal, direct, refusal } = options;
  const wire = wireRequest(hop);
  const proxy = direct || refusal ? undefined : proxyFor(url, process.env);
  if (proxy !== undefined && url.protocol === 'http:') {
    const target = `${url.origin}${wire.target}`;
    const headers = { ...wire.headers, ...proxy.headers };
    return { socket: await connectToProxy(proxy, signal), wire: { ...wire, target, headers } };
  }

  const socket = await (proxy === undefined
    ? connectTcp(endpointOf(url), options)
    : openTunnel(proxy, endpointOf(url), userAgent, signal));
  return { socket, wire };
}

/**
 * Returns a function that starts TLS on a connection. The TLS code is imported lazily, so agents
 * that use only plain HTTP never load it.
 */
async function prepareTls(hop: Hop, options: HttpRequestOptions) {
  const { startTls, tlsOptions } = await import('./tls.js');
  const settings = await tlsOptions(hostOf(siteOf(hop)), options);
  return (socket: Socket) =>
    startTls(socket, { ...settings, ALPNProtocols: ['http/1.1'] }, options.signal);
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
    // A body without a length ends when the connection closes, so an abort looks like a normal end.
    signal?.throwIfAborted();
  } catch (error) {
    signal?.throwIfAborted();
    const isCut = ['ECONNRESET', 'ERR_STREAM_PREMATURE_CLOSE'].includes(errorCode(error) ?? '');
    if (!isCut) throw toHttpError(error);
    throw new HttpError('CONNECTION', 'connection closed before the response was complete');
  } finally {
    close();
  }
}
