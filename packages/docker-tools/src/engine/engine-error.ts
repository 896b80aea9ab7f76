import { isOperationError, OperationError, type OperationErrorCode } from '@tserf/core/internal';

/** The HTTP status of an answer of the engine; `undefined` for any other error. */
export function statusOf(error: unknown): number | undefined {
  const answer = isOperationError(error) ? error.cause : error;
  const status = (answer as { statusCode?: unknown } | undefined)?.statusCode;
  return typeof status === 'number' ? status : undefined;
}

/**
 * Translates any error of the engine's client. The engine reports mistakes of users with several statuses, 500 included, so
 * some are recognised by their text.
 */
export function toOperationError(error: unknown): OperationError {
  if (isOperationError(error)) return error;
  const { code = '', syscall = '', message } = error as NodeJS.ErrnoException;
  const fail = (kind: OperationErrorCode, text: string, remedy?: string) =>
    new OperationError(kind, text, { cause: error, remedy });

  const { name, cause } = error as Error;
  // An `AbortSignal.timeout()` has ended the request.
  if (name === 'TimeoutError' || (cause as Error | undefined)?.name === 'TimeoutError') {
    return fail('TIMEOUT', 'it takes too long');
  }
  if (name === 'AbortError') return fail('ABORTED', 'interrupted');
  if (statusOf(error) === undefined) {
    const isConnecting = syscall === 'connect' || syscall === 'getaddrinfo';
    if (isConnecting && (code === 'EACCES' || code === 'EPERM')) {
      return fail(
        'UNREACHABLE',
        'no permission to use the Docker Engine',
        'add yourself to the group "docker" and log in again; its members have the power of root',
      );
    }
    // Other system errors are about files.
    if (isConnecting || code === 'ECONNRESET' || code === 'EPIPE') {
      const remedy = 'start Docker, or name another engine with -host or DOCKER_HOST';
      return fail('UNREACHABLE', `no Docker Engine answers (${message})`, remedy);
    }
    return fail('FAILED', message);
  }

  const reason = reasonOf(message);
  const [, program] = /exec: "(.+?)": executable file not found/.exec(reason) ?? [];
  if (program !== undefined) return fail('FAILED', `the image has no executable "${program}"`);
  if (/pool overlaps/i.test(reason)) {
    return fail(
      'CONFLICT',
      'another network has addresses of this subnet',
      'choose another subnet',
    );
  }
  if (/no available IPv4 addresses/i.test(reason)) {
    return fail('CONFLICT', 'the subnet has no free address left', 'choose a larger subnet');
  }
  if (/port is already allocated|address already in use/i.test(reason)) {
    const [, port] = /[\d\]]:(\d+)/.exec(reason) ?? [];
    const text = `${port === undefined ? 'the port' : `port ${port}`} is in use on the machine of the engine`;
    return fail('CONFLICT', text, 'choose another');
  }
  if (statusOf(error) === 404) return fail('NOT_FOUND', reason);
  return fail(statusOf(error) === 409 ? 'CONFLICT' : 'FAILED', reason);
}

/**
 * dockerode writes `(HTTP code 404) no such container - No such image: x`. Only the end is the engine's own text. It may be
 * missing.
 */
function reasonOf(message: string): string {
  const [, summary = '', text = message] = /^\(HTTP code \d+\) (.*?) - (.*)$/s.exec(message) ?? [];
  return text.trim() || summary;
}
