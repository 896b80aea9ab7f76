import { connect, type Socket } from 'node:net';
import { docsLink, errorCode, systemErrorText } from '@tserf/core/internal';

export interface ControlOptions {
  /** Closes the connection. Work that the root script has already started continues. */
  readonly signal?: AbortSignal | undefined;
  /** Default: `/run/tserf-control.sock`. */
  readonly socketPath?: string | undefined;
}

/** The root script is unreachable, has refused a request, or has failed. */
export class ControlError extends Error {
  override readonly name = 'ControlError';
  /** The script's exit status; undefined if it has not reported one. */
  readonly status: number | undefined;

  constructor(message: string, status?: number, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }
}

const remedies: Readonly<Record<string, string>> = {
  ENOENT: ` (the tserf service provides this socket: see ${docsLink('guides/service.md')})`,
  EACCES: ' (only root and the tserf user may use this socket)',
};

/** Number of trailing output lines to include in an error. */
const quotedLines = 20;

/**
 * Maximum line length in characters, because any service can write a multi-megabyte message to the
 * journal.
 */
const lineLimit = 256 * 1_024;

/**
 * Sends a request to `tserf-control`, the systemd service's root script, and resolves to its output
 * lines. The script documents the available requests.
 *
 * @throws {ControlError} If the script is unreachable, refuses the request, or fails.
 * @example
 * ```ts
 * await requestControl(['unit', 'reload', 'haproxy']);
 * ```
 */
export async function requestControl(
  words: readonly string[],
  options?: ControlOptions,
): Promise<string[]> {
  const lines: string[] = [];
  for await (const line of controlLines(words, options)) lines.push(line);
  return lines;
}

/**
 * Like `requestControl`, but yields lines as they arrive. Both truncate lines at 262,144
 * characters.
 */
export async function* controlLines(
  words: readonly string[],
  { signal, socketPath = '/run/tserf-control.sock' }: ControlOptions = {},
): AsyncGenerator<string> {
  const request = words.join(' ');
  const socket = connect({ path: socketPath, ...(signal && { signal }) }).end(`${request}\n`);
  const recent: string[] = [];
  // Only the last line is the status, so hold back any line that looks like one until the next
  // arrives.
  let held: string | undefined;
  try {
    for await (const line of linesOf(socket)) {
      const output = held === undefined ? [] : [held];
      held = /^exit \d+$/.test(line) ? line : undefined;
      if (held === undefined) output.push(line);
      recent.push(...output);
      recent.splice(0, recent.length - quotedLines);
      yield* output;
    }
  } catch (cause) {
    signal?.throwIfAborted();
    const remedy = remedies[errorCode(cause) ?? ''] ?? '';
    const message = `cannot use ${socketPath}: ${systemErrorText(cause)}${remedy}`;
    throw new ControlError(message, undefined, { cause });
  } finally {
    socket.destroy();
  }
  if (held === undefined)
    throw new ControlError(
      `the result of '${request}' is unknown (see: journalctl -u 'tserf-control*')`,
    );
  const status = Number(held.slice('exit '.length));
  if (status !== 0)
    throw new ControlError(
      recent.join('\n') || `'${request}' failed with exit status ${status}`,
      status,
    );
}

async function* linesOf(socket: Socket): AsyncGenerator<string> {
  let rest = '';
  for await (const text of socket.setEncoding('utf8')) {
    const lines = `${rest}${text}`.split('\n').map((line) => line.slice(0, lineLimit));
    rest = lines.pop() ?? '';
    yield* lines;
  }
  if (rest !== '') yield rest;
}
