import { EventEmitter } from 'node:events';
import { errorText } from '../../common/error-text.js';
import { printable } from '../../common/printable.js';
import { isResponderCode, ResponderError, responderErrorBrand } from '../cluster-error.js';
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
  readonly code: 'NO_RESPONDER' | 'REFUSED' | 'INVALID_INPUT';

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

/** Reads a stream one item at a time, which is how it crosses from one thread to another. */
export interface ItemSource<Item> {
  next(): Promise<IteratorResult<Item>>;
  close(): Promise<void>;
}

/** Unlike a generator, the result closes its source even while that is producing an item. */
export function streamOf<Item>(source: ItemSource<Item>): AsyncIterableIterator<Item> {
  return {
    next: () => source.next(),
    return: () => source.close().then(() => ({ done: true, value: undefined })),
    [Symbol.asyncIterator]() {
      return this;
    },
  };
}

export function mappedStream<Item>(source: AsyncIterable<unknown>, map: (item: unknown) => Item) {
  const stream = new ResponseStream(source);
  return streamOf<Item>({
    async next() {
      const { done, value } = await stream.next();
      return done ? { done, value: undefined } : { value: map(value) };
    },
    close: () => stream.close(),
  });
}

/** Unlike a web stream's own iterator, this cancels it even while an item is awaited. */
function readerOf<Item>(source: ReadableStream<Item>): AsyncIterator<Item> {
  const reader = source.getReader();
  return {
    next: () => reader.read() as Promise<IteratorResult<Item>>,
    return: () => reader.cancel().then(() => ({ done: true, value: undefined })),
  };
}

/** What a caller is told of an error. */
export interface Failure {
  readonly outcome: RequestRefusal['code'] | 'coded' | 'REMOTE_ERROR';
  readonly reason: string;
}

/** Describes what a responder has thrown, which may be any value. */
export function failureOf(error: unknown): Failure & { readonly trace: string } {
  try {
    if (responderErrorBrand in Object(error)) {
      const { code, message } = error as ResponderError;
      return { outcome: 'coded', reason: `${code}: ${message}`, trace: '' };
    }
    const outcome = error instanceof RequestRefusal ? error.code : 'REMOTE_ERROR';
    const reason = String(errorText(error));
    return { outcome, reason, trace: String((error instanceof Error && error.stack) || reason) };
  } catch {
    const reason = 'it threw a value that cannot be converted to text';
    return { outcome: 'REMOTE_ERROR', reason, trace: reason };
  }
}

/** The inverse of `failureOf`, for an error that has to cross from one thread to another. */
export function errorOfFailure({ outcome, reason }: Failure): Error {
  if (outcome !== 'coded' && outcome !== 'REMOTE_ERROR') return new RequestRefusal(outcome, reason);
  return (outcome === 'coded' && responderErrorOf(reason)) || new Error(reason);
}

/** Reads the reason of a `coded` outcome. Returns `undefined` if it is malformed. */
export function responderErrorOf(reason: string, member?: string): ResponderError | undefined {
  const code = codeIn(reason);
  if (code === undefined) return undefined;
  const message = reason.slice(`${code}: `.length);
  if (member === undefined) return new ResponderError(code, message);
  return new ResponderError(code, printable(message), { member });
}

export function codeIn(reason: string): string | undefined {
  const [code] = reason.split(': ', 1);
  return isResponderCode(code) ? code : undefined;
}
