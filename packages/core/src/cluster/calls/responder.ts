import { EventEmitter } from 'node:events';
import { errorText } from '../../common/error-text.js';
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
  readonly #source: AsyncIterable<Item> & Partial<AsyncDisposable>;
  readonly #iterator: AsyncIterator<Item>;

  constructor(source: AsyncIterable<Item>) {
    // The error of a Node.js stream is uncaught until its first item is awaited, which throws it.
    if (source instanceof EventEmitter) source.on('error', () => {});
    this.#source = source;
    this.#iterator =
      source instanceof ReadableStream ? readerOf(source) : source[Symbol.asyncIterator]();
  }

  async next(): Promise<IteratorResult<Item>> {
    return this.#iterator.next();
  }

  /** Rejects if the responder's cleanup fails. */
  async close(): Promise<void> {
    // A Node.js stream stays open if its iterator is closed before an item, or while it awaits one.
    const dispose = async () => this.#source[Symbol.asyncDispose]?.();
    await Promise.all([this.#iterator.return?.(), dispose()]);
  }
}

/** Unlike a web stream's own iterator, this cancels it even while an item is awaited. */
function readerOf<Item>(source: ReadableStream<Item>): AsyncIterator<Item> {
  const reader = source.getReader();
  return {
    next: () => reader.read() as Promise<IteratorResult<Item>>,
    return: () => reader.cancel().then(() => ({ done: true, value: undefined })),
  };
}

/** Describes what a responder has thrown, which may be any value. */
export function failureOf(error: unknown) {
  try {
    const code = error instanceof RequestRefusal ? error.code : 'REMOTE_ERROR';
    const reason = String(errorText(error));
    return {
      code,
      reason,
      trace: String((error instanceof Error && error.stack) || reason),
    } as const;
  } catch {
    const reason = 'it threw a value that cannot be converted to text';
    return { code: 'REMOTE_ERROR', reason, trace: reason } as const;
  }
}
