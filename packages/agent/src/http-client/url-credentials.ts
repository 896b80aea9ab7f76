// See docs/guides/proxies.md, "Credentials in URLs".

export const ambiguousUrl =
  'is ambiguous: percent-encode @ / ? and # in its credentials, and @ in its path (%40 %2F %3F %23)';

/** An authority that is clearly a host, rather than a user name and the start of a password. */
const obviousHost = /^([^:]*|(localhost|[\d.]+|\[.*\])(:\d+)?)$/;

/**
 * Percent-encodes the delimiters in a URL's credentials, which extend to the last `@`. Providers
 * issue user names with `@` and passwords with `/`, and people paste them unescaped.
 *
 * @returns Undefined for an HTTP URL in which that `@` could also be part of the path.
 * @example
 * ```ts
 * escapeCredentials('https://ada:p/w@example.com/'); // https://ada:p%2Fw@example.com/
 * ```
 */
export function escapeCredentials(url: string): string | undefined {
  const [, scheme, login, rest] = /^([a-z][a-z\d+.-]*):\/\/(.*)@(.*)$/is.exec(url) ?? [];
  if (scheme === undefined || login === undefined) return url;
  const escaped = `${scheme}://${login.replace(/[@/?#\\]/g, encodeURIComponent)}@${rest}`;
  const [, authority = '', path] = /^([^/?#\\]*)([/?#\\].*)$/s.exec(login) ?? [];
  if (path === undefined || !/^https?$/i.test(scheme)) return escaped;

  if (!URL.canParse(url)) return path.includes('@') ? undefined : escaped;
  // An `@` is common in a query, and at the start of a path segment, as in `/@scope/name`.
  const isUnusual = /^[^?]*[^/]@/s.test(`${path}@`);
  return isUnusual && !obviousHost.test(authority) ? undefined : url;
}
