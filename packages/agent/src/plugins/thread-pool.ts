import { MessagePort } from 'node:worker_threads';
import type { IncomingRequest, Payload, Query, QueryEvent, RequestResponder } from '@tserf/core';
import {
  after,
  errorCode,
  errorOfFailure,
  formatGoDuration,
  isTimeout,
  streamOf,
  type Timer,
  within,
} from '@tserf/core/internal';
import { type BirpcReturn, createBirpc } from 'birpc';
import type { Piscina } from 'piscina';
import { isCandidate } from '../node/peers.js';
import { refuseChanged } from '../system/loaded-packages.js';
import { reasonOf } from '../system/reason-of.js';
import type { CallHooks, IncomingCall, Outcome } from './calls.js';
import type { HandlerContext } from './handler-context.js';
import type { PluginConfig } from './load-plugin.js';
import type { PluginResponder } from './plugin-responders.js';
import type {
  AgentFunctions,
  Result,
  Snapshot,
  Start,
  Task,
  ThreadData,
  ThreadFunctions,
  Work,
} from './thread-messages.js';
import { requestsFor } from './thread-requests.js';

type Thread = BirpcReturn<ThreadFunctions, AgentFunctions>;

/** Per-thread memory limit, applied separately to the JavaScript heap and to buffers. */
const memoryLimitMb = 256;
const outOfMemory = `it needed more than ${memoryLimitMb} MiB of memory`;

/**
 * Time limit for loading and `setup` combined. A thread that hangs there could occupy a core
 * forever.
 */
const setupLimitMs = 60_000;

/** Grace period after a callback's signal is aborted, before the threads are terminated. */
const abortLimitMs = 1_000;

/** How long `stop` may take in a thread. */
const stopLimitMs = 10_000;

/** How often threads receive the member list between events. */
const updateMs = 1_000;

/** The options that a threaded plugin's proxy receives. */
export interface ThreadedOptions {
  /** The path of the plugin's module. */
  readonly file: string;
  readonly config: PluginConfig;
  readonly dir: string;
  /** Called when the threads exit unexpectedly. */
  ended(reason: string): void;
}

export async function openPool(threads: number, dir: string): Promise<Piscina> {
  const { Piscina } = await import('piscina');
  const workerData: ThreadData = { dir, memoryLimitMb, threads };
  const pool = new Piscina({
    // This path works in the sources, in `dist` and in the bundle, where the file is always a
    // sibling.
    filename: new URL('./plugin-thread.js', import.meta.url).href,
    workerData,
    minThreads: threads,
    maxThreads: threads,
    // Allow concurrent tasks, so that requests don't wait for the event in progress. The handler's
    // queue already limits concurrent events.
    concurrentTasksPerWorker: 1_000,
    // With atomics enabled, an idle thread would block, stalling its timers and connections.
    atomics: 'disabled',
    resourceLimits: { maxOldGenerationSizeMb: memoryLimitMb },
  });
  // Without a listener, an error in a thread would crash the agent.
  return pool.on('error', () => {});
}

/** One plugin's threads. If one thread exits, all of them are terminated. */
export class PluginThreads {
  /** The names of the plugin's functions. */
  names: readonly string[] = [];
  readonly #context: HandlerContext<ThreadedOptions>;
  readonly #pool: Piscina;
  readonly #threads = new Set<Thread>();
  /** The queries that running callbacks may respond to, by call ID. */
  readonly #queries = new Map<number, QueryEvent>();
  /** The hooks of the declared calls in progress, by call. */
  readonly #hooks = new Map<number, CallHooks>();
  /** The request names that the threads serve. Each thread adds its own responder. */
  readonly #requestNames = new Set<string>();
  /** The thread that has a stream, by the ID of its task, until that task has returned. */
  readonly #streams = new Map<number, Thread>();
  readonly #update: NodeJS.Timeout;
  #version = 0;
  #sent: Snapshot | undefined;
  #lastCall = 0;
  /** Why the threads exited. */
  #reason: string | undefined;

  /** Runs the plugin's `setup` in each thread. */
  static async start(context: HandlerContext<ThreadedOptions>): Promise<PluginThreads> {
    const { config, file, dir } = context.options;
    refuseChanged(file);
    const threads = new PluginThreads(context, await openPool(config.threads, dir));
    const starts = Array.from({ length: config.threads }, () => threads.#start(config));
    const late = `its setup took longer than ${formatGoDuration(setupLimitMs)}`;
    try {
      const names = await within(setupLimitMs, Promise.all(starts), late);
      if (typeof names === 'string') throw new Error(names);
      [threads.names = []] = names;
      return threads;
    } catch (error) {
      await threads.#close();
      throw error;
    }
  }

  private constructor(context: HandlerContext<ThreadedOptions>, pool: Piscina) {
    this.#context = context;
    this.#pool = pool;
    pool.on('message', (message: unknown) => {
      // Under `node --watch`, Node.js posts messages of its own from each thread.
      if (message instanceof MessagePort) this.#connect(message);
    });
    pool.on('error', (error) => this.#end(endReason(error)));
    // This is the only sign of an idle thread that exits without an error. If there is an error, the
    // pool reports it right after this event.
    pool.on('workerDestroy', () => setImmediate(() => this.#end('no reason was given')));
    this.#update = setInterval(() => this.#sendSnapshot(), updateMs).unref();
  }

  /** Passes an event, declared call or request to the least busy thread. */
  async run(work: Work, signal?: AbortSignal, id = ++this.#lastCall): Promise<unknown> {
    if (work.type === 'event' && work.event.type === 'query') this.#queries.set(id, work.event);
    let grace: Timer | undefined;
    const abort = () => {
      for (const thread of this.#threads) void thread.abort.asEvent(id);
      grace = after(abortLimitMs, () => this.#end('it kept running after its timeout'));
    };
    signal?.addEventListener('abort', abort);
    try {
      return await this.#call('run', { work, id, members: this.#snapshot() });
    } finally {
      signal?.removeEventListener('abort', abort);
      grace?.cancel();
      this.#queries.delete(id);
    }
  }

  async answer(call: IncomingCall, hooks: CallHooks): Promise<Outcome> {
    const id = ++this.#lastCall;
    this.#hooks.set(id, hooks);
    try {
      return (await this.run({ type: 'call', call }, hooks.signal, id)) as Outcome;
    } finally {
      this.#hooks.delete(id);
    }
  }

  async reconfigure(): Promise<void> {
    const { config } = this.#context.options;
    for (const thread of this.#threads) unwrapped(await thread.reconfigure(config));
  }

  async reloaded(): Promise<void> {
    for (const thread of this.#threads) unwrapped(await thread.reloaded());
  }

  async retire(): Promise<string[]> {
    const results = await Promise.all([...this.#threads].map((thread) => thread.retire()));
    return [...new Set(results.map(unwrapped).filter(Array.isArray).flat())];
  }

  async stop(): Promise<void> {
    const stops = [...this.#threads].map(async (thread) => unwrapped(await thread.stop()));
    try {
      await within(stopLimitMs, Promise.all(stops), undefined);
    } finally {
      await this.#close();
    }
  }

  #start(config: PluginConfig): Promise<string[]> {
    const start: Start = { config, members: this.#snapshot() };
    return this.#call('start', start) as Promise<string[]>;
  }

  async #call(name: 'start' | 'run', task: Start | Task): Promise<unknown> {
    let result: Result;
    try {
      result = await this.#pool.run(task, { name });
    } catch (error) {
      // The plugin's own errors are returned as results, so this means that the thread died.
      this.#end(endReason(error));
      throw new Error(`its thread exited: ${this.#reason}`);
    }
    return unwrapped(result);
  }

  #end(reason: string): void {
    if (this.#reason !== undefined) return;
    this.#reason = reason;
    this.#context.options.ended(reason);
    void this.#close();
  }

  #close(): Promise<void> {
    this.#reason ??= 'it was stopped';
    clearInterval(this.#update);
    return this.#pool.destroy();
  }

  #snapshot(): Snapshot {
    const { self, clusterName, members, services } = this.#context;
    return {
      version: ++this.#version,
      self: { ...self },
      clusterName,
      all: members(),
      isCandidate: isCandidate(this.#context, self.name),
      services: services.list(),
    };
  }

  /** Keeps the snapshot fresh for background work between events. */
  #sendSnapshot(): void {
    const members = this.#snapshot();
    const hasServices = members.services.length > 0 || Boolean(this.#sent?.services.length);
    const isSame =
      members.all === this.#sent?.all && members.isCandidate === this.#sent.isCandidate;
    if (isSame && !hasServices) return;
    this.#sent = members;
    for (const thread of this.#threads) void thread.update.asEvent(members);
  }

  #forwardRequests(name: string): void {
    if (this.#requestNames.has(name) || this.#reason !== undefined) return;
    const forward: PluginResponder = (request, limit) => this.#respond(request, limit);
    this.#context.onRequest(name, forward as RequestResponder);
    this.#requestNames.add(name);
  }

  async #respond(request: IncomingRequest, limit: AbortSignal): Promise<unknown> {
    const { name, from, payload, deadline, signal } = request;
    const id = ++this.#lastCall;
    const cancel = (threads: Iterable<Thread>) => {
      for (const thread of threads) void thread.cancelResponse.asEvent(id, isTimeout(signal));
    };
    // The thread hears of the limit from `run`.
    const abort = () => !limit.aborted && cancel(this.#threads);
    signal.addEventListener('abort', abort);
    try {
      const work = { type: 'request', request: { name, from, payload, deadline } } as const;
      const response = await this.run(work, limit, id);
      const thread = this.#streams.get(id);
      if (thread === undefined) return response;
      const live = () => (this.#threads.has(thread) ? [thread] : []);
      return streamOf({
        next: async () => {
          if (live().length === 0) throw new Error(`its thread exited: ${this.#reason}`);
          return unwrapped(await thread.nextResponseItem(id)) as IteratorResult<Payload>;
        },
        close: async () => cancel(live()),
      });
    } finally {
      signal.removeEventListener('abort', abort);
      this.#streams.delete(id);
    }
  }

  /** Sets up calls to and from a thread, over the port that the thread sends when it starts. */
  #connect(port: MessagePort): void {
    const { log, event, setTag, count, gauge, problem, query, services, timeline } = this.#context;
    const queries = new Map<number, Query>();
    const requests = requestsFor(this.#context);
    const idFor = (signal: AbortSignal) => {
      const id = ++this.#lastCall;
      signal.addEventListener('abort', () => void thread.abort.asEvent(id));
      return id;
    };
    const checkService = async (name: string, signal: AbortSignal) => {
      // If the thread exits during the check, the result is unknown, because that says nothing
      // about the service's health.
      return (await thread.checkService(idFor(signal), name).catch(() => undefined)) ?? 'unknown';
    };
    const functions: AgentFunctions = {
      log: (level, text) => log[level](text),
      event,
      ...requests.calls,
      respondsWithStream: (id) => void this.#streams.set(id, thread),
      onRequest: (name) => this.#forwardRequests(name),
      offRequest: (name) => {
        this.#requestNames.delete(name);
        this.#context.offRequest(name);
      },
      setTag: (name, value) => setTag(name, value).then(() => this.#snapshot()),
      watchService: (name, options) =>
        services.watch(name, (signal) => checkService(name, signal), options),
      reportService: services.report,
      removeService: services.remove,
      declareServices: (declared) => services.declare(declared).then(() => this.#snapshot()),
      warn: services.warn,
      runChecks: services.check,
      watchPool: (name) =>
        services.watchPool(name, (signal, occasion) =>
          thread.readPool(idFor(signal), name, occasion),
        ),
      routing: services.routing,
      authorize: async (id, resource) => this.#hooks.get(id)?.authorize(resource),
      status: this.#context.status,
      inventory: this.#context.inventory,
      hasJoined: this.#context.hasJoined,
      timeline,
      count,
      gauge,
      problem,
      async query(number, name, payload, options) {
        const asked = await query(name, payload, options);
        queries.set(number, asked);
        void forwardResponses(asked, number, thread).finally(() => queries.delete(number));
        return asked.deadline;
      },
      closeQuery: (number) => queries.get(number)?.close(),
      respond: async (id, payload) => this.#queries.get(id)?.respond(payload),
      outOfMemory: () => this.#end(outOfMemory),
      flush: () => {},
    };
    const thread = createBirpc<ThreadFunctions, AgentFunctions>(functions, {
      post: (message) => port.postMessage(message),
      on: (listener) => void port.on('message', listener),
      timeout: -1,
    });
    this.#threads.add(thread);
    port.on('close', () => {
      this.#threads.delete(thread);
      void thread.$rejectPendingCalls();
      for (const query of queries.values()) query.close();
      requests.close();
    });
  }
}

export function endReason(error: unknown): string {
  return errorCode(error) === 'ERR_WORKER_OUT_OF_MEMORY' ? outOfMemory : reasonOf(error);
}

function unwrapped({ value, error, failure }: Result): unknown {
  if (failure !== undefined) throw errorOfFailure(failure);
  if (error !== undefined) throw error;
  return value;
}

/** Forwards a query's responses to the thread that sent it. */
async function forwardResponses(query: Query, number: number, thread: Thread): Promise<void> {
  try {
    for await (const update of query) await thread.queryUpdate.asEvent(number, update);
    const { early } = await query.finished;
    await thread.queryEnd.asEvent(number, early);
  } catch {
    // The thread has exited, or the cluster node has shut down.
  }
}
