import { type CallOptions, type Link, limit, type Unsubscribe } from './connection.js';

/** Size of the queue for a slow reader. When it is full, new records are dropped and counted. */
const defaultLimit = 8_192;

interface StreamOptions<T> extends CallOptions {
  /** Returns `undefined` for a record to skip, and `null` for the one that ends the stream. */
  read(record: unknown): T | undefined | null;
  /** Maximum number of queued records. */
  readonly limit?: number;
  /** Interval at which to check that the agent still responds. */
  readonly checkEveryMs?: number | undefined;
}

/**
 * A stream of records from an agent. Read it with a single `for await` loop; breaking out of the
 * loop stops the stream.
 *
 * The loop ends when the stream is stopped or the client is closed. It throws an {@link RpcError}
 * if the connection is lost, or the signal's reason if the signal is aborted. Up to 8,192 records
 * (65,536 for a query) are queued for a slow reader, and the rest are dropped.
 */
export class RecordStream<T> implements AsyncIterable<T>, AsyncDisposable {
  readonly #limit: number;
  #unsubscribe: Unsubscribe = async () => {};
  #records: T[] = [];
  #dropped = 0;
  #gaps = 0;
  #end: { readonly error: unknown } | undefined;
  #wake = () => {};
  #stopWatch = () => {};

  private constructor(limit = defaultLimit) {
    this.#limit = limit;
  }

  /** @internal */
  static async open<T>(
    link: Link,
    [command, body]: readonly [command: string, body: unknown],
    { read, signal, limit, checkEveryMs }: StreamOptions<T>,
  ): Promise<RecordStream<T>> {
    const stream = new RecordStream<T>(limit);
    const sink = {
      record(record: unknown) {
        const value = read(record);
        if (value === null) stream.#finish(undefined);
        else if (value !== undefined) stream.#push(value);
        return value === null;
      },
      gap: () => void stream.#gaps++,
      end: (error: unknown) => stream.#finish(error),
    };
    stream.#unsubscribe = await link.subscribe(command, body, sink, { signal });
    stream.#watch(link, signal, checkEveryMs);
    return stream;
  }

  /** The number of records that were dropped because the queue was full. */
  get dropped(): number {
    return this.#dropped;
  }

  /** The number of reconnects. Records may have been missed during each one. */
  get gaps(): number {
    return this.#gaps;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, void, undefined> {
    try {
      while (this.#end === undefined || this.#records.length > 0) {
        const batch = this.#records;
        this.#records = [];
        yield* batch;
        if (this.#records.length === 0 && this.#end === undefined) {
          await new Promise<void>((resolve) => {
            this.#wake = resolve;
          });
        }
      }
      if (this.#end.error !== undefined) throw this.#end.error;
    } finally {
      await this.stop();
    }
  }

  /** Stops the stream, both locally and on the agent. Idempotent. */
  stop(): Promise<void> {
    return this.#stop(undefined);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stop(error: unknown): Promise<void> {
    if (this.#end !== undefined) return;
    this.#finish(error);
    await this.#unsubscribe();
  }

  #watch(link: Link, signal: AbortSignal | undefined, checkEveryMs: number | undefined): void {
    if (this.#end !== undefined) return;
    this.#stopWatch = limit({ signal, timeoutMs: checkEveryMs }, async (reason) => {
      if (reason !== undefined) return this.#stop(reason);
      try {
        // Check that the agent is still responsive. Stopping stream 0 is a no-op that every agent
        // answers immediately, because no subscription has that sequence number (protocol/rpc
        // §8.9).
        await link.call('stop', { Stop: 0 }, { signal });
        this.#watch(link, signal, checkEveryMs);
      } catch (error) {
        await this.#stop(error);
      }
    });
  }

  #push(record: T): void {
    if (this.#end !== undefined) return;
    if (this.#records.length >= this.#limit) this.#dropped++;
    else this.#records.push(record);
    this.#wake();
  }

  /** Marks the stream as finished. Queued records can still be read. */
  #finish(error: unknown): void {
    this.#end ??= { error };
    this.#stopWatch();
    this.#wake();
  }
}
