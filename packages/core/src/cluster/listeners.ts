import type { EventEmitter } from 'node:events';
import { errorText } from '../common/error-text.js';
import { nearestWord } from '../common/nearest-word.js';
import type { LogLevel } from '../engine/protocol.js';
import { eventBytes } from '../engine/thread/outbox.js';
import { badArgument } from './arguments.js';
import { ClusterError } from './cluster-error.js';
import type { ClusterEvent, ClusterEvents } from './cluster-events.js';
import { EventStream } from './event-stream.js';

/**
 * The subset of methods that pino, winston and `console` have in common. Timestamps and formatting
 * are up to the logger.
 */
export interface Logger {
  debug(text: string): unknown;
  info(text: string): unknown;
  warn(text: string): unknown;
  error(text: string): unknown;
}

const methods = {
  TRACE: 'debug',
  DEBUG: 'debug',
  INFO: 'info',
  WARN: 'warn',
  ERR: 'error',
} as const satisfies Record<LogLevel, keyof Logger>;

const eventNames: readonly string[] = Object.keys({
  'member-join': true,
  'member-leave': true,
  'member-failed': true,
  'member-update': true,
  'member-reap': true,
  user: true,
  query: true,
  event: true,
  error: true,
} satisfies Record<keyof ClusterEvents, true>);

/**
 * Dispatches events to an emitter's listeners and to event streams. If a listener throws or
 * rejects, the error is logged and the remaining listeners still run.
 */
export class Listeners {
  readonly #emitter: EventEmitter<ClusterEvents>;
  readonly #logger: Logger | undefined;
  readonly #streams = new Set<EventStream<ClusterEvent>>();
  #dropped = 0;
  #end: { readonly error: Error | undefined } | undefined;

  constructor(emitter: EventEmitter<ClusterEvents>, logger: Logger | undefined) {
    this.#emitter = emitter;
    this.#logger = logger;
    (emitter as EventEmitter).on('newListener', refuseUnknown);
  }

  event(event: ClusterEvent): void {
    this.#call(event.type, event);
    this.#call('event', event);
    for (const stream of this.#streams) stream.push(event);
  }

  log(level: LogLevel, text: string): void {
    try {
      this.#logger?.[methods[level]](text);
    } catch (error) {
      process.emitWarning(`the logger threw: ${errorText(error)}`, 'ClusterWarning');
    }
  }

  get hasLogger(): boolean {
    return this.#logger !== undefined;
  }

  /** Logs a problem that must not go unnoticed. Without a logger, it is a process warning. */
  report(level: LogLevel, text: string): void {
    if (this.#logger === undefined) process.emitWarning(text, 'ClusterWarning');
    else this.log(level, text);
  }

  /** Returns a stream of all future events. */
  stream(signal: AbortSignal | undefined): EventStream<ClusterEvent> {
    const abort = (): void => stream.end(signal?.reason);
    const stream = new EventStream<ClusterEvent>((closed) => {
      this.#dropped += closed.dropped;
      this.#streams.delete(closed);
      signal?.removeEventListener('abort', abort);
    }, eventBytes);
    this.#streams.add(stream);
    signal?.addEventListener('abort', abort);
    if (signal?.aborted) abort();
    else if (this.#end !== undefined) stream.end(this.#end.error);
    return stream;
  }

  /** Reports that events were dropped before they got here, and ends the streams that would skip them. */
  lost(text: string): void {
    this.report('WARN', `cluster: ${text}`);
    for (const stream of this.#streams) stream.end(new ClusterError('EVENTS_LOST', text));
  }

  /** Number of events dropped because a consumer was too slow. */
  get dropped(): number {
    return [...this.#streams].reduce((sum, stream) => sum + stream.dropped, this.#dropped);
  }

  /**
   * Ends all streams. An `error` means that the node stopped unexpectedly; it is passed to
   * consumers and listeners.
   */
  end(error: ClusterError | undefined): void {
    this.#end = { error };
    for (const stream of this.#streams) stream.end(error);
    if (error !== undefined) this.#call('error', error);
  }

  #call(type: keyof ClusterEvents, value: ClusterEvent | ClusterError): void {
    // Raw listeners include the `once` wrappers, which remove themselves when called.
    for (const listener of this.#emitter.rawListeners(type)) {
      try {
        const result: unknown = Reflect.apply(listener, this.#emitter, [value]);
        if (result instanceof Promise) result.catch((error) => this.failed(type, error));
      } catch (error) {
        this.failed(type, error);
      }
    }
  }

  /** Reports an error thrown by a listener. */
  failed(type: string, error: unknown): void {
    const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.report('ERR', `cluster: a listener for '${type}' threw: ${reason}`);
  }
}

function refuseUnknown(name: string | symbol): void {
  if (typeof name === 'symbol' || eventNames.includes(name) || name === 'removeListener') return;
  const suggestion = nearestWord(name, eventNames);
  const hint =
    suggestion === undefined ? `known: ${eventNames.join(', ')}` : `did you mean '${suggestion}'?`;
  throw badArgument(`unknown event '${name}', ${hint}`);
}
