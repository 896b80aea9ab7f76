import {
  errorText,
  isOperationError,
  OperationError,
  type OperationErrorCode,
} from '@tserf/core/internal';
import type { Endpoint } from './endpoint.js';

/** Returns the HTTP status of an engine error, or `undefined` for any other error. */
export function statusOf(error: unknown): number | undefined {
  const original = isOperationError(error) ? error.cause : error;
  const status = (original as { statusCode?: unknown } | undefined)?.statusCode;
  return typeof status === 'number' ? status : undefined;
}

/** Resolves to undefined if the engine doesn't have the object that a request is about. */
export function unlessNotFound<Result>(request: Promise<Result>): Promise<Result | undefined> {
  return request.catch((error) => {
    if (statusOf(error) === 404) return undefined;
    throw error;
  });
}

/**
 * Converts any Docker client error to an `OperationError`. The engine reports user errors with
 * various statuses, including 500, so some are recognized by their message.
 */
export function toOperationError(error: unknown): OperationError {
  if (isOperationError(error)) return error;
  const { code, message } = error as NodeJS.ErrnoException;
  const fail = (kind: OperationErrorCode, text: string, remedy?: string) =>
    new OperationError(kind, text, { cause: error, remedy });

  const { name, cause } = error as Error;
  // The request was aborted by an `AbortSignal.timeout()`.
  if (name === 'TimeoutError' || (cause as Error | undefined)?.name === 'TimeoutError') {
    return fail('TIMEOUT', 'the request timed out');
  }
  if (name === 'AbortError') return fail('ABORTED', 'interrupted');
  if (statusOf(error) === undefined) {
    // A response was cut off. Any other system error comes from the file system.
    if (code === 'ECONNRESET' || code === 'EPIPE')
      return fail('UNREACHABLE', `lost the connection to the Docker Engine (${message})`);
    return fail('FAILED', message);
  }

  const reason = reasonOf(message);
  const [, program] = /exec: "(.+?)": executable file not found/.exec(reason) ?? [];
  if (program !== undefined) return fail('FAILED', `the image has no executable "${program}"`);
  if (/pool overlaps/i.test(reason)) {
    return fail('CONFLICT', 'this subnet overlaps another network', 'choose another subnet');
  }
  if (/no available IPv4 addresses/i.test(reason)) {
    return fail('CONFLICT', 'the subnet has no free addresses left', 'choose a larger subnet');
  }
  if (/port is already allocated|address already in use/i.test(reason)) {
    const [, port] = /[\d\]]:(\d+)/.exec(reason) ?? [];
    const text = `${port === undefined ? 'the port' : `port ${port}`} is in use on the Docker host`;
    return fail('CONFLICT', text, 'choose another port');
  }
  if (statusOf(error) === 404) return fail('NOT_FOUND', reason);
  return fail(statusOf(error) === 409 ? 'CONFLICT' : 'FAILED', reason);
}

/** Converts the error of a request. Unless the engine has answered, it names that engine. */
export function requestError(error: Error, endpoint: Endpoint): OperationError {
  // Node.js throws a `TypeError` for a request that it can't send, such as one for the name "a b".
  const isConnectionError =
    statusOf(error) === undefined &&
    !['OperationError', 'AbortError', 'TypeError'].includes(error.name);
  if (!isConnectionError) return toOperationError(error);
  const text = `cannot reach the Docker Engine at ${endpoint.name}: ${errorText(error)}`;
  const remedy = connectionRemedy(error, endpoint);
  return new OperationError('UNREACHABLE', text, { cause: error, remedy });
}

/** Gives advice only if the error shows its cause. */
function connectionRemedy({ code }: NodeJS.ErrnoException, { route }: Endpoint) {
  if (route.kind === 'cli') return undefined;
  if (code === 'ENOENT' || code === 'ECONNREFUSED')
    return 'nothing listens there: start that engine, or select another one';
  if (route.kind !== 'socket' || (code !== 'EACCES' && code !== 'EPERM')) return undefined;
  return /^(\/var)?\/run\/docker\.sock$/.test(route.path)
    ? 'add yourself to the "docker" group, which is equivalent to root access, and log in again'
    : `run this as a user who may open ${route.path}`;
}

/**
 * Extracts the engine's own message, which may be empty, from a dockerode error such as `(HTTP code
 * 404) no such container - No such image: x`.
 */
function reasonOf(message: string): string {
  const [, summary = '', text = message] = /^\(HTTP code \d+\) (.*?) - (.*)$/s.exec(message) ?? [];
  return text.trim() || summary;
}
