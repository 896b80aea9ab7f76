import { type Connection, ConnectionError } from '../../net/connection.js';
import type { PortState, WatchEnd, WatchId } from '../../serf/input.js';
import type { SerfEffect } from '../../serf/output.js';
import { isStreamFailure, type StreamOptions, type StreamParts } from '../streams/exchanges.js';
import { helloTo } from './hello.js';
import { PipelineReader } from './pipeline-reader.js';

/** Keeps NAT entries alive, and reveals a stream whose other end has vanished. */
const keepAliveMs = 30_000;

/** These errors come from the member's side. Any other says nothing about its port. */
const portStates: ReadonlyMap<string | undefined, PortState> = new Map([
  ['ECONNREFUSED', 'refused'],
  ['ETIMEDOUT', 'silent'],
  ['EHOSTUNREACH', 'silent'],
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
      port = portStates.get(error.code) ?? 'unknown';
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
      const messages = (await reader.readAnswers().catch(resetAsEnd)) ?? 'closed';
      // An incomplete frame may be the start of a goodbye.
      if (typeof messages === 'string') return reader.isInsideFrame ? 'failed' : messages;
      if (messages.some(({ type }) => type === 'goodbye')) return 'goodbye';
      if (isOpen || messages.length === 0) continue;
      isOpen = true;
      connection.expireAfter(Number.POSITIVE_INFINITY);
      connection.keepAlive(keepAliveMs);
      this.#parts.feed({ type: 'watchOpened', watch });
    }
  }
}

function resetAsEnd(error: unknown): 'reset' {
  if (error instanceof ConnectionError && error.code === 'ECONNRESET') return 'reset';
  throw error;
}
