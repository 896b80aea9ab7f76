import { withRemedy } from '../common/remedy.js';
import { within } from '../common/timer.js';
import {
  type EngineCommand,
  type EngineNotice,
  type EngineOptions,
  type EngineResult,
  shutdownRequest,
} from '../engine/protocol.js';
import { type EngineHost, inlineHost, workerHost } from '../engine/thread/host.js';
import { ClusterError, type ClusterErrorCode } from './cluster-error.js';

/** How long the engine may take to close its sockets before its thread is terminated. */
const shutdownMs = 2_000;

/** How long a terminated thread is waited for. Until then its sockets are closed, but a slow lookup of a host name holds the thread. */
const threadEndMs = 500;

/** The commands that have a result. */
export type Command = EngineCommand extends infer C
  ? C extends { request: number }
    ? C
    : never
  : never;
type CommandWithout<C> = C extends { request: number } ? Omit<C, 'request'> : never;

/** The notices for the owner of a link. The link itself handles results, the start and the end. */
export type ClusterNotice = Exclude<
  EngineNotice,
  { type: 'startFailed' } | { type: 'died' } | { type: 'done' }
>;

export interface EngineListener {
  notice(notice: ClusterNotice): void;
  /** The engine has ended, for this reason. Called once. */
  ended(end: ClusterError): void;
}

interface Request {
  resolve(result: EngineResult): void;
  reject(error: Error): void;
}

/** Connects a handle with its engine: each request gets its result, or an error when the engine ends. */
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

  constructor(inThread: boolean, listener: EngineListener) {
    this.#listener = listener;
    this.#settleClosed = { resolve: () => undefined, reject: () => undefined };
    this.closed = new Promise((resolve, reject) => {
      this.#settleClosed = { resolve, reject };
    });
    // Without this, a rejection that the application does not handle would end the process.
    this.closed.catch(() => undefined);
    this.#host = (inThread ? workerHost : inlineHost)({
      notices: (batch) => {
        for (const notice of batch) this.#handleNotice(notice);
      },
      ended: (cause) => this.#engineEnded(cause),
    });
  }

  /** Why the engine has ended; `undefined` while it runs. */
  get end(): ClusterError | undefined {
    return this.#end;
  }

  /** Rejects with a ClusterError. */
  start(options: EngineOptions): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#starting = { resolve, reject };
      this.#host.send({ type: 'start', options });
    });
  }

  nextRequest(): number {
    this.#lastRequest += 1;
    return this.#lastRequest;
  }

  /** Rejects with a ClusterError when the engine refuses the request or has ended. */
  async request(
    command: CommandWithout<Command>,
    request: number = this.nextRequest(),
  ): Promise<EngineResult> {
    if (this.#end !== undefined) throw this.#end;
    if (this.#shuttingDown !== undefined) throw this.#eviction ?? shutDownError();
    const result = await this.#ask({ ...command, request } as Command);
    if (result.type === 'error') throw new ClusterError('REFUSED', result.message);
    return result;
  }

  async expectOk(command: CommandWithout<Command>): Promise<void> {
    const result = await this.request(command);
    if (result.type !== 'ok') throw unexpected(result);
  }

  /** Shuts down without a request of the application. */
  evict(reason: ClusterError): void {
    this.#eviction ??= reason;
    void this.shutdown();
  }

  /** Harmless when done. */
  shutdown(): Promise<void> {
    this.#shuttingDown ??= this.#shutDown();
    return this.#shuttingDown;
  }

  async #shutDown(): Promise<void> {
    if (this.#end === undefined) {
      const farewell = this.#ask({ type: 'shutdown', request: shutdownRequest });
      await within(
        shutdownMs,
        farewell.catch(() => undefined),
        undefined,
      );
    }
    this.#finish(this.#eviction ?? shutDownError());
    await within(threadEndMs, this.#host.stop(), undefined);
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
        // The protocol has the code as a string.
        const error = new ClusterError(notice.code as ClusterErrorCode, notice.message);
        this.#finish(withRemedy(error, notice.remedy));
        break;
      }
      case 'died': {
        const cause = new Error(notice.message);
        if (notice.stack !== undefined) cause.stack = notice.stack;
        this.#finish(diedOf(cause));
        break;
      }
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
    else this.#finish(diedOf(cause ?? new Error('its thread exited unexpectedly')));
  }

  /** Rejects everything that is waiting. */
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

  #ask(command: Command): Promise<EngineResult> {
    return new Promise((resolve, reject) => {
      this.#requests.set(command.request, { resolve, reject });
      this.#host.send(command);
    });
  }
}

/** A result of the wrong type is a bug. */
export function unexpected(result: EngineResult): Error {
  return new Error(`the engine answered with '${result.type}'`);
}

function diedOf(cause: Error): ClusterError {
  return new ClusterError('ENGINE_DIED', `the engine stopped: ${cause.message}`, { cause });
}

function shutDownError(): ClusterError {
  return new ClusterError('SHUT_DOWN', 'the node is shut down');
}
