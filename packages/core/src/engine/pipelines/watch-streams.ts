import { type Connection, ConnectionError } from '../../net/connection.js';
import type { PortState, WatchEnd, WatchId } from '../../serf/input.js';
import type { SerfEffect } from '../../serf/output.js';
import { isStreamFailure, type StreamOptions, type StreamParts } from '../streams/exchanges.js';
import { helloTo } from './hello.js';
import { PipelineReader } from './pipeline-reader.js';

/** Keeps NAT entries alive, and reveals a stream whose other end has vanished. */
const keepAliveMs = 30_000;

/** These errors come from the member's side. Any other says nothing about its port. */
const closedPortCodes: ReadonlySet<string | undefined> = new Set([
  'ECONNREFUSED',
  'ETIMEDOUT',
  'EHOSTUNREACH',
]);

type Effect<Type> = Extract<SerfEffect, { type: Type }>;

/** Holds the streams that the core's crash watch asks for, and reports what happens to them. */
export class WatchStreams {
  readonly #options: StreamOptions;
  readonly #parts: StreamParts;
  /** A stream that is still being dialed has no connection yet. */
  readonly #streams = new Map<WatchId, Connection | undefined>();

  constructor(options: StreamOptions, parts: StreamParts) {
    this.#options = options;
    this.#parts = parts;
  }

  /** Resolves when the stream has ended. */
  async watch(effect: Effect<'watch'>): Promise<void> {
    const { watch } = effect;
    this.#streams.set(watch, undefined);
    let end: WatchEnd;
    try {
      end = await this.#hold(effect);
    } catch (error) {
      if (!isStreamFailure(error)) throw error;
      end = 'failed';
    }
    if (this.unwatch(watch)) this.#parts.feed({ type: 'watchEnded', watch, end });
  }

  /** Returns false if the stream was closed already. */
  unwatch(watch: WatchId): boolean {
    this.#streams.get(watch)?.destroy();
    return this.#streams.delete(watch);
  }

  async checkPort({ watch, to, timeoutMs }: Effect<'checkPort'>): Promise<void> {
    let port: PortState = 'open';
    try {
      (await this.#parts.world.dial(to, timeoutMs)).destroy();
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      port = closedPortCodes.has(error.code) ? 'closed' : 'unknown';
    }
    this.#parts.feed({ type: 'portChecked', watch, port });
  }

  async #hold({ watch, node, to }: Effect<'watch'>): Promise<WatchEnd> {
    const { streamTimeoutMs, seal } = this.#options;
    const connection = await this.#parts.world.dial(to, streamTimeoutMs);
    if (!this.#streams.has(watch)) {
      connection.destroy();
      return 'failed';
    }
    this.#streams.set(watch, connection);
    await connection.write(helloTo(node, 'watch', this.#options));
    const reader = new PipelineReader(connection, seal, this.#parts);
    let isOpen = false;
    for (;;) {
      const messages = await reader.readAnswers().catch(resetAsEof);
      // An incomplete frame may be the start of a goodbye.
      if (messages === undefined) return reader.isInsideFrame ? 'failed' : 'closed';
      if (messages.some(({ type }) => type === 'goodbye')) return 'goodbye';
      if (isOpen || messages.length === 0) continue;
      isOpen = true;
      connection.expireAfter(Number.POSITIVE_INFINITY);
      connection.keepAlive(keepAliveMs);
      this.#parts.feed({ type: 'watchOpened', watch });
    }
  }
}

/** The kernel resets the stream of a dead process if some of its input was unread. */
function resetAsEof(error: unknown): undefined {
  if (error instanceof ConnectionError && error.code === 'ECONNRESET') return undefined;
  throw error;
}
