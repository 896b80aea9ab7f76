import { isOperationError, OperationError, type OperationErrorCode } from '@tserf/core/internal';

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
  const { code = '', syscall = '', message } = error as NodeJS.ErrnoException;
  const fail = (kind: OperationErrorCode, text: string, remedy?: string) =>
    new OperationError(kind, text, { cause: error, remedy });

  const { name, cause } = error as Error;
  // The request was aborted by an `AbortSignal.timeout()`.
  if (name === 'TimeoutError' || (cause as Error | undefined)?.name === 'TimeoutError') {
    return fail('TIMEOUT', 'the request timed out');
  }
  if (name === 'AbortError') return fail('ABORTED', 'interrupted');
  if (statusOf(error) === undefined) {
    const isConnecting = syscall === 'connect' || syscall === 'getaddrinfo';
    if (isConnecting && (code === 'EACCES' || code === 'EPERM')) {
      return fail(
        'UNREACHABLE',
        'no permission to use the Docker Engine',
        'add yourself to the "docker" group, which is equivalent to root access, and log in again',
      );
    }
    // Any other system error comes from the file system.
    if (isConnecting || code === 'ECONNRESET' || code === 'EPIPE') {
      const remedy = 'start Docker, or select another engine with -host or DOCKER_HOST';
      return fail('UNREACHABLE', `cannot reach the Docker Engine (${message})`, remedy);
    }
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

/**
 * Extracts the engine's own message, which may be empty, from a dockerode error such as `(HTTP code
 * 404) no such container - No such image: x`.
 */
function reasonOf(message: string): string {
  const [, summary = '', text = message] = /^\(HTTP code \d+\) (.*?) - (.*)$/s.exec(message) ?? [];
  return text.trim() || summary;
}
