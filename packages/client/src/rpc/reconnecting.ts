import { clientClosed, RpcError } from '../wire/rpc-error.js';
import {
  type CallOptions,
  type Connection,
  type Link,
  limit,
  type RecordSink,
  type Unsubscribe,
} from './connection.js';

/** Exponential backoff between connection attempts. */
const initialBackoffMs = 100;
const maxBackoffMs = 5_000;

interface Subscription {
  subscribeTo(connection: Connection, options?: CallOptions): Promise<void>;
  unsubscribe: Unsubscribe;
  readonly sink: RecordSink;
}

/**
 * Reconnects indefinitely after a lost connection, and resubscribes. Pending requests fail, because
 * the agent may or may not have processed them. New requests wait for the next connection.
 */
export class ReconnectingLink implements Link {
  readonly #open: (options: CallOptions) => Promise<Connection>;
  readonly #waitMs: number;
  readonly #subscriptions = new Set<Subscription>();
  #connection: Connection | undefined;
  /** Requests waiting for a connection. */
  readonly #waiting = new Set<(connection: Connection) => void>();
  #lastError: RpcError = clientClosed();
  readonly #closing = new AbortController();

  /** `open` creates an authenticated connection. `waitMs` is how long a request waits for one. */
  constructor(
    first: Connection,
    open: (options: CallOptions) => Promise<Connection>,
    waitMs: number,
  ) {
    this.#open = open;
    this.#waitMs = waitMs;
    this.#use(first);
  }

  async call(command: string, body?: unknown, options?: CallOptions) {
    return (await this.#ready(options)).call(command, body, options);
  }

  async subscribe(
    command: string,
    body: unknown,
    sink: RecordSink,
    options?: CallOptions,
  ): Promise<Unsubscribe> {
    const connection = await this.#ready(options);
    // A query's responses are lost with its connection, so it is not resubscribed.
    if (command === 'query') return connection.subscribe(command, body, sink, options);

    const subscription: Subscription = {
      unsubscribe: async () => {},
      sink,
      async subscribeTo(to, options) {
        // The subscription continues on the next connection.
        const continuing = { record: (record: unknown) => sink.record(record), end: () => {} };
        this.unsubscribe = await to.subscribe(command, body, continuing, options);
      },
    };
    this.#subscriptions.add(subscription);
    try {
      await subscription.subscribeTo(connection, options);
    } catch (error) {
      this.#subscriptions.delete(subscription);
      throw error;
    }
    return async () => {
      if (this.#subscriptions.delete(subscription)) await subscription.unsubscribe();
    };
  }

  async close(): Promise<void> {
    this.#closing.abort(clientClosed());
    for (const { sink } of this.#subscriptions) sink.end(undefined);
    this.#subscriptions.clear();
    await this.#connection?.close();
  }

  #use(connection: Connection): void {
    this.#connection = connection;
    for (const resolve of this.#waiting) resolve(connection);
    void connection.ended.then(() => {
      this.#connection = undefined;
      this.#lastError = clientClosed();
      return this.#reopen();
    });
  }

  async #reopen(): Promise<void> {
    const { signal } = this.#closing;
    for (let backoffMs = initialBackoffMs; !signal.aborted; backoffMs *= 2) {
      try {
        const connection = await this.#open({ signal });
        // Resubscribe before sending other requests, to miss as few records as possible.
        await this.#resubscribe(connection);
        if (signal.aborted) return connection.close();
        return this.#use(connection);
      } catch (error) {
        if (!(error instanceof RpcError)) throw error;
        this.#lastError = error;
      }
      await new Promise<void>((resolve) => {
        const timeoutMs = Math.min(backoffMs, maxBackoffMs);
        limit({ signal, timeoutMs }, () => resolve());
      });
    }
  }

  async #resubscribe(connection: Connection): Promise<void> {
    for (const subscription of this.#subscriptions) {
      try {
        await subscription.subscribeTo(connection);
        subscription.sink.gap?.();
      } catch (error) {
        if (!(error instanceof RpcError) || error.code !== 'REFUSED') {
          void connection.close();
          throw error;
        }
        // The subscription was accepted before the reconnect but is refused now, so this must be a
        // different agent. Give up on the subscription.
        this.#subscriptions.delete(subscription);
        subscription.sink.end(error);
      }
    }
  }

  async #ready({ signal }: CallOptions = {}): Promise<Connection> {
    signal?.throwIfAborted();
    this.#closing.signal.throwIfAborted();
    if (this.#connection !== undefined) return this.#connection;
    return new Promise((resolve, reject) => {
      const settle = (connection: Connection) => {
        for (const stop of limits) stop();
        this.#waiting.delete(settle);
        resolve(connection);
      };
      const fail = (reason: Error = this.#lastError) => {
        for (const stop of limits) stop();
        this.#waiting.delete(settle);
        reject(reason);
      };
      const limits = [limit({ signal, timeoutMs: this.#waitMs }, fail), limit(this.#closing, fail)];
      this.#waiting.add(settle);
    });
  }
}
