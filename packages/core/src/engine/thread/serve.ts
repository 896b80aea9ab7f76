import { remedyOf } from '../../common/remedy.js';
import { after, type Timer } from '../../common/timer.js';
import { Engine } from '../engine.js';
import { EngineStartError } from '../engine-parts.js';
import { type EngineCommand, type EngineNotice, shutdownRequest } from '../protocol.js';
import type { Application, Intercept } from '../world.js';
import { gatherMs, LoadMeter } from './load-meter.js';
import { Outbox } from './outbox.js';
import { Watchdog } from './watchdog.js';

/**
 * The engine's end of the channel to the application. Batching more than halves the cost per
 * message.
 */
export interface EnginePort {
  post(batch: readonly EngineNotice[]): void;
  /** Closes the port after the last batch, so that the thread can exit. */
  close(): void;
}

/** Maximum number of unacknowledged batches. Beyond that, notices wait in the bounded outbox. */
const maxBatchesInFlight = 8;

/**
 * The application's promises run between two batches. So the queue of a consumer that keeps up never
 * has to hold much more than this, however many events have piled up here.
 */
const noticesPerBatch = 512;

/** Connects an engine to a port, either in a worker thread or in the application's thread. */
export class EngineServer {
  readonly #port: EnginePort;
  readonly #intercept: Intercept | undefined;
  readonly #outbox = new Outbox();
  readonly #load = new LoadMeter();
  #engine: Engine | undefined;
  #watchdog: Watchdog | undefined;
  #inFlight = 0;
  #isFlushing = false;
  #flushedMs = Number.NEGATIVE_INFINITY;
  #gathering: Timer | undefined;
  #isStopping = false;

  constructor(port: EnginePort, intercept?: Intercept) {
    this.#intercept = intercept;
    this.#port = port;
  }

  receive(commands: readonly EngineCommand[]): void {
    for (const command of commands) this.#execute(command);
  }

  #execute(command: EngineCommand): void {
    switch (command.type) {
      case 'start':
        void this.#start(command);
        break;
      case 'received':
        this.#inFlight -= command.batches;
        if (!this.#outbox.isEmpty || this.#isStopping) this.#flushSoon();
        break;
      case 'pong':
        this.#watchdog?.pong();
        break;
      default:
        // The application only sends other commands after startup, so the engine exists by now.
        this.#engine?.execute(command);
    }
  }

  async #start({ options }: Extract<EngineCommand, { type: 'start' }>): Promise<void> {
    try {
      const application: Application = {
        notify: (notice) => this.#notify(notice),
        hasRoomFor: (member) => this.#outbox.hasRoomFor(member),
      };
      this.#engine = await Engine.start(options, application, this.#intercept);
      const { metrics } = this.#engine;
      metrics.observe('dropped_events', () => this.#outbox.eventsDropped);
      metrics.observe('dropped_log_lines', () => this.#outbox.logsDropped);
      metrics.observe('dropped_query_answers', () => this.#outbox.answersDropped);
      if (options.maxBlockedMs > 0) this.#startWatchdog(options.maxBlockedMs);
    } catch (error) {
      if (error instanceof EngineStartError) {
        const { code, message } = error;
        this.#notify({ type: 'startFailed', code, message, remedy: remedyOf(error) });
      } else {
        const { message, stack } = error instanceof Error ? error : new Error(String(error));
        this.#notify({ type: 'died', message, stack });
      }
      this.#isStopping = true;
    }
  }

  #startWatchdog(limitMs: number): void {
    this.#watchdog = new Watchdog(limitMs, {
      ping: () => this.#notify({ type: 'ping' }),
      changed: (state) => this.#engine?.threadChanged(state),
    });
  }

  #notify(notice: EngineNotice): void {
    this.#outbox.add(notice);
    if (notice.type === 'done' && notice.request === shutdownRequest) this.#isStopping = true;
    if (notice.type === 'died') this.#isStopping = true;
    if (this.#isStopping) this.#watchdog?.stop();
    if (this.#shouldGather(notice)) this.#gathering ??= after(gatherMs, () => this.#flush());
    else this.#flushSoon();
  }

  /** Events and log lines wait only under load. A query never does, because its sender is waiting. */
  #shouldGather(notice: EngineNotice): boolean {
    const canWait = notice.type === 'event' ? notice.event.type !== 'query' : notice.type === 'log';
    if (!canWait) return false;
    const nowMs = performance.now();
    return this.#load.add(nowMs) && nowMs - this.#flushedMs < gatherMs;
  }

  /**
   * Defers the flush until the sockets have been read, so that all notices from one event loop
   * iteration form one batch.
   */
  #flushSoon(): void {
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    setImmediate(() => {
      this.#isFlushing = false;
      this.#flush();
    });
  }

  #flush(): void {
    this.#gathering?.cancel();
    this.#gathering = undefined;
    if (!this.#outbox.isEmpty && this.#inFlight < maxBatchesInFlight) {
      const notices = this.#outbox.take();
      this.#flushedMs = performance.now();
      for (let start = 0; start < notices.length; start += noticesPerBatch) {
        this.#inFlight += 1;
        this.#port.post(notices.slice(start, start + noticesPerBatch));
      }
    }
    if (this.#isStopping && this.#outbox.isEmpty) this.#port.close();
  }
}
