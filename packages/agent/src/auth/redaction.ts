/*
 * Command lines and the output of commands may contain passwords, so clients need `monitor` to see
 * them. A failure travels as text through plugins, threads, state files and other members, some of
 * which run an earlier version. So the agent that the client is connected to, which alone knows its
 * permissions, redacts whatever it passes on.
 */

import { createHash } from 'node:crypto';
import { withoutQuotedOutput } from '../system/processes/quoted-output.js';
import type { Action } from './permissions.js';

/** The permission that a client needs to get replies that are not redacted. */
export const detailsPermission: Action = 'monitor';

/** Has no room for an argument. */
const plainWord = /^[\w.-]{1,64}$/;

const notice = `(output hidden without the permission '${detailsPermission}')`;

/** Returns a copy of JSON data in which no text quotes the output of a failed command. */
export function redactOutput<Value>(value: Value): Value {
  if (typeof value === 'string') return withoutQuotedOutput(value, notice) as Value;
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(redactOutput) as Value;
  const entries = Object.entries(value).map(([key, each]) => [key, redactOutput(each)]);
  return Object.fromEntries(entries);
}

/** Hides the command line and the output in the record of a handler. */
export function redactHandler<Handler extends { readonly name: string; readonly kind: string }>(
  handler: Handler,
): Handler {
  const name = handler.kind === 'plugin' ? handler.name : redactScriptName(handler.name);
  return { ...redactOutput(handler), name };
}

/** A script without a `name` goes by its command line, so only a plain word is shown as it is. */
export function redactScriptName(name: string): string {
  return plainWord.test(name) ? name : `script-${nameDigest(name)}`;
}

/** Tells handlers apart, but is too short to identify a command line. */
export function nameDigest(name: string): string {
  return createHash('sha256').update(name).digest('hex').slice(0, 6);
}
