import { isIP } from 'node:net';
import { Networks } from '@tserf/core/internal';
import { HttpError } from './http-error.js';
import { escapeCredentials } from './url-credentials.js';
import { basicAuthorization, type Endpoint, hostOf } from './urls.js';

const schemes = ['http', 'https'] as const;

export interface ProxyServer extends Endpoint {
  readonly scheme: (typeof schemes)[number];
  /** The credentials to send to the proxy, if any. */
  readonly headers: Readonly<Record<string, string>>;
}

type Environment = Readonly<Record<string, string | undefined>>;

/**
 * The proxy that the environment names for a URL, or undefined for a direct connection.
 *
 * @throws {HttpError} With the code `PROXY` if the variable that applies is invalid.
 */
export function proxyFor(url: URL, environment: Environment): ProxyServer | undefined {
  // Under CGI, `HTTP_PROXY` comes from a request header (httpoxy).
  const plain = environment['REQUEST_METHOD'] ? ['http_proxy'] : ['http_proxy', 'HTTP_PROXY'];
  const own = url.protocol === 'https:' ? ['https_proxy', 'HTTPS_PROXY'] : plain;
  const variable = [...own, 'all_proxy', 'ALL_PROXY'].find((name) => environment[name]);
  if (variable === undefined) return undefined;
  if (isExempt(hostOf(url), environment['no_proxy'] || environment['NO_PROXY'] || ''))
    return undefined;
  return parseProxy(variable, environment[variable] ?? '');
}

function parseProxy(variable: string, value: string): ProxyServer {
  const [, given = 'http', rest] = /^(?:([a-z][a-z\d+.-]*):\/\/)?(.*)$/is.exec(value.trim()) ?? [];
  const scheme = schemes.find((each) => each === given.toLowerCase());
  // Use a made-up scheme so that `URL` doesn't drop a default port.
  const text = escapeCredentials(`proxy://${rest}`) ?? '';
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (scheme === undefined || url === undefined || url.hostname === '') {
    const expected = `[SCHEME://][USER:PASSWORD@]HOST[:PORT], with one of ${schemes.join(', ')}`;
    throw new HttpError(
      'PROXY',
      `the environment variable ${variable} is invalid: expected ${expected}`,
    );
  }
  const port = Number(url.port || (scheme === 'https' ? 443 : 1080));
  const login = basicAuthorization(url);
  return {
    scheme,
    host: hostOf(url),
    port,
    headers: login ? { 'proxy-authorization': login } : {},
  };
}

/**
 * Whether `no_proxy` exempts a host. A host name entry matches that name and its subdomains. If the
 * host is an IP address, it is matched against address and network entries. Names are never
 * resolved.
 */
function isExempt(host: string, noProxy: string): boolean {
  if (noProxy.trim() === '*') return true;
  const entries = noProxy.toLowerCase().split(/[\s,]+/);
  if (isIP(host)) return entries.some((entry) => isInNetwork(host, entry));
  const name = `.${withoutOuterDots(host)}`;
  return entries.some((entry) => entry !== '' && name.endsWith(`.${withoutOuterDots(entry)}`));
}

function withoutOuterDots(name: string): string {
  return name.replace(/^\.|\.$/g, '');
}

function isInNetwork(address: string, entry: string): boolean {
  try {
    return new Networks([entry]).includes(address);
  } catch (error) {
    if (error instanceof RangeError) return false;
    throw error;
  }
}
