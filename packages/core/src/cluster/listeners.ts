import type { EventEmitter } from 'node:events';
import { errorText } from '../common/error-text.js';
import { nearestWord } from '../common/nearest-word.js';
import type { LogLevel } from '../engine/protocol.js';
import { eventBytes } from '../engine/thread/outbox.js';
import { badArgument } from './arguments.js';
import type { ClusterError } from './cluster-error.js';
import type { ClusterEvent, ClusterEvents } from './cluster-events.js';
import { EventStream } from './event-stream.js';

/** What pino, winston and `console` have in common. Time and format are theirs. */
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
 * Hands events to the listeners of an emitter and to event streams. When a listener throws or rejects, the error is logged and the
 * other listeners are still called.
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

  /** The events from now on. */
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

  /** Events that streams dropped because they were not read in time. */
  get dropped(): number {
    return [...this.#streams].reduce((sum, stream) => sum + stream.dropped, this.#dropped);
  }

  /** Ends all streams. With an `error`, the node ended by itself: readers and listeners get it. */
  end(error: ClusterError | undefined): void {
    this.#end = { error };
    for (const stream of this.#streams) stream.end(error);
    if (error !== undefined) this.#call('error', error);
  }

  #call(type: keyof ClusterEvents, value: ClusterEvent | ClusterError): void {
    // The raw listeners of `once` remove themselves.
    for (const listener of this.#emitter.rawListeners(type)) {
      try {
        const result: unknown = Reflect.apply(listener, this.#emitter, [value]);
        if (result instanceof Promise) result.catch((error) => this.failed(type, error));
      } catch (error) {
        this.failed(type, error);
      }
    }
  }

  /** Reports the error of a listener. */
  failed(type: string, error: unknown): void {
    const reason = error instanceof Error ? (error.stack ?? error.message) : String(error);
    const text = `cluster: a listener for '${type}' threw: ${reason}`;
    if (this.#logger === undefined) process.emitWarning(text, 'ClusterWarning');
    else this.log('ERR', text);
  }
}

function refuseUnknown(name: string | symbol): void {
  if (typeof name === 'symbol' || eventNames.includes(name) || name === 'removeListener') return;
  const meant = nearestWord(name, eventNames);
  const hint = meant === undefined ? `known: ${eventNames.join(', ')}` : `did you mean '${meant}'?`;
  throw badArgument(`unknown event '${name}', ${hint}`);
}
