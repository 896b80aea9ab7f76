import type { IncomingRequest } from '../cluster-events.js';

/**
 * Handles a request and returns the response: a string, bytes, a value that is sent as JSON, or
 * nothing. An async iterable of such values is sent as a stream. If it throws, the sender receives
 * the error message.
 */
export type RequestResponder = (request: IncomingRequest) => unknown;

/**
 * Thrown by a responder that forwards requests, to signal that no handler was run. A `RequestError`
 * would be ambiguous, because a responder may be propagating the failure of its own nested request.
 */
export class RequestRefusal extends Error {
  readonly code: 'NO_RESPONDER' | 'REFUSED';

  constructor(code: RequestRefusal['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export function isStream(result: unknown): result is AsyncIterable<unknown> {
  return typeof result === 'object' && result !== null && Symbol.asyncIterator in result;
}

/** Reads a responder's stream, and releases it if that is given up. */
export class ResponseStream<Item = unknown> {
  readonly #source: AsyncIterable<Item>;
  #iterator: AsyncIterator<Item> | undefined;

  constructor(source: AsyncIterable<Item>) {
    this.#source = source;
  }

  async next(): Promise<IteratorResult<Item>> {
    return this.#started().next();
  }

  /** Rejects if the responder's cleanup fails. */
  async close(): Promise<void> {
    const source: Partial<AsyncDisposable> & AsyncIterable<unknown> = this.#source;
    // A Node.js stream stays open if its iterator is closed before an item, or while it awaits one.
    await Promise.all([this.#started().return?.(), source[Symbol.asyncDispose]?.()]);
  }

  #started(): AsyncIterator<Item> {
    this.#iterator ??= this.#source[Symbol.asyncIterator]();
    return this.#iterator;
  }
}
