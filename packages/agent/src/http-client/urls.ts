/**
 * A URL that is safe to show: without its login, the values of its query, and its fragment. The path stays.
 *
 * @example
 * redactUrl('https://ada:secret@example.com/app.tgz?token=abc'); // https://example.com/app.tgz?token=…
 */
export function redactUrl(url: string | URL): string {
  const text = String(url);
  if (!URL.canParse(text)) return '(invalid URL)';
  const { protocol, host, pathname, search } = new URL(text);
  // Without `//`, a login would be parsed as the scheme and the path.
  if (host === '') return '(invalid URL)';
  // A parameter without a name may be a token.
  const parameters = search
    .split('&')
    .map((each) => `${/^[^=]*=(?=[^=])|^\?/.exec(each)?.[0] ?? ''}…`);
  return `${protocol}//${host}${pathname}${search === '' ? '' : parameters.join('&')}`;
}

/** Percent-decoded. They are bytes, because a password need not be UTF-8. */
export interface Login {
  readonly user: Buffer;
  readonly password: Buffer;
}

export function loginOf({ username, password }: URL): Login | undefined {
  if (username === '' && password === '') return undefined;
  return { user: percentDecode(username), password: percentDecode(password) };
}

/** A `%` that starts no escape stands for itself. */
function percentDecode(ascii: string): Buffer {
  const byteOf = (_: string, hex: string) => String.fromCharCode(Number.parseInt(hex, 16));
  return Buffer.from(ascii.replace(/%([\da-f]{2})/gi, byteOf), 'latin1');
}

export function basicAuthorization({ user, password }: Login): string {
  return `Basic ${Buffer.concat([user, Buffer.from(':'), password]).toString('base64')}`;
}

/** The query as it was written, if it can be sent that way. `URL` encodes quotes, which invalidates the signature of a signed URL. */
export function queryOf(text: string, { search }: URL): string {
  return /^[^?#]*(\?[!"$-~]*)(?:#|$)/.exec(text)?.[1] ?? search;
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

/** `localhost` and the names below it always mean this machine (RFC 6761 §6.3). */
export function isLocalhostName(host: string): boolean {
  return /(^|\.)localhost\.?$/i.test(host);
}

/** Whether a host, as `hostOf` returns it, is this machine's loopback interface. */
export function isLoopbackHost(host: string): boolean {
  return isLocalhostName(host) || host === '::1' || /^127(\.\d+){3}$/.test(host);
}
