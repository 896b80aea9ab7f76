import type { ServerResponse } from 'node:http';

/**
 * A request that cannot be served. The client gets `status` and the body `{ "error": message }`.
 */
export class HttpStatusError extends Error {
  override readonly name = 'HttpStatusError';
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/**
 * Returns the HTTP status for an error. It checks the error's name instead of using `instanceof`,
 * because an app may have its own copy of `HttpStatusError`.
 */
export function statusOf(error: unknown): number {
  const isStatusError = error instanceof Error && error.name === 'HttpStatusError';
  return isStatusError ? (error as HttpStatusError).status : 503;
}

/** Sends `value` as a JSON body and ends the response. */
export function sendJson(response: ServerResponse, value: unknown, status = 200): void {
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${JSON.stringify(value)}\n`);
}

/** Resolves when the connection is closed. */
export function closed({ req: { socket } }: ServerResponse): Promise<void> {
  return new Promise((resolve) =>
    socket.destroyed ? resolve() : socket.once('close', () => resolve()),
  );
}

/** Returns a signal that is aborted when the connection is closed. */
export function closeSignal(response: ServerResponse): AbortSignal {
  const controller = new AbortController();
  void closed(response).then(() => controller.abort());
  return controller.signal;
}
