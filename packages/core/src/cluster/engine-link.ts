import { withRemedy } from '../common/remedy.js';
import { within } from '../common/timer.js';
import {
  type CallCommand,
  type EngineCommand,
  type EngineNotice,
  type EngineOptions,
  type EngineResult,
  shutdownRequest,
} from '../engine/protocol.js';
import {
  type EngineHost,
  type HostListener,
  inlineHost,
  workerHost,
} from '../engine/thread/host.js';
import type { Intercept } from '../engine/world.js';
import { ClusterError, type ClusterErrorCode } from './cluster-error.js';

/** How long the engine may take to close its sockets before its thread is terminated. */
const shutdownMs = 2_000;

/**
 * How long to wait for a terminated thread to exit. Its sockets are closed by then, but a slow DNS
 * lookup can keep it alive.
 */
const threadExitMs = 500;

/** The commands that have a result. */
export type Command = EngineCommand extends infer C
  ? C extends { request: number }
    ? C
    : never
  : never;
type CommandWithout<C> = C extends { request: number } ? Omit<C, 'request'> : never;

/**
 * Notices that are forwarded to the link's owner. The link handles results, startup failures and
 * crashes itself.
 */
export type ClusterNotice = Exclude<
  EngineNotice,
  { type: 'startFailed' | 'died' | 'done' | 'ping' }
>;

export interface EngineListener {
  notice(notice: ClusterNotice): void;
  /** Called once when the engine has stopped, with the reason. */
  ended(end: ClusterError): void;
}

interface Request {
  resolve(result: EngineResult): void;
  reject(error: Error): void;
}

/**
 * Connects a `Cluster` to its engine. Every request settles, either with its result or with an
 * error when the engine stops.
 */
export class EngineLink {
  /** Resolves after a requested shutdown. Rejects when the engine failed or was evicted. */
  readonly closed: Promise<void>;
  readonly #host: EngineHost;
  readonly #listener: EngineListener;
  readonly #requests = new Map<number, Request>();
  #lastRequest = shutdownRequest;
  #starting: { resolve(): void; reject(error: Error): void } | undefined;
  #shuttingDown: Promise<void> | undefined;
  #settleClosed: { resolve(): void; reject(error: Error): void };
  #end: ClusterError | undefined;
  #eviction: ClusterError | undefined;

  constructor(inThread: boolean, listener: EngineListener, intercept?: Intercept) {
    this.#listener = listener;
    this.#settleClosed = { resolve: () => undefined, reject: () => undefined };
    this.closed = new Promise((resolve, reject) => {
      this.#settleClosed = { resolve, reject };
    });
    // Prevents an unhandled rejection from crashing the process.
    this.closed.catch(() => undefined);
    const hostListener: HostListener = {
      notices: (batch) => {
        for (const notice of batch) this.#handleNotice(notice);
      },
      ended: (cause) => this.#engineEnded(cause),
    };
    this.#host =
      inThread && !intercept ? workerHost(hostListener) : inlineHost(hostListener, intercept);
  }

  /** Why the engine stopped, or `undefined` while it is running. */
  get end(): ClusterError | undefined {
    return this.#end;
  }

  /** Starts the engine. Rejects with a ClusterError on failure. */
  start(options: EngineOptions): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#starting = { resolve, reject };
      this.#host.send([{ type: 'start', options }]);
    });
  }

  nextRequest(): number {
    this.#lastRequest += 1;
    return this.#lastRequest;
  }

  /** Rejects with a ClusterError if the engine refuses the request or has stopped. */
  async request(
    command: CommandWithout<Command>,
    request: number = this.nextRequest(),
  ): Promise<EngineResult> {
    this.assertRunning();
    const result = await this.#send({ ...command, request } as Command);
    if (result.type === 'error') throw new ClusterError('REFUSED', result.message);
    return result;
  }

  async expectOk(command: CommandWithout<Command>): Promise<void> {
    const result = await this.request(command);
    if (result.type !== 'ok') throw unexpected(result);
  }

  /** Does nothing if the engine has stopped. */
  sendBatches(batches: readonly CallCommand[]): void {
    if (this.#end === undefined) this.#host.send(batches);
  }

  /** Throws a ClusterError if the engine has stopped, or is stopping. */
  assertRunning(): void {
    if (this.#end !== undefined) throw this.#end;
    if (this.#shuttingDown !== undefined) throw this.#eviction ?? shutDownError();
  }

  /** Shuts the node down without a request from the application. */
  evict(reason: ClusterError): void {
    this.#eviction ??= reason;
    void this.shutdown();
  }

  /** Shuts the engine down. Idempotent. */
  shutdown(): Promise<void> {
    this.#shuttingDown ??= this.#shutDown();
    return this.#shuttingDown;
  }

  async #shutDown(): Promise<void> {
    if (this.#end === undefined) {
      const acknowledged = this.#send({ type: 'shutdown', request: shutdownRequest });
      await within(
        shutdownMs,
        acknowledged.catch(() => undefined),
        undefined,
      );
    }
    this.#finish(this.#eviction ?? shutDownError());
    await within(threadExitMs, this.#host.stop(), undefined);
    if (this.#eviction === undefined) this.#settleClosed.resolve();
    else this.#settleClosed.reject(this.#eviction);
  }

  #handleNotice(notice: EngineNotice): void {
    switch (notice.type) {
      case 'started':
        this.#listener.notice(notice);
        this.#starting?.resolve();
        this.#starting = undefined;
        break;
      case 'startFailed': {
        // The thread protocol carries the code as a plain string.
        const error = new ClusterError(notice.code as ClusterErrorCode, notice.message);
        this.#finish(withRemedy(error, notice.remedy));
        break;
      }
      case 'died': {
        const cause = new Error(notice.message);
        if (notice.stack !== undefined) cause.stack = notice.stack;
        this.#finish(engineDiedError(cause));
        break;
      }
      case 'ping':
        this.#host.send([{ type: 'pong' }]);
        break;
      case 'done':
        this.#requests.get(notice.request)?.resolve(notice.result);
        this.#requests.delete(notice.request);
        break;
      default:
        this.#listener.notice(notice);
    }
  }

  #engineEnded(cause: Error | undefined): void {
    if (this.#shuttingDown !== undefined) this.#finish(this.#eviction ?? shutDownError());
    else this.#finish(engineDiedError(cause ?? new Error('its thread exited unexpectedly')));
  }

  /** Rejects all pending requests. */
  #finish(end: ClusterError): void {
    if (this.#end !== undefined) return;
    this.#end = end;
    this.#starting?.reject(end);
    this.#starting = undefined;
    for (const request of this.#requests.values()) request.reject(end);
    this.#requests.clear();
    this.#listener.ended(end);
    if (end.code === 'ENGINE_DIED') this.#settleClosed.reject(end);
  }

  #send(command: Command): Promise<EngineResult> {
    return new Promise((resolve, reject) => {
      this.#requests.set(command.request, { resolve, reject });
      this.#host.send([command]);
    });
  }
}

/** Creates the error for a result of the wrong type, which indicates a bug. */
export function unexpected(result: EngineResult): Error {
  return new Error(`unexpected result from the engine: '${result.type}'`);
}

function engineDiedError(cause: Error): ClusterError {
  return new ClusterError('ENGINE_DIED', `the engine stopped: ${cause.message}`, { cause });
}

function shutDownError(): ClusterError {
  return new ClusterError('SHUT_DOWN', 'the node is shut down');
}
