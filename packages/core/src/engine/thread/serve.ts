import { remedyOf } from '../../common/remedy.js';
import { after, type Timer } from '../../common/timer.js';
import { Engine } from '../engine.js';
import { EngineStartError } from '../engine-parts.js';
import { type EngineCommand, type EngineNotice, shutdownRequest } from '../protocol.js';
import { Outbox } from './outbox.js';

/** The engine's side of the connection to the application. Batches cost less than half as much as single messages. */
export interface EnginePort {
  post(batch: readonly EngineNotice[]): void;
  /** Closes the port after the last batch, so that the thread can end. */
  close(): void;
}

/** Batches that the application has not handled yet. Beyond it, notices wait in the outbox, which is bounded. */
const batchesUnderWay = 8;

/** While many events arrive, they are gathered for this long, because each batch costs as much as dozens of events. */
const gatherMs = 10;

/** Connects an engine with a port, in a worker thread or in the application's own thread. */
export class EngineServer {
  readonly #port: EnginePort;
  readonly #outbox = new Outbox();
  #engine: Engine | undefined;
  #underWay = 0;
  #isFlushing = false;
  #flushedMs = Number.NEGATIVE_INFINITY;
  #gathering: Timer | undefined;
  #isEnding = false;

  constructor(port: EnginePort) {
    this.#port = port;
  }

  receive(commands: readonly EngineCommand[]): void {
    for (const command of commands) this.#carryOut(command);
  }

  #carryOut(command: EngineCommand): void {
    switch (command.type) {
      case 'start':
        void this.#start(command);
        break;
      case 'received':
        this.#underWay -= command.batches;
        this.#flushSoon();
        break;
      default:
        // The application gets its handle after the start, so there is an engine.
        this.#engine?.execute(command);
    }
  }

  async #start({ options }: Extract<EngineCommand, { type: 'start' }>): Promise<void> {
    try {
      this.#engine = await Engine.start(options, (notice) => this.#tell(notice));
      const { metrics } = this.#engine;
      metrics.observe('dropped_events', () => this.#outbox.eventsDropped);
      metrics.observe('dropped_log_lines', () => this.#outbox.logsDropped);
      metrics.observe('dropped_query_answers', () => this.#outbox.answersDropped);
    } catch (error) {
      if (error instanceof EngineStartError) {
        const { code, message } = error;
        this.#tell({ type: 'startFailed', code, message, remedy: remedyOf(error) });
      } else {
        const { message, stack } = error instanceof Error ? error : new Error(String(error));
        this.#tell({ type: 'died', message, stack });
      }
      this.#isEnding = true;
    }
  }

  #tell(notice: EngineNotice): void {
    this.#outbox.add(notice);
    if (notice.type === 'done' && notice.request === shutdownRequest) this.#isEnding = true;
    if (notice.type === 'died') this.#isEnding = true;
    const canWait = notice.type === 'event' || notice.type === 'log';
    if (!canWait || performance.now() - this.#flushedMs >= gatherMs) this.#flushSoon();
    else this.#gathering ??= after(gatherMs, () => this.#flush());
  }

  /** Waits until the sockets were read, so that all notices of one turn of the event loop are one batch. */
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
    if (!this.#outbox.isEmpty && this.#underWay < batchesUnderWay) {
      this.#underWay += 1;
      this.#flushedMs = performance.now();
      this.#port.post(this.#outbox.take());
    }
    if (this.#isEnding && this.#outbox.isEmpty) this.#port.close();
  }
}
