import { formatGoDuration, isLoopback, withSignal } from '@tserf/core/internal';
import { connectTcp, httpRequest } from '../http-client/client.js';
import { HttpError } from '../http-client/http-error.js';
import type { AddressRefusal } from '../http-client/tcp.js';
import type { HttpResponse } from '../http-client/types.js';
import { endpointOf, hostOf, isLocalhostName } from '../http-client/urls.js';
import type { CheckDetails, CheckSettings } from './check-schema.js';
import { isExpectedStatus } from './expected-status.js';

interface Options {
  readonly signal: AbortSignal;
  readonly refusal?: AddressRefusal | undefined;
}

type Measured = CheckDetails & { readonly responseMs: number };

/** The server has not answered a check in time, or has answered with the wrong `status`. */
export class ResponseError extends Error {
  override readonly name = 'ResponseError';
  /** Undefined if there was no response. */
  readonly status: number | undefined;

  constructor(message: string, status?: number) {
    super(message);
    this.status = status;
  }
}

const httpsRemedy =
  "if a proxy or CDN handles HTTPS, the app needs X-Forwarded-Proto: https, from that proxy and in the check's 'headers'";

/** `contains` searches only this much of a body. */
const bodyLimitBytes = 2 ** 20;

const defaultWarningDays = 14;
const dayMs = 86_400_000;

/**
 * Runs an `http` or `tcp` check against `address`.
 *
 * @throws {Error} With a short reason that never includes the response body.
 */
export function runNetworkCheck(
  address: string,
  check: CheckSettings,
  options: Options,
): Promise<CheckDetails> {
  const { timeout, max_response_time: limitMs = Infinity } = check;
  const run = check.http === undefined ? checkTcp : checkHttp;
  return withSignal([options.signal], timeout, async (signal) => {
    const details = await run(address, check, { ...options, signal }).catch((error) => {
      options.signal.throwIfAborted();
      if (!signal.aborted) throw error;
      throw new ResponseError(`no response within ${formatGoDuration(timeout)}`);
    });
    if (details.responseMs <= limitMs) return details;
    const took = formatGoDuration(Math.ceil(details.responseMs));
    throw new Error(`took ${took}, over the limit of ${formatGoDuration(limitMs)}`);
  });
}

async function checkTcp(address: string, _: CheckSettings, options: Options): Promise<Measured> {
  // Parse as `http`, because `URL` doesn't convert internationalized names for unknown schemes.
  const { host } = endpointOf(new URL(address.replace(/^tcp/, 'http')));
  const port = Number(new URL(address).port);
  const startMs = performance.now();
  const socket = await connectTcp({ host, port }, options);
  socket.destroy();
  return { responseMs: performance.now() - startMs };
}

async function checkHttp(url: string, check: CheckSettings, options: Options): Promise<Measured> {
  const { contains, certificate_warning_days: warningDays = defaultWarningDays } = check;
  const isExpected = (status: number) => isExpectedStatus(status, check.status);
  const host = hostOf(new URL(url));
  const isLocal = isLocalhostName(host) || isLoopback(host);
  let wantsHttps = false;
  const response = await httpRequest(url, {
    ...options,
    headers: check.headers,
    redirects: 'same-host',
    stopsAt: isExpected,
    caFile: check.ca,
    insecure: check.insecure,
    // Bypass the proxy for loopback hosts. Otherwise the check would reach the proxy's own loopback
    // interface instead of this node's.
    direct: isLocal,
    onRedirect(next) {
      wantsHttps = isLocal && url.startsWith('http:') && next.startsWith('https:');
    },
  }).catch((error) => {
    if (!wantsHttps || !(error instanceof HttpError)) throw error;
    throw new HttpError(error.code, `${error.message}; ${httpsRemedy}`);
  });
  try {
    if (!isExpected(response.status))
      throw new ResponseError(statusProblem(response), response.status);
    const headersMs = performance.now();
    if (contains !== undefined) await findText(response.body, contains);
    const responseMs = response.responseMs + performance.now() - headersMs;
    const warning = expiryWarning(response.certificateExpiresAtMs, warningDays);
    return warning === undefined ? { responseMs } : { responseMs, warning };
  } finally {
    response.close();
  }
}

function statusProblem({ status, headers: { location }, url }: HttpResponse): string {
  const isRedirect = status >= 300 && status < 400 && location && URL.canParse(location, url);
  const host = isRedirect ? new URL(location, url).host : '';
  return host === '' ? `status ${status}` : `status ${status} (a redirect to ${host})`;
}

async function findText(body: AsyncIterable<Uint8Array>, text: string): Promise<void> {
  const needle = Buffer.from(text);
  let window = Buffer.alloc(0);
  let readBytes = 0;
  for await (const chunk of body) {
    // The text may span chunks.
    window = Buffer.concat([window.subarray(-needle.length), chunk]);
    if (window.includes(needle)) return;
    readBytes += chunk.length;
    if (readBytes > bodyLimitBytes)
      throw new Error(`the first MiB of the body does not contain "${text}"`);
  }
  throw new Error(`the body does not contain "${text}"`);
}

function expiryWarning(expiresAtMs: number | undefined, warningDays: number): string | undefined {
  if (expiresAtMs === undefined || warningDays === 0) return undefined;
  const leftMs = expiresAtMs - Date.now();
  if (leftMs > warningDays * dayMs) return undefined;
  const time = `${new Date(expiresAtMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
  return `the certificate ${leftMs > 0 ? 'expires' : 'expired'} on ${time}`;
}
