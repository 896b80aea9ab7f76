import type { IncomingHttpHeaders } from 'node:http';
import { isLoopback } from '@tserf/core/internal';
import type { Access } from '../auth/access.js';
import type { Action, Permissions } from '../auth/permissions.js';
import { HttpStatusError } from './exchange.js';

/** Sent with every response. There are deliberately no CORS headers. */
export const securityHeaders = {
  'content-security-policy': [
    ...['default-src', 'base-uri', 'form-action', 'frame-ancestors'].map(
      (name) => `${name} 'none'`,
    ),
    ...['script-src', 'style-src', 'img-src', 'connect-src'].map((name) => `${name} 'self'`),
  ].join('; '),
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'same-origin',
  'x-content-type-options': 'nosniff',
  'cache-control': 'no-store',
};

/** Rejects cross-site requests, based on headers that only browsers send. */
export function refuseOtherSites({ origin, host, ...headers }: IncomingHttpHeaders): void {
  const site = headers['sec-fetch-site'] ?? 'none';
  const isOwn = [undefined, `http://${host}`, `https://${host}`].includes(origin);
  if (!isOwn || (site !== 'none' && site !== 'same-origin'))
    throw new HttpStatusError(403, 'cross-site requests are not allowed');
}

/**
 * Whether the `Host` header refers to this machine. This guards against DNS rebinding: a website
 * can point its own domain at this machine, but the browser then sends that domain as `Host`.
 */
export function hasLocalHost({ host = '' }: IncomingHttpHeaders): boolean {
  const name = URL.canParse(`http://${host}`) ? new URL(`http://${host}`).hostname : '';
  return isLoopback(name) || name.endsWith('.localhost');
}

/** Returns the permissions of a request's token. Only local requests may omit the token. */
export function permissionsOf(
  access: Access,
  headers: IncomingHttpHeaders,
  isLocal: boolean,
): Permissions {
  const [, token] = /^Bearer +(.+)$/i.exec(headers.authorization ?? '') ?? [];
  const isDirect = isLocal && (headers.forwarded ?? headers['x-forwarded-for']) === undefined;
  const permissions = token ? access.permissionsOf(token) : isDirect ? access.anonymous : undefined;
  if (permissions !== undefined && permissions.list.length > 0) return permissions;
  const problem = token ? 'the token is invalid or has expired' : 'a token is required';
  throw new HttpStatusError(
    401,
    `${problem}: run "tserf dashboard", or send "Authorization: Bearer TOKEN"`,
  );
}

export function demand(permissions: Permissions, action: Action): void {
  if (!permissions.allows(action)) throw new HttpStatusError(403, permissions.refusal(action));
}
