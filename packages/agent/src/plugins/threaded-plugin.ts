import type { MessagePort } from 'node:worker_threads';
import type {
  ClusterEvent,
  Payload,
  Query,
  QueryEvent,
  QueryOptions,
  QueryUpdate,
  SerfMember,
} from '@tserf/core';
import { after, errorCode, formatGoDuration, type Timer, within } from '@tserf/core/internal';
import { type BirpcReturn, createBirpc } from 'birpc';
import type { Piscina } from 'piscina';
import type { CheckResult } from '../health/check.js';
import type { ServiceStatus } from '../health/protocol.js';
import type { WatchOptions } from '../health/services.js';
import { reasonOf } from '../system/reason-of.js';
import type { Authorization, CallHooks, Dispatch, IncomingCall, Outcome } from './calls.js';
import type { HandlerDefinition, HandlerFunctions } from './define-handler.js';
import type { EventContext, HandlerContext } from './handler-context.js';
import { type LoadedPlugin, type PluginConfig, PluginError } from './load-plugin.js';
import { forwardCalls } from './plugin-runner.js';
import type { PluginShape } from './plugin-shape.js';

/** What JavaScript may keep in the memory of one thread, and again what it may keep in buffers. */
const memoryLimitMb = 256;
const outOfMemory = `it needed more than ${memoryLimitMb} MiB of memory`;

/** The thread itself gives up earlier, unless the module blocks it. */
const loadLimitMs = 70_000;

/** Loading and `setup` together. A thread that hangs there would use a core for ever. */
const setupLimitMs = 60_000;

/** How long a function has to end after its signal was aborted. Then the threads are ended. */
const abortLimitMs = 1_000;

/** How long `stop` may take in a thread. */
const stopLimitMs = 10_000;

/** How often threads get the list of members when no event brings it. */
const updateMs = 1_000;

/** What a thread gets when it starts. */
export interface ThreadData {
  readonly dir: string;
  readonly memoryLimitMb: number;
}

/** What a thread can read without asking the agent. */
export interface Members {
  /** Snapshots travel on two channels, so an older one can arrive after a newer one. */
  readonly version: number;
  readonly self: SerfMember;
  readonly all: readonly SerfMember[];
  readonly services: readonly ServiceStatus[];
}

export interface Start {
  readonly config: PluginConfig;
  readonly members: Members;
}

/** An event, or a request if there is none. */
export interface Call {
  readonly id: number;
  readonly members: Members;
  readonly event?: ClusterEvent;
  readonly eventId?: string;
  readonly payload?: Uint8Array | undefined;
  readonly call?: IncomingCall;
}

export interface Result {
  readonly value?: unknown;
  readonly error?: Error;
}

export type Loaded =
  | { readonly shape: PluginShape; readonly file: string }
  | { readonly problems: PluginError['problems'] };

/** What the agent calls in a thread. Arguments and results are cloned. */
export interface ThreadFunctions {
  update(members: Members): void;
  /** Aborts the signal of an event. */
  abort(id: number): void;
  queryUpdate(query: number, update: QueryUpdate): void;
  queryEnd(query: number, early: boolean): void;
  /** Runs the check of a service. `abort` with the same id aborts its signal. */
  checkService(id: number, name: string): Promise<CheckResult | undefined>;
  reconfigure(config: PluginConfig): Promise<Result>;
  stop(): Promise<Result>;
}

/** What a thread calls in the agent. */
export interface AgentFunctions
  extends Pick<HandlerContext, 'count' | 'gauge' | 'problem' | 'timeline'> {
  /** Resolves to a snapshot that has the new tags. */
  setTag(name: string, value: string | undefined): Promise<Members>;
  watchService(name: string, options: WatchOptions): void;
  reportService(name: string, result: CheckResult): void;
  removeService(name: string): void;
  /** Checks the signed command of a call in progress. */
  authorize(id: number, resource: string): Promise<Authorization | undefined>;
  log(level: keyof HandlerContext['log'], text: string): void;
  event(name: string, payload: Payload): Promise<void>;
  /** Sends a query under a number that the thread chose. Resolves to its deadline. */
  query(number: number, name: string, payload: Payload, options: QueryOptions): Promise<number>;
  closeQuery(number: number): void;
  /** Answers the query that a call is about. */
  respond(id: number, payload: Payload): Promise<void>;
  outOfMemory(): void;
  /** Resolves when all calls before it have arrived. */
  flush(): void;
}

/** The options of a plugin with threads, for its runner in the agent. */
interface ThreadedOptions {
  readonly config: PluginConfig;
  readonly dir: string;
  /** Called when the threads end by themselves. */
  ended(reason: string): void;
}

interface ThreadedPlugin extends Omit<LoadedPlugin, 'options'> {
  readonly shape: PluginShape;
}

/** By module: a plugin takes new options only if its definition is the same as before. */
const definitions = new Map<string, HandlerDefinition>();

/** By configuration: an agent checks its plugins before it uses them, and threads start slowly. */
const plugins = new Map<string, ThreadedPlugin>();

/**
 * Loads a plugin in a thread that ends then. To the agent it is a plugin like others, whose functions hand everything over to its threads.
 * Like other modules, it is read once.
 *
 * @throws {PluginError} when the plugin cannot be loaded, or refuses its options
 */
export async function loadInThread(config: PluginConfig): Promise<ThreadedPlugin> {
  const key = JSON.stringify(config);
  const plugin = plugins.get(key) ?? (await load(config));
  plugins.set(key, plugin);
  return plugin;
}

async function load(config: PluginConfig): Promise<ThreadedPlugin> {
  const pool = await openPool(1, '');
  try {
    const failed = (reason: string): Loaded => ({
      problems: [{ message: `cannot be loaded: ${reason}` }],
    });
    const loading: Promise<Loaded> = pool.run(config, { name: 'load' });
    const loaded = await within(
      loadLimitMs,
      loading.catch((error) => failed(endReason(error))),
      failed('code outside of its functions takes too long'),
    );
    if ('problems' in loaded) throw new PluginError(loaded.problems);
    const { shape, file } = loaded;
    const key = JSON.stringify([file, config.threads]);
    const definition = definitions.get(key) ?? definitionOf(shape);
    definitions.set(key, definition);
    return { shape, file, definition };
  } finally {
    await pool.destroy();
  }
}

async function openPool(threads: number, dir: string): Promise<Piscina> {
  const { Piscina } = await import('piscina');
  const workerData: ThreadData = { dir, memoryLimitMb };
  const pool = new Piscina({
    // From source and in `dist` the file is beside this one, and in the bundle of the agent beside all others.
    filename: new URL('./plugin-thread.js', import.meta.url).href,
    workerData,
    minThreads: threads,
    maxThreads: threads,
    // Requests don't wait for the event in progress. The queue of the handler limits the events.
    concurrentTasksPerWorker: 1_000,
    // Otherwise a thread without a task would sleep, with its timers and connections.
    atomics: 'disabled',
    resourceLimits: { maxOldGenerationSizeMb: memoryLimitMb },
  });
  // Without a listener, an error in a thread would end the agent.
  return pool.on('error', () => {});
}

function definitionOf({ name, on, privileged, reads }: PluginShape): HandlerDefinition {
  return {
    name,
    privileged,
    reads,
    ...(on && { on: on as NonNullable<HandlerDefinition['on']> }),
    async setup(context) {
      const threads = await PluginThreads.start(context as HandlerContext<ThreadedOptions>);
      const onEvent = (event: ClusterEvent, { eventId, signal }: EventContext) =>
        threads.run({ event, eventId }, signal) as Promise<undefined>;
      const functions: Required<HandlerFunctions> = {
        onMembers: onEvent,
        onUser: onEvent,
        onQuery: onEvent,
        onRequest: ({ payload }) => threads.run({ payload }) as Promise<Payload>,
        reconfigure: () => threads.reconfigure(),
        stop: () => threads.stop(),
      };
      const names = ['stop', ...threads.names];
      const own = Object.entries(functions).filter(([name]) => names.includes(name));
      const forward: Dispatch = (call, hooks) => threads.answer(call, hooks);
      return Object.fromEntries([...own, [forwardCalls, forward]]);
    },
  };
}

/** The threads of one plugin. They end together. */
class PluginThreads {
  /** The functions of the plugin. */
  names: readonly string[] = [];
  readonly #context: HandlerContext<ThreadedOptions>;
  readonly #pool: Piscina;
  readonly #threads = new Set<BirpcReturn<ThreadFunctions, AgentFunctions>>();
  /** The queries that functions in progress may answer, by call. */
  readonly #queries = new Map<number, QueryEvent>();
  /** The hooks of the declared calls in progress, by call. */
  readonly #hooks = new Map<number, CallHooks>();
  readonly #update: NodeJS.Timeout;
  #version = 0;
  #sent: Members | undefined;
  #lastCall = 0;
  /** Why the threads have ended. */
  #reason: string | undefined;

  /** Runs the plugin's `setup` in each thread. */
  static async start(context: HandlerContext<ThreadedOptions>): Promise<PluginThreads> {
    const { config, dir } = context.options;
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
    pool.on('message', (port: MessagePort) => this.#connect(port));
    pool.on('error', (error) => this.#end(endReason(error)));
    this.#update = setInterval(() => this.#updateMembers(), updateMs).unref();
  }

  /** Hands an event or a request to the thread with the least to do. */
  async run(
    call: Omit<Call, 'id' | 'members'>,
    signal?: AbortSignal,
    id = ++this.#lastCall,
  ): Promise<unknown> {
    if (call.event?.type === 'query') this.#queries.set(id, call.event);
    let grace: Timer | undefined;
    const abort = () => {
      for (const thread of this.#threads) void thread.abort.asEvent(id);
      grace = after(abortLimitMs, () => this.#end('it did not stop at the timeout'));
    };
    signal?.addEventListener('abort', abort);
    try {
      return await this.#call('run', { ...call, id, members: this.#members() });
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
      return (await this.run({ call }, hooks.signal, id)) as Outcome;
    } finally {
      this.#hooks.delete(id);
    }
  }

  async reconfigure(): Promise<void> {
    const { config } = this.#context.options;
    for (const thread of this.#threads) unwrapped(await thread.reconfigure(config));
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
    const start: Start = { config, members: this.#members() };
    return this.#call('start', start) as Promise<string[]>;
  }

  async #call(name: 'start' | 'run', task: Start | Call): Promise<unknown> {
    let result: Result;
    try {
      result = await this.#pool.run(task, { name });
    } catch (error) {
      // The plugin's own errors are results.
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

  #members(): Members {
    const { self, members, services } = this.#context;
    return {
      version: ++this.#version,
      self: { ...self },
      all: members(),
      services: services.list(),
    };
  }

  /** For work that goes on between events. */
  #updateMembers(): void {
    const members = this.#members();
    const hasServices = members.services.length > 0 || Boolean(this.#sent?.services.length);
    if (members.all === this.#sent?.all && !hasServices) return;
    this.#sent = members;
    for (const thread of this.#threads) void thread.update.asEvent(members);
  }

  /** Each thread sends a port when it starts. */
  #connect(port: MessagePort): void {
    const { log, event, setTag, count, gauge, problem, query, services, timeline } = this.#context;
    const queries = new Map<number, Query>();
    const checkService = async (name: string, signal: AbortSignal) => {
      const id = ++this.#lastCall;
      signal.addEventListener('abort', () => void thread.abort.asEvent(id));
      // If the thread exits meanwhile, that says nothing about the service.
      return (await thread.checkService(id, name).catch(() => undefined)) ?? 'unknown';
    };
    const functions: AgentFunctions = {
      log: (level, text) => log[level](text),
      event,
      setTag: (name, value) => setTag(name, value).then(() => this.#members()),
      watchService: (name, options) =>
        services.watch(name, (signal) => checkService(name, signal), options),
      reportService: services.report,
      removeService: services.remove,
      authorize: async (id, resource) => this.#hooks.get(id)?.authorize(resource),
      timeline,
      count,
      gauge,
      problem,
      async query(number, name, payload, options) {
        const asked = await query(name, payload, options);
        queries.set(number, asked);
        void passOn(asked, number, thread).finally(() => queries.delete(number));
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
    });
  }
}

function endReason(error: unknown): string {
  return errorCode(error) === 'ERR_WORKER_OUT_OF_MEMORY' ? outOfMemory : reasonOf(error);
}

function unwrapped({ value, error }: Result): unknown {
  if (error !== undefined) throw error;
  return value;
}

/** Passes the answers to a query on to the thread that asked. */
async function passOn(
  query: Query,
  number: number,
  thread: BirpcReturn<ThreadFunctions, AgentFunctions>,
): Promise<void> {
  try {
    for await (const update of query) await thread.queryUpdate.asEvent(number, update);
    const { early } = await query.finished;
    await thread.queryEnd.asEvent(number, early);
  } catch {
    // The thread or the cluster node has ended.
  }
}
