import { setMaxListeners } from 'node:events';
import { resolve } from 'node:path';
import type { GaugeRecord } from '@tserf/client';
import type {
  EventOptions,
  IncomingRequest,
  LogLevel,
  Payload,
  Query,
  QueryOptions,
  SerfMember,
} from '@tserf/core';
import {
  after,
  checkEventOptions,
  formatGoDuration,
  printable,
  RequestRefusal,
  within,
  withSignal,
} from '@tserf/core/internal';
import type { Operators } from '@tserf/signing';
import type { NodeServices } from '../health/node-services.js';
import { ServiceTracker } from '../health/services.js';
import type { LocalLeases } from '../leases/lease-table.js';
import { askerOf } from '../node/declared-queries.js';
import type { HandlerEvent } from '../node/events/event-pattern.js';
import type { Peers } from '../node/peers.js';
import { type TimelineEntry, timelineEntry } from '../node/timeline.js';
import { StateFiles, stateWarning } from '../state/state-files.js';
import { pluginStorage } from '../state/storage.js';
import type { InventoryOptions } from '../status/facts.js';
import type { ClusterStatus, InventoryNode } from '../status/protocol.js';
import { createDir } from '../system/create-dir.js';
import { loggerOf } from '../system/log/log-record.js';
import { reasonOf, stackOf, withPlace } from '../system/reason-of.js';
import { backoffAfter, Supervisor } from '../system/supervisor.js';
import {
  type Dispatch,
  dispatcher,
  failure,
  findCall,
  type IncomingCall,
  implementationProblem,
  incompatible,
  isExpired,
  type Outcome,
} from './calls.js';
import type { HandlerFunctions } from './define-handler.js';
import { eventIdOf, handleEvent, jsonPayload } from './handle-event.js';
import { eventContext, type HandlerContext, liveMember } from './handler-context.js';
import type { LoadedPlugin } from './load-plugin.js';
import { Counters, Gauges } from './measurements.js';
import { PluginPeers } from './plugin-peers.js';
import type { RequestData } from './plugin-responders.js';
import { allFunctions, namesOf, type PluginShape, setupProblem, shapeOf } from './plugin-shape.js';
import { problemText } from './problem-text.js';
import { SignedCall } from './signed-call.js';

/** The parts of the agent that plugins need. */
export interface PluginHost {
  self(): SerfMember;
  members(): readonly SerfMember[];
  readonly peers: Peers;
  /** Applies the rules of the plugin's entry to a member's request, and then calls `respond`. */
  routeRequest?(runner: PluginRunner, request: IncomingRequest): Promise<Payload>;
  event(name: string, payload: Payload, options: EventOptions): Promise<void>;
  query(name: string, payload: Payload, options: QueryOptions): Promise<Query>;
  setTag(plugin: object, name: string, value: string | undefined): Promise<void>;
  readonly services: NodeServices;
  status(): Promise<ClusterStatus>;
  inventory(options?: InventoryOptions): Promise<readonly InventoryNode[]>;
  readonly leases?: LocalLeases;
  operators?(): Operators | undefined;
  timeline?(entry: TimelineEntry): void;
  log(level: LogLevel, text: string): void;
  /** Returns the path of a handler's data directory, which may not exist yet. */
  dir(handler: string): string;
}

/** The key under which a threaded plugin's proxy returns its own `Dispatch` from `setup`. */
export const forwardCalls = Symbol('forwardCalls');

/**
 * A warning is logged if `setup` takes longer than this, because the plugin handles no events until
 * it finishes.
 */
const slowSetupMs = 30_000;

/** A warning is logged if a plugin blocks the event loop for longer than this. */
const blockedLimitMs = 1_000;

/** Grace period for running callbacks between aborting their signal and calling `stop`. */
const abortLimitMs = 1_000;

/**
 * A failed `reconfigure`, failing background loops, `context.problem`, and saving the services'
 * availability.
 */
type ProblemSource = 'options' | 'loops' | 'own' | 'services';

/** Manages one plugin's lifecycle: `setup`, the event callbacks, and finally `stop`. */
export class PluginRunner {
  readonly services: ServiceTracker;
  /** The plugin's own gauges. */
  readonly gauges = new Gauges();
  readonly name: string;
  /** Incomplete until `setup` has run. */
  shape: PluginShape;
  #functions: HandlerFunctions;
  #dispatch: Dispatch = dispatcher(undefined, {});
  #plugin: LoadedPlugin;
  readonly #counters = new Counters();
  /** These gauges need no limit, because the number of services and warnings is already bounded. */
  readonly #serviceGauges = new Gauges(Infinity);
  readonly #label: string;
  readonly #host: PluginHost;
  readonly #ending = new AbortController();
  readonly #peers: PluginPeers;
  readonly #context: HandlerContext;
  readonly #runs = new Set<Promise<unknown>>();
  /** The names of the tags that the plugin has set. */
  readonly #tags = new Set<string>();
  readonly #supervisor: Supervisor;
  readonly #problems: Partial<Record<ProblemSource, string | undefined>> = {};
  /** Why the latest `setup` failed. */
  #setupError: string | undefined;
  #isReady = false;
  #isRetired = false;
  #hasThreadExited = false;
  #setup: Promise<void> | undefined;
  /** The latest wait before `setup` is repeated. */
  #retry: { readonly delayMs: number; cancel(): void } | undefined;
  #teardown: Promise<true> | undefined;

  constructor(plugin: LoadedPlugin, name: string, host: PluginHost) {
    this.#plugin = plugin;
    this.shape = plugin.shape ?? shapeOf(plugin.definition);
    this.#functions = allFunctions(plugin.definition);
    this.name = name;
    this.#label = `plugin '${name}'`;
    this.#host = host;
    // Every event adds a listener, and Node.js warns of a leak when there are more than ten.
    setMaxListeners(0, this.#ending.signal);
    this.#ending.signal.addEventListener('abort', () => this.#retry?.cancel());
    const log = loggerOf((level, text) =>
      host.log(level, `agent: ${name}: ${printable(String(text))}`),
    );
    this.#supervisor = new Supervisor({
      signal: this.#ending.signal,
      logError: log.error,
      report: (problems) => this.#report('loops', problemText(problems)),
    });
    const { supervise } = this.#supervisor;
    const current = () => this.#plugin;
    let created: string | undefined;
    const ownDir = () => {
      const dir = host.dir(name);
      // Create it only once, because the call is synchronous and blocks the agent.
      if (dir !== created) createDir(dir, 0o700);
      created = dir;
      return dir;
    };
    const stateFiles = new StateFiles(
      {
        warn: (message) => this.services.warn(stateWarning, message),
        logError: log.error,
      },
      pluginStorage(ownDir),
    );
    this.services = new ServiceTracker(
      {
        log,
        supervise,
        stateFiles,
        gauge: this.#serviceGauges.set,
        setTag: (tag, value) => host.setTag(this.services, tag, value),
        changed: () => host.services.checksChanged(),
        isPaused: (service) => host.services.isChanging(service),
        problem: (text) => this.#report('services', text),
        get dir() {
          return ownDir();
        },
      },
      host.services,
    );
    const { watch, report, warn, remove, list, declare, check, watchPool, routing } = this.services;
    this.#peers = new PluginPeers(
      host.peers,
      (request) => host.routeRequest?.(this, request) ?? this.respond(request),
    );
    this.#context = {
      get options() {
        return current().options;
      },
      get operators() {
        return host.operators?.();
      },
      get dir() {
        return ownDir();
      },
      stateFile: async (path, format) => stateFiles.open(resolve(ownDir(), path), format),
      stateDirectory: async (path, format) =>
        stateFiles.openDirectory(resolve(ownDir(), path), format),
      self: liveMember(() => host.self()),
      log,
      members: () => host.members(),
      ...this.#peers.functions,
      async event(name, payload, options = {}) {
        checkEventOptions(options);
        await host.event(name, jsonPayload(payload), options);
      },
      query: async (name, payload, options = {}) => host.query(name, jsonPayload(payload), options),
      ...askerOf((name, payload, options) => host.query(name, payload, options)),
      setTag: (tag, value) => {
        this.#tags.add(tag);
        return host.setTag(this, tag, value);
      },
      services: { watch, report, warn, remove, list, declare, check, watchPool, routing },
      status: () => host.status(),
      inventory: (options) => host.inventory(options),
      leases: host.leases,
      timeline(note) {
        const entry = timelineEntry(note, name, host.self().name);
        host.timeline?.(entry);
      },
      signal: this.#ending.signal,
      supervise,
      count: this.#counters.add,
      gauge: this.gauges.set,
      problem: (text) =>
        this.#report('own', text === undefined ? undefined : printable(String(text))),
    };
  }

  /** The plugin's own counters. */
  get counters(): Readonly<Record<string, number>> {
    return this.#counters.values();
  }

  /** The gauges of the plugin and of its services, for the agent's metrics. */
  get metrics(): GaugeRecord[] {
    return [...this.gauges.all(), ...this.#serviceGauges.all()].map((gauge) => ({
      ...gauge,
      labels: { handler: this.name, ...gauge.labels },
    }));
  }

  /** Why `setup` failed, or the problems of the running plugin. */
  get problem(): string | undefined {
    const { options, loops, own, services } = this.#problems;
    const problems = [options, loops, own, services].flatMap((text) => text ?? []);
    return this.#setupError ?? problemText(problems);
  }

  /** The reason that the plugin is not fully working, or undefined if it is healthy. */
  get trouble(): 'starting' | 'setup failed' | 'thread exited' | 'problem' | undefined {
    if (this.#setup === undefined) return this.#hasThreadExited ? 'thread exited' : 'setup failed';
    if (!this.#isReady) return 'starting';
    return this.problem === undefined ? undefined : 'problem';
  }

  /**
   * Runs `setup` once `previous` has settled, unless `setup` has already run. A failure is logged,
   * and `setup` is retried after a backoff, or earlier if an event arrives.
   */
  async start(previous: Promise<unknown>): Promise<void> {
    if (this.#setup !== undefined) return;
    const text = `agent: Setup of ${this.#label} is still running; events are queued until it finishes`;
    const timer = after(slowSetupMs, () => this.#host.log('WARN', text));
    this.#ending.signal.addEventListener('abort', () => timer.cancel());
    try {
      await this.ready(previous);
    } catch (error) {
      // Don't log the error if the plugin was stopped, since `setup` is then expected to reject.
      if (this.#ending.signal.aborted) return;
      this.#host.log('ERR', `agent: Error starting ${this.#label}: ${reasonOf(error)}`);
    } finally {
      timer.cancel();
    }
  }

  /** Waits for a running `setup` or `reconfigure`, and resolves to why the latest one failed. */
  async failure(): Promise<string | undefined> {
    // `ready` has recorded the reason by the time it rejects.
    await this.#setup?.catch(() => undefined);
    return this.#setupError ?? this.#problems.options;
  }

  async run(event: HandlerEvent, signal: AbortSignal): Promise<void> {
    await this.ready();
    if (this.#isRetired) return;
    signal.throwIfAborted();
    const ending = this.#ending.signal;
    if (ending.aborted) throw new Error('the plugin was stopped before it could handle the event');
    return withSignal([signal, ending], Number.POSITIVE_INFINITY, async (limited) => {
      const context = eventContext(this.#context, { eventId: eventIdOf(event), signal: limited });
      const startMs = performance.now();
      const run = handleEvent(this.#functions, event, context);
      this.#warnIfBlocked(performance.now() - startMs);
      this.#runs.add(run);
      try {
        await run;
      } catch (error) {
        for (const line of stackOf(error))
          this.#host.log('DEBUG', `agent: Error in ${this.#label}: ${line}`);
        throw withPlace(error, this.#plugin.file);
      } finally {
        this.#runs.delete(run);
      }
    });
  }

  /** Handles a declared request or query. Never rejects. */
  async answer(
    call: IncomingCall,
    signal?: AbortSignal,
    disconnected?: AbortSignal,
  ): Promise<Outcome> {
    const { kind, name } = call;
    const declared = findCall(this.shape.protocol, kind, name);
    if (declared === undefined)
      return incompatible(call.node, `the ${kind} '${printable(name)}' of '${this.shape.name}'`);
    const action = declared.signedAction ?? '';
    const signed = new SignedCall(this.#host.operators?.(), this.shape.name, action, call);
    const run = this.#answer(call, signed, signal, disconnected).catch((error) =>
      failure('FAILED', reasonOf(withPlace(error, this.#plugin.file))),
    );
    this.#runs.add(run);
    const outcome = await run;
    this.#runs.delete(run);
    await signed.record(outcome);
    return outcome;
  }

  async #answer(
    call: IncomingCall,
    signed: SignedCall,
    signal?: AbortSignal,
    disconnected?: AbortSignal,
  ): Promise<Outcome> {
    const ending = this.#ending.signal;
    if (!ending.aborted) await this.ready();
    if (ending.aborted) return failure('NO_PLUGIN', `${this.#label} has been stopped`);
    if (isExpired(call))
      return failure('BUSY', `the query expired while ${this.#label} was starting`);
    signal?.throwIfAborted();
    return withSignal(signal ? [signal, ending] : [ending], Number.POSITIVE_INFINITY, (limited) =>
      this.#dispatch(call, {
        signal: limited,
        disconnected,
        authorize: (resource) => signed.authorize(resource),
      }),
    );
  }

  /**
   * Runs the responder for a member's request. Rejects with the responder's error, or with a
   * `RequestRefusal` if the responder was not called.
   */
  async respond(request: RequestData, signal?: AbortSignal): Promise<Payload> {
    const ending = this.#ending.signal;
    if (!ending.aborted) await this.ready();
    if (isExpired(request))
      throw new RequestRefusal('REFUSED', `the request expired while ${this.#label} was starting`);
    const run = withSignal(signal ? [signal, ending] : [ending], Infinity, (limit) =>
      this.#peers.responders.respond(request, limit),
    );
    this.#runs.add(run);
    return run.finally(() => this.#runs.delete(run));
  }

  /** Called when the plugin's threads have exited unexpectedly. */
  threadExited(reason: string): void {
    this.#setup = undefined;
    this.#isReady = false;
    this.#hasThreadExited = true;
    this.#problems.own = undefined;
    this.#peers.reset();
    void this.#removeTags();
    void this.services.clear();
    this.#setupError = `its thread exited: ${reason} (a new thread will be started)`;
    this.#problems.options = undefined;
    this.#context.count('thread_exits');
    this.#retryLater();
    this.#host.log('ERR', `agent: The thread of ${this.#label} exited: ${reason}`);
  }

  /** Applies new options without a restart. Returns false if the plugin doesn't support that. */
  reconfigure(plugin: LoadedPlugin): boolean {
    const { definition, options } = this.#plugin;
    const { reconfigure } = this.#functions;
    if (!reconfigure || plugin.definition !== definition || !this.#isReady) return false;
    const before = this.#setup;
    this.#plugin = plugin;
    // Events wait for `reconfigure`, as they do for `setup`.
    this.#setup = (async () => {
      await before;
      try {
        await reconfigure(this.#context, options);
        this.#report('options', undefined);
      } catch (error) {
        const reason = reasonOf(withPlace(error, plugin.file));
        this.#report('options', `cannot apply the new options: ${reason}`);
      }
    })();
    return true;
  }

  /** Ends the work of a plugin that has `onRetire`, and resolves to that function's notes. */
  async retire(): Promise<readonly string[]> {
    await this.ready();
    const { onRetire } = this.#functions;
    if (onRetire === undefined) return [];
    this.#isRetired = true;
    this.#ending.abort();
    // Services that are stopped on purpose must not be reported as down.
    await this.services.stop();
    const notes = await onRetire();
    return Array.isArray(notes) ? notes : [];
  }

  /** Resolves once the plugin has stopped, or after `limitMs`. Idempotent. */
  async stop(limitMs: number): Promise<void> {
    this.#ending.abort();
    this.#peers.close();
    this.#teardown ??= this.#tearDown();
    const hasEnded = await within(limitMs, this.#teardown, false);
    if (hasEnded) return;
    void this.services.stop();
    const text = `agent: No longer waiting for ${this.#label} to stop`;
    this.#host.log('WARN', `${text} (${formatGoDuration(limitMs)})`);
  }

  /** A plugin that only runs loops or listens on a port gets no event that would restart it. */
  #retryLater(): void {
    this.#retry?.cancel();
    if (this.#ending.signal.aborted) return;
    const delayMs = backoffAfter(this.#retry?.delayMs);
    const timer = after(delayMs, () => void this.#retrySetup());
    this.#retry = { delayMs, cancel: () => timer.cancel() };
  }

  async #retrySetup(): Promise<void> {
    if (this.#setup !== undefined) return;
    const before = this.#setupError;
    try {
      await this.ready();
      if (this.#isReady) this.#host.log('INFO', `agent: Started ${this.#label}`);
    } catch (error) {
      if (this.#setupError === before || this.#ending.signal.aborted) return;
      this.#host.log('ERR', `agent: Error starting ${this.#label}: ${reasonOf(error)}`);
    }
  }

  #warnIfBlocked(blockedMs: number): void {
    if (blockedMs <= blockedLimitMs) return;
    this.#context.count('blocked');
    const time = formatGoDuration(Math.round(blockedMs));
    const remedy = "set 'thread: true' to prevent this";
    this.#host.log('WARN', `agent: The ${this.#label} blocked the agent for ${time} (${remedy})`);
  }

  #report(source: ProblemSource, problem: string | undefined): void {
    const before = this.#problems[source];
    if (problem === before) return;
    this.#problems[source] = problem;
    if (problem !== undefined)
      this.#host.log('WARN', `agent: Problem with ${this.#label}: ${problem}`);
    else this.#host.log('INFO', `agent: Problem with ${this.#label} resolved: ${before}`);
  }

  async #tearDown(): Promise<true> {
    try {
      await this.#setup?.catch(() => undefined);
      await within(abortLimitMs, Promise.allSettled(this.#runs), undefined);
      if (this.#isReady) await this.#functions.stop?.();
    } catch (error) {
      const reason = reasonOf(withPlace(error, this.#plugin.file));
      this.#host.log('ERR', `agent: Error stopping ${this.#label}: ${reason}`);
    }
    await Promise.all([this.#removeTags(), this.services.stop()]);
    return true;
  }

  async #removeTags(): Promise<void> {
    const removing = [...this.#tags].map((tag) => this.#host.setTag(this, tag, undefined));
    await Promise.allSettled(removing);
  }

  ready(previous?: Promise<unknown>): Promise<void> {
    this.#setup ??= (async () => {
      try {
        await previous;
        if (this.#ending.signal.aborted) return;
        const { definition } = this.#plugin;
        const returned = (await definition.setup?.(this.#context as never)) ?? {};
        this.#functions = allFunctions(definition, returned);
        this.shape = { ...this.shape, functions: namesOf(this.#functions) };
        const { [forwardCalls]: forward } = returned as { [forwardCalls]?: Dispatch };
        this.#dispatch = forward ?? dispatcher(definition.protocol, returned);
        const problem =
          setupProblem(returned, this.shape) ??
          (forward ? undefined : implementationProblem(this.shape.protocol, returned));
        if (problem !== undefined) {
          await this.#functions.stop?.();
          throw new Error(problem);
        }
        this.#isReady = true;
        this.#setupError = undefined;
      } catch (error) {
        const placed = withPlace(error, this.#plugin.file);
        this.#supervisor.endLoops();
        this.#peers.reset();
        void this.services.clear();
        this.#setup = undefined;
        this.#hasThreadExited = false;
        this.#setupError = reasonOf(placed);
        this.#retryLater();
        throw placed;
      }
    })();
    return this.#setup;
  }
}
