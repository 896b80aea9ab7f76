import type { HttpRequestOptions, HttpResponse } from './types.js';
import { basicAuthorization } from './urls.js';

/** One request in a redirect chain. */
export interface Hop {
  /** The URL to connect to, without credentials. */
  readonly url: URL;
  readonly method: string;
  /** By lowercase name. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | undefined;
}

const redirectStatuses = new Set([301, 302, 303, 307, 308]);

/** Moves a URL's credentials into the `authorization` header, unless that is already set. */
export function withLoginAsHeader(hop: Hop): Hop {
  const authorization = basicAuthorization(hop.url);
  if (authorization === undefined) return hop;
  const url = new URL(hop.url);
  url.username = '';
  url.password = '';
  return { ...hop, url, headers: { authorization, ...hop.headers } };
}

/** Returns the URL as the server sees it, which differs from `url` if a `host` header is set. */
export function siteOf({ url, headers: { host } }: Hop): URL {
  const text = `${url.protocol}//${host}${url.pathname}${url.search}`;
  return host !== undefined && URL.canParse(text) ? new URL(text) : url;
}

/** Returns the request that follows a redirect, or undefined if the response is final. */
export function nextHop(
  hop: Hop,
  { status, headers: { location } }: Pick<HttpResponse, 'status' | 'headers'>,
  { redirects, stopsAt }: Pick<HttpRequestOptions, 'redirects' | 'stopsAt'>,
): Hop | undefined {
  if (!redirectStatuses.has(status) || !location) return undefined;
  if (redirects === 'none' || stopsAt?.(status)) return undefined;
  const site = siteOf(hop);
  const url = parseLocation(location, site);
  if (url === undefined) return undefined;
  // A server that has been told of a proxy's TLS refers to itself with `https`.
  const isBehindTls = site.protocol === 'http:' && hop.headers['x-forwarded-proto'] === 'https';
  if (isBehindTls && url.host === site.host) url.protocol = 'http:';
  const isSameSite = url.hostname === site.hostname;
  if (redirects === 'same-host' && !isSameSite && url.hostname !== hop.url.hostname)
    return undefined;

  const headers = { ...hop.headers };
  const isSameOrigin = url.origin === site.origin;
  if (!isSameOrigin && url.origin !== hop.url.origin) {
    delete headers['authorization'];
    delete headers['cookie'];
  }
  if (!isSameSite) delete headers['host'];
  else if (headers['host'] !== undefined) {
    // Stay on the server that the caller chose. The site's name may resolve to a different one,
    // such as a load balancer.
    headers['host'] = url.host;
    url.hostname = hop.url.hostname;
    if (isSameOrigin) url.port = hop.url.port;
  }

  const becomesGet = status === 303 ? hop.method !== 'HEAD' : status < 303 && hop.method === 'POST';
  if (!becomesGet) return withLoginAsHeader({ ...hop, url, headers });
  delete headers['content-type'];
  return withLoginAsHeader({ url, method: 'GET', headers, body: undefined });
}

function parseLocation(location: string, base: URL): URL | undefined {
  // Node.js decodes headers as Latin-1, and some servers send paths in raw UTF-8.
  const text = location.replace(
    /[\x80-\xff]/g,
    (byte) => `%${byte.charCodeAt(0).toString(16).toUpperCase()}`,
  );
  const url = URL.canParse(text, base.href) ? new URL(text, base) : undefined;
  return url?.protocol === 'http:' || url?.protocol === 'https:' ? url : undefined;
}
