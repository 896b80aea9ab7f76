import { setMaxListeners } from 'node:events';
import type { ClusterEvent, LogLevel, Payload, Query, QueryOptions, SerfMember } from '@tserf/core';
import { after, formatGoDuration, printable, within, withSignal } from '@tserf/core/internal';
import type { Operators } from '@tserf/signing';
import { createDir } from '../system/create-dir.js';
import {
  type EventContext,
  type HandlerContext,
  type HandlerFunctions,
  HandlerRequest,
} from './define-handler.js';
import { checkedPayload, eventIdOf, handleEvent } from './handle-event.js';
import type { LoadedPlugin } from './load-plugin.js';
import { allFunctions, type PluginShape, setupProblem, shapeOf } from './plugin-shape.js';
import { reasonOf, stackOf, withPlace } from './reason-of.js';

/** What plugins need of their agent. */
export interface PluginHost {
  self(): SerfMember;
  members(): readonly SerfMember[];
  event(name: string, payload: Payload): Promise<void>;
  query(name: string, payload: Payload, options: QueryOptions): Promise<Query>;
  setTag(plugin: object, name: string, value: string | undefined): Promise<void>;
  operators?(): Operators | undefined;
  log(level: LogLevel, text: string): void;
  /** The path of the folder for what this handler keeps. It may not exist yet. */
  folder(handler: string): string;
}

/** A figure that a plugin reports with `context.gauge`. */
export interface PluginGauge {
  readonly name: string;
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
}

/** Names may come from other machines. */
const gaugeLimit = 1_000;

/** The log mentions a `setup` that takes longer, because the plugin handles no events until then. */
const slowSetupMs = 30_000;

/** The log mentions a plugin that blocks the agent for longer. */
const blockedLimitMs = 1_000;

/** How long functions in progress have after their signal was aborted, before `stop` runs. */
const abortLimitMs = 1_000;

/** Runs one plugin: its `setup`, its function for each event, and at the end its `stop`. */
export class PluginRunner {
  /** The plugin's own counters. */
  readonly counters: Record<string, number> = {};
  /** By name and labels. */
  readonly gauges = new Map<string, PluginGauge>();
  readonly name: string;
  /** Complete when `setup` has run. */
  shape: PluginShape;
  #functions: HandlerFunctions;
  #plugin: LoadedPlugin;
  readonly #label: string;
  readonly #host: PluginHost;
  readonly #ending = new AbortController();
  readonly #context: HandlerContext;
  readonly #runs = new Set<Promise<unknown>>();
  /** The names of the tags that the plugin has set. */
  readonly #tags = new Set<string>();
  #problem: string | undefined;
  /** Why the latest `setup` failed. */
  #setupError: string | undefined;
  #isReady = false;
  #hasThreadEnded = false;
  #setup: Promise<void> | undefined;
  #teardown: Promise<true> | undefined;

  constructor(plugin: LoadedPlugin, name: string, host: PluginHost) {
    this.#plugin = plugin;
    this.shape = shapeOf(plugin.definition);
    this.#functions = allFunctions(plugin.definition);
    this.name = name;
    this.#label = `plugin '${name}'`;
    this.#host = host;
    // Every event listens. By default Node.js warns of a leak when there are more than ten.
    setMaxListeners(0, this.#ending.signal);
    const write = (level: LogLevel) => (text: string) =>
      host.log(level, `agent: ${name}: ${printable(String(text))}`);
    const current = () => this.#plugin;
    let created: string | undefined;
    this.#context = {
      get options() {
        return current().options;
      },
      get self() {
        return host.self();
      },
      get operators() {
        return host.operators?.();
      },
      log: { debug: write('DEBUG'), info: write('INFO'), warn: write('WARN'), error: write('ERR') },
      members: () => host.members(),
      event: async (name, payload) => host.event(name, checkedPayload(payload)),
      query: async (name, payload, options = {}) =>
        host.query(name, checkedPayload(payload), options),
      setTag: (tag, value) => {
        this.#tags.add(tag);
        return host.setTag(this, tag, value);
      },
      signal: this.#ending.signal,
      get dir() {
        const folder = host.folder(name);
        // Only once, because it blocks the agent until the disk answers.
        if (folder !== created) createDir(folder, 0o700);
        created = folder;
        return folder;
      },
      count: (counter, by = 1) => {
        // One bad figure would make all metrics of the agent unreadable.
        if (!Number.isFinite(by) || by < 0)
          throw new Error(`invalid change of the counter "${counter}": ${by} (it can only rise)`);
        this.counters[counter] = (this.counters[counter] ?? 0) + by;
      },
      gauge: (gauge, value, labels = {}) => {
        const isBad = [gauge, ...Object.keys(labels)].find(
          (each) => !/^[a-z_][a-z\d_]*$/.test(each),
        );
        if (isBad !== undefined)
          throw new Error(`invalid name "${isBad}" of a gauge (example: queue_length)`);
        if (value !== undefined && typeof value !== 'number')
          throw new Error(`invalid value of the gauge "${gauge}": ${value} (expected a number)`);
        const key = JSON.stringify([gauge, labels]);
        if (value === undefined) this.gauges.delete(key);
        else if (this.gauges.has(key) || this.gauges.size < gaugeLimit)
          this.gauges.set(key, { name: gauge, value, labels: { handler: name, ...labels } });
      },
      problem: (text) => this.#report(text === undefined ? undefined : printable(String(text))),
    };
  }

  /** Why `setup` failed, or what the plugin reported with `context.problem`. */
  get problem(): string | undefined {
    return this.#setupError ?? this.#problem;
  }

  /** What keeps the plugin from its work; undefined when all is well. */
  get trouble(): 'starting' | 'setup failed' | 'thread exited' | 'problem' | undefined {
    if (this.#setup === undefined) return this.#hasThreadEnded ? 'thread exited' : 'setup failed';
    if (!this.#isReady) return 'starting';
    return this.#problem === undefined ? undefined : 'problem';
  }

  /**
   * Runs `setup` after `previous` has ended, unless that has been done. A failure is logged, and the next event tries again.
   */
  async start(previous: Promise<unknown>): Promise<void> {
    if (this.#setup !== undefined) return;
    const text = `agent: Events wait for the setup of ${this.#label}, which still runs`;
    const timer = after(slowSetupMs, () => this.#host.log('WARN', text));
    this.#ending.signal.addEventListener('abort', () => timer.cancel());
    try {
      await this.ready(previous);
    } catch (error) {
      // A setup that ends because its signal was aborted does as it should.
      if (this.#ending.signal.aborted) return;
      this.#host.log('ERR', `agent: Error starting ${this.#label}: ${reasonOf(error)}`);
    } finally {
      timer.cancel();
    }
  }

  async run(event: ClusterEvent, signal: AbortSignal): Promise<void> {
    await this.ready();
    signal.throwIfAborted();
    const ending = this.#ending.signal;
    if (ending.aborted) throw new Error('it was stopped before it could handle the event');
    return withSignal([signal, ending], Number.POSITIVE_INFINITY, async (limited) => {
      const own: Pick<EventContext, 'eventId' | 'signal'> = {
        eventId: eventIdOf(event),
        signal: limited,
      };
      const context = Object.create(this.#context, Object.getOwnPropertyDescriptors(own));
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

  /** Hands a request of an RPC client to the plugin, and resolves to its answer. */
  async request(payload: Uint8Array | undefined): Promise<Payload> {
    await this.ready();
    const { onRequest } = this.#functions;
    if (onRequest === undefined) throw new Error(`${this.#label} takes no requests`);
    if (this.#ending.signal.aborted) throw new Error(`${this.#label} has been stopped`);
    const run = (async () => onRequest(new HandlerRequest(payload), this.#context))();
    this.#runs.add(run);
    try {
      return checkedPayload(await run, 'the result of onRequest');
    } catch (error) {
      throw new Error(reasonOf(withPlace(error, this.#plugin.file)), { cause: error });
    } finally {
      this.#runs.delete(run);
    }
  }

  /** The threads of the plugin have ended by themselves. */
  threadEnded(reason: string): void {
    this.#setup = undefined;
    this.#isReady = false;
    this.#hasThreadEnded = true;
    void this.#removeTags();
    this.#setupError = `its thread exited: ${reason} (the next event starts another one)`;
    this.#host.log('ERR', `agent: The thread of ${this.#label} exited: ${reason}`);
  }

  /** Takes new options without a restart. Returns false if the plugin cannot do that. */
  reconfigure(plugin: LoadedPlugin): boolean {
    const { definition, options } = this.#plugin;
    const { reconfigure } = this.#functions;
    if (!reconfigure || plugin.definition !== definition || !this.#isReady) return false;
    const before = this.#setup;
    this.#plugin = plugin;
    // Events wait for it, as they do for `setup`.
    this.#setup = (async () => {
      await before;
      try {
        await reconfigure(this.#context, options);
      } catch (error) {
        this.#report(`cannot apply the new options: ${reasonOf(withPlace(error, plugin.file))}`);
      }
    })();
    return true;
  }

  /** Resolves when the plugin has ended, or after `limitMs`. Safe to call twice. */
  async stop(limitMs: number): Promise<void> {
    this.#ending.abort();
    this.#teardown ??= this.#tearDown();
    const hasEnded = await within(limitMs, this.#teardown, false);
    if (hasEnded) return;
    const text = `agent: No longer waiting for ${this.#label} to stop`;
    this.#host.log('WARN', `${text} (${formatGoDuration(limitMs)})`);
  }

  #warnIfBlocked(blockedMs: number): void {
    if (blockedMs <= blockedLimitMs) return;
    this.#context.count('blocked');
    const time = formatGoDuration(Math.round(blockedMs));
    const remedy = 'thread: true would prevent that';
    this.#host.log('WARN', `agent: The ${this.#label} blocked the agent for ${time} (${remedy})`);
  }

  #report(problem: string | undefined): void {
    const before = this.#problem;
    if (problem === before) return;
    this.#problem = problem;
    if (problem !== undefined)
      this.#host.log('WARN', `agent: Problem of ${this.#label}: ${problem}`);
    else this.#host.log('INFO', `agent: Problem of ${this.#label} is over: ${before}`);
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
    await this.#removeTags();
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
        this.shape = shapeOf(definition, this.#functions);
        const problem = setupProblem(returned, this.shape);
        if (problem !== undefined) {
          await this.#functions.stop?.();
          throw new Error(problem);
        }
        this.#isReady = true;
        this.#setupError = undefined;
      } catch (error) {
        const placed = withPlace(error, this.#plugin.file);
        this.#setup = undefined;
        this.#hasThreadEnded = false;
        this.#setupError = reasonOf(placed);
        throw placed;
      }
    })();
    return this.#setup;
  }
}
