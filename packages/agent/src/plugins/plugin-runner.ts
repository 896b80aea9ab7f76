import { setMaxListeners } from 'node:events';
import type { IncomingRequest } from '@tserf/core';
import {
  abortable,
  after,
  formatGoDuration,
  isStream,
  printable,
  RequestRefusal,
  ResponseStream,
  streamOf,
  within,
  withSignal,
} from '@tserf/core/internal';
import { hideValues } from '../config/hide-values.js';
import type { HandlerEvent } from '../node/events/event-pattern.js';
import { reasonOf, stackOf, withPlace } from '../system/reason-of.js';
import { backoffAfter } from '../system/supervisor.js';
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
import { eventIdOf, handleEvent } from './handle-event.js';
import { eventContext } from './handler-context.js';
import type { LoadedPlugin, PluginVersions } from './load-plugin.js';
import { PluginResources, type ResourceHost, type ResourceProblem } from './plugin-resources.js';
import type { PluginResponse } from './plugin-responders.js';
import { allFunctions, namesOf, type PluginShape, setupProblem, shapeOf } from './plugin-shape.js';
import { problemText } from './problem-text.js';
import { withErrorListener } from './process-guard.js';
import { SignedCall } from './signed-call.js';

/** The parts of the agent that plugins need. */
export interface PluginHost extends ResourceHost {
  /** Applies the rules of the plugin's entry to a member's request, and then calls `respond`. */
  routeRequest?(runner: PluginRunner, request: IncomingRequest): Promise<PluginResponse>;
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

/** `options` is a failed `reconfigure`. */
type ProblemSource = ResourceProblem | 'options';

/** Manages one plugin's lifecycle: `setup`, the event callbacks, and finally `stop`. */
export class PluginRunner {
  readonly resources: PluginResources;
  readonly name: string;
  /** Incomplete until `setup` has run. */
  shape: PluginShape;
  #functions: HandlerFunctions;
  #dispatch: Dispatch = dispatcher(undefined, {});
  #plugin: LoadedPlugin;
  readonly #label: string;
  readonly #host: PluginHost;
  readonly #ending = new AbortController();
  readonly #runs = new Set<Promise<unknown>>();
  readonly #problems: Partial<Record<ProblemSource, string | undefined>> = {};
  /** Why the latest `setup` failed. */
  #setupError: string | undefined;
  #isReady = false;
  #isRetired = false;
  #hasThreadExited = false;
  #setup: Promise<void> | undefined;
  /** The latest wait before `setup` is repeated. */
  #retry: { readonly delayMs: number; cancel(): void } | undefined;
  /** Repeats the latest `reconfigure`, if that has failed. */
  #reconfigureAgain: (() => void) | undefined;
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
    this.resources = new PluginResources(
      {
        name,
        signal: this.#ending.signal,
        options: () => this.#plugin.options,
        respond: (request) => host.routeRequest?.(this, request) ?? this.respond(request),
        report: (source, problem) => this.#report(source, problem && this.#hide(problem)),
      },
      host,
    );
  }

  get versions(): PluginVersions | undefined {
    return this.#plugin.versions?.();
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
   * and `setup` is retried after a backoff, or earlier if an event arrives. A failed `reconfigure`
   * is repeated too.
   */
  async start(previous: Promise<unknown>): Promise<void> {
    this.#reconfigureAgain?.();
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

  /** Why the latest `setup` or `reconfigure` that has finished has failed. */
  get failure(): string | undefined {
    return this.#setupError ?? this.#problems.options;
  }

  /** Waits for a running `setup` or `reconfigure`, whether it succeeds or not. */
  async settled(): Promise<void> {
    await this.#setup?.catch(() => undefined);
  }

  async run(event: HandlerEvent, signal: AbortSignal): Promise<void> {
    await this.ready();
    if (this.#isRetired) return;
    signal.throwIfAborted();
    const ending = this.#ending.signal;
    if (ending.aborted) throw new Error('the plugin was stopped before it could handle the event');
    return withSignal([signal, ending], Number.POSITIVE_INFINITY, async (limited) => {
      const context = eventContext(this.resources.context, {
        eventId: eventIdOf(event),
        signal: limited,
      });
      const startMs = performance.now();
      const run = this.#asPlugin(() => handleEvent(this.#functions, event, context));
      this.#warnIfBlocked(performance.now() - startMs);
      this.#runs.add(run);
      try {
        await run;
      } catch (error) {
        for (const line of stackOf(error).map((each) => this.#hide(each)))
          this.#host.log('DEBUG', `agent: Error in ${this.#label}: ${line}`);
        throw this.#explained(error);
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
      failure('FAILED', reasonOf(this.#explained(error))),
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
      this.#asPlugin(() =>
        this.#dispatch(call, {
          signal: limited,
          disconnected,
          authorize: (resource) => signed.authorize(resource),
        }),
      ),
    );
  }

  /**
   * Runs the responder for a member's request. Rejects with the responder's error, or with a
   * `RequestRefusal` if the responder was not called.
   */
  async respond(request: IncomingRequest, signal?: AbortSignal): Promise<PluginResponse> {
    const ending = this.#ending.signal;
    if (!ending.aborted) await this.ready();
    if (isExpired(request) || request.signal.aborted)
      throw new RequestRefusal('REFUSED', `the request expired while ${this.#label} was starting`);
    const run = withSignal(signal ? [signal, ending] : [ending], Infinity, (limit) =>
      this.#asPlugin(() => this.resources.peers.responders.respond(request, limit)),
    );
    this.#runs.add(run);
    const response = await run.finally(() => this.#runs.delete(run));
    if (!isStream(response)) return response;
    const stream = new ResponseStream(response);
    const stopped = (error: unknown) => {
      throw ending.aborted ? new Error(`${this.#label} was stopped`) : error;
    };
    return streamOf({
      next: () => abortable(ending, () => this.#asPlugin(() => stream.next())).catch(stopped),
      close: () => this.#asPlugin(() => stream.close()),
    });
  }

  /** Called when the plugin's threads have exited unexpectedly. */
  threadExited(cause: string): void {
    const reason = this.#hide(cause);
    this.#setup = undefined;
    this.#isReady = false;
    this.#hasThreadExited = true;
    this.#problems.own = undefined;
    this.resources.peers.reset();
    void this.resources.removeTags();
    void this.resources.services.clear();
    this.#setupError = `its thread exited: ${reason} (a new thread will be started)`;
    this.#problems.options = undefined;
    this.#reconfigureAgain = undefined;
    this.resources.context.count('thread_exits');
    this.#retryLater();
    this.#host.log('ERR', `agent: The thread of ${this.#label} exited: ${reason}`);
  }

  /** Applies new options without a restart. Returns false if the plugin doesn't support that. */
  reconfigure(plugin: LoadedPlugin): boolean {
    const { definition, options } = this.#plugin;
    const { reconfigure } = this.#functions;
    if (!reconfigure || plugin.definition !== definition || !this.#isReady) return false;
    this.#plugin = plugin;
    this.#applyOptions(async () => reconfigure(this.resources.context, options));
    return true;
  }

  /** Announces a reload that has left the plugin's entry unchanged. Never rejects. */
  async reloaded(): Promise<void> {
    if (!this.#isReady || this.#ending.signal.aborted) return;
    try {
      await this.#asPlugin(() => this.#functions.onReload?.(this.resources.context));
    } catch (error) {
      const reason = reasonOf(this.#explained(error));
      this.#host.log('ERR', `agent: Error reloading ${this.#label}: ${reason}`);
    }
  }

  #applyOptions(reconfigure: () => Promise<void>): void {
    const before = this.#setup;
    this.#reconfigureAgain = undefined;
    // Events wait for `reconfigure`, as they do for `setup`.
    this.#setup = (async () => {
      await before;
      try {
        await this.#asPlugin(reconfigure);
        this.#reconfigureAgain = undefined;
        this.#report('options', undefined);
      } catch (error) {
        const reason = reasonOf(this.#explained(error));
        this.#report('options', `cannot apply the new options: ${reason}`);
        if (this.#isReady) this.#reconfigureAgain = () => this.#applyOptions(reconfigure);
      }
    })();
  }

  /** Ends the work of a plugin that has `onRetire`, and resolves to that function's notes. */
  async retire(): Promise<readonly string[]> {
    await this.ready();
    const { onRetire } = this.#functions;
    if (onRetire === undefined) return [];
    this.#isRetired = true;
    this.#ending.abort();
    // Services that are stopped on purpose must not be reported as down.
    await this.resources.services.stop();
    const notes = await this.#asPlugin(onRetire);
    return Array.isArray(notes) ? notes : [];
  }

  /** Resolves once the plugin has stopped, or after `limitMs`. Idempotent. */
  async stop(limitMs: number): Promise<void> {
    this.#ending.abort();
    this.resources.peers.close();
    this.#teardown ??= this.#tearDown();
    const hasEnded = await within(limitMs, this.#teardown, false);
    if (hasEnded) return;
    void this.resources.services.stop();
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

  /** Runs the plugin's code, so that errors which it leaves uncaught are attributed to it. */
  #asPlugin<T>(work: () => T): T {
    return withErrorListener((error) => this.#reportUncaught(error), work);
  }

  /** Prepares an error of the plugin for the log, and for other members. */
  #explained(error: unknown): unknown {
    const placed = withPlace(error, this.#plugin.file);
    const reason = reasonOf(placed);
    const hidden = this.#hide(reason);
    return hidden === reason ? placed : new Error(hidden);
  }

  #hide(text: string): string {
    return hideValues(text, this.#plugin.references ?? []);
  }

  #reportUncaught(error: unknown): void {
    this.resources.context.count('uncaught_errors');
    for (const line of stackOf(error).map((each) => this.#hide(each)))
      this.#host.log('ERR', `agent: Uncaught error in ${this.#label}: ${line}`);
  }

  #warnIfBlocked(blockedMs: number): void {
    if (blockedMs <= blockedLimitMs) return;
    this.resources.context.count('blocked');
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
      await this.settled();
      await within(abortLimitMs, Promise.allSettled(this.#runs), undefined);
      if (this.#isReady) await this.#asPlugin(() => this.#functions.stop?.());
    } catch (error) {
      const reason = reasonOf(this.#explained(error));
      this.#host.log('ERR', `agent: Error stopping ${this.#label}: ${reason}`);
    }
    await Promise.all([this.resources.removeTags(), this.resources.services.stop()]);
    return true;
  }

  ready(previous?: Promise<unknown>): Promise<void> {
    this.#setup ??= (async () => {
      try {
        await previous;
        if (this.#ending.signal.aborted) return;
        const { definition } = this.#plugin;
        const setup = () => definition.setup?.(this.resources.context as never);
        const returned = (await this.#asPlugin(setup)) ?? {};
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
        const placed = this.#explained(error);
        this.resources.supervisor.endLoops();
        this.resources.peers.reset();
        void this.resources.services.clear();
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
