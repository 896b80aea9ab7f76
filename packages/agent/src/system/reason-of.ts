import { basename } from 'node:path';
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import { printable } from '@tserf/core/internal';

/**
 * Describes any thrown value in one line. It includes nested errors, because `fetch` and sockets
 * keep the real reason in `cause`, or in an AggregateError without a message.
 */
export function reasonOf(thrown: unknown): string {
  return printable(textOf(thrown, 3));
}

/** Built-in error types, whose messages don't say where the bug is. */
const languageErrors = [TypeError, ReferenceError, RangeError, SyntaxError];

/** Adds the position in `file`, the plugin's module, to an error that is probably a bug. */
export function withPlace(thrown: unknown, file: string): unknown {
  if (!(thrown instanceof Error) || thrown.cause !== undefined) return thrown;
  if (!languageErrors.some((kind) => thrown instanceof kind)) return thrown;
  const place = placeIn(thrown, file);
  if (place === undefined) return thrown;
  const message = `${thrown.message || thrown.name} (${basename(file)}:${place})`;
  return new Error(message, { cause: thrown });
}

/** Returns the line and column in `file` at which an error was thrown, such as `3:17`. */
export function placeIn({ stack }: Error, file: string): string | undefined {
  // ES module frames use URLs.
  const frames = String(stack)
    .replaceAll(pathToFileURL(file).href, () => file)
    .split(file)
    .slice(1);
  return frames.map((frame) => /^:(\d+:\d+)/.exec(frame)?.[1]).find(Boolean);
}

/** Returns the first lines of the stack trace, for the log. */
export function stackOf(thrown: unknown): string[] {
  const text = thrown instanceof Error ? String(thrown.stack) : reasonOf(thrown);
  return text.split('\n', 10).map(printable);
}

function textOf(thrown: unknown, depth: number): string {
  if (typeof thrown === 'string') return thrown;
  // Omit nested objects, which may be requests that contain passwords.
  if (!(thrown instanceof Error)) return inspect(thrown, { depth: 0, breakLength: Infinity });
  const message = String(thrown.message);
  const inner = thrown instanceof AggregateError ? thrown.errors[0] : thrown.cause;
  const reason = inner instanceof Error && depth > 0 ? textOf(inner, depth - 1) : '';
  if (message.includes(reason)) return message || thrown.name;
  return message === '' ? reason : `${message}: ${reason}`;
}
