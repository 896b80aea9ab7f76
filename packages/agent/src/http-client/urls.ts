import { escapeCredentials } from './url-credentials.js';

/**
 * Makes a URL safe to display by removing its credentials, query values and fragment. The path is
 * kept.
 *
 * @example
 * ```ts
 * redactUrl('https://ada:secret@example.com/app.tgz?token=abc'); // https://example.com/app.tgz?token=…
 * ```
 */
export function redactUrl(url: string | URL): string {
  const text = escapeCredentials(String(url)) ?? '';
  if (!URL.canParse(text)) return '(invalid URL)';
  const { protocol, host, pathname, search } = new URL(text);
  // Hide a URL that lacks `//`, because its credentials would be parsed as the scheme and path.
  if (host === '') return '(invalid URL)';
  // Also redact parameters that have no name, because they may be tokens.
  const parameters = search
    .split('&')
    .map((each) => `${/^[^=]*=(?=[^=])|^\?/.exec(each)?.[0] ?? ''}…`);
  return `${protocol}//${host}${pathname}${search === '' ? '' : parameters.join('&')}`;
}

/** Returns the value of an `Authorization` header for a URL's credentials, if it has any. */
export function basicAuthorization({ username, password }: URL): string | undefined {
  if (username === '' && password === '') return undefined;
  return `Basic ${percentDecode(`${username}:${password}`).toString('base64')}`;
}

/** A `%` that doesn't start a valid escape is kept as is. */
function percentDecode(ascii: string): Buffer {
  const byteOf = (_: string, hex: string) => String.fromCharCode(Number.parseInt(hex, 16));
  return Buffer.from(ascii.replace(/%([\da-f]{2})/gi, byteOf), 'latin1');
}

/** A host name or an IP address without brackets, and a port. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '');
}

export function endpointOf(url: URL): Endpoint {
  return { host: hostOf(url), port: Number(url.port || (url.protocol === 'https:' ? 443 : 80)) };
}

/** `localhost` and its subdomains always refer to this machine (RFC 6761 §6.3). */
export function isLocalhostName(host: string): boolean {
  return /(^|\.)localhost\.?$/i.test(host);
}
