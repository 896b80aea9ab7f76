// A health check that is only a path, such as `/up`. Until the app's port is known, it is an ordinary
// check with a placeholder for its origin.

import { type Check, checkSchema } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { serviceShape } from '@tserf/rollout';

/** No host has this name (RFC 6761). */
const placeholder = 'http://app.invalid';

/** Accepts any check, and also `/up` and `{ http: /up }`. */
export const healthSchema = z
  .preprocess(expandPaths, serviceShape.health.unwrap())
  .meta({
    // For the JSON Schema, whose generator cannot tell that `http` may be a path.
    get properties() {
      const { properties } = z.toJSONSchema(checkSchema, { io: 'input', target: 'draft-7' });
      const description = "A path on the app's port, such as `/up`. In a node's entry, also a URL.";
      return { ...properties, http: { type: 'string', pattern: '^(/|https?://)', description } };
    },
  })
  .optional();

export function healthPathOf(check: Check | undefined): string | undefined {
  return check?.http?.startsWith(`${placeholder}/`)
    ? check.http.slice(placeholder.length)
    : undefined;
}

/** Points a path at a port of this node. Without a port, there is nothing to request. */
export function withPort(check: Check | undefined, port: number | undefined): Check | undefined {
  const path = healthPathOf(check);
  if (check === undefined || path === undefined) return check;
  return port === undefined ? undefined : { ...check, http: originOf(port) + path };
}

/** Returns the path that a check requests, provided that it does so on this port of this node. */
export function pathOn(check: Check | undefined, port: number | undefined): string | undefined {
  if (port === undefined || !check?.http?.startsWith(`${originOf(port)}/`)) return undefined;
  return check.http.slice(originOf(port).length);
}

export function originOf(port: number): string {
  return `http://127.0.0.1:${port}`;
}

function expandPaths(check: unknown): unknown {
  if (isPath(check)) return placeholder + check;
  const { http } = Object(check);
  return isPath(http) ? { ...Object(check), http: placeholder + http } : check;
}

/** With a space, it is a command with arguments. */
function isPath(value: unknown): value is string {
  return typeof value === 'string' && /^\/\S*$/.test(value);
}
