import { setMaxListeners } from 'node:events';
import type { HandlerRecord } from '@tserf/client';
import type { ClusterEvent, IncomingRequest, UserEvent } from '@tserf/core';
import { abortable, within } from '@tserf/core/internal';
import type { Warning } from '../health/protocol.js';
import {
  type EventPattern,
  matchesEvent,
  parseEventPattern,
} from '../node/events/event-pattern.js';
import { isCandidate } from '../node/peers.js';
import type { ReloadFailures } from '../node/service.js';
import type { PluginRunner } from '../plugins/plugin-runner.js';
import { defaultEvents, missingFunction } from '../plugins/plugin-shape.js';
import type { StateFormat } from '../state/format.js';
import type { StateFile } from '../state/state-file.js';
import type { Supervise } from '../system/supervisor.js';
import { EventGate } from './event-gate.js';
import { parseEventHandler } from './event-handler.js';
import { EventJournal, type JournalHost } from './event-journal.js';
import { EventResults } from './event-results.js';
import { type HandlerConfig, handlerConfig } from './handler-config.js';
import { handlerRecord } from './handler-record.js';
import { HandlerWarnings } from './handler-warnings.js';
import {
  type IfUnloadable,
  type LeftOutPlugin,
  type LoadedHandler,
  loadHandlers,
} from './load-handlers.js';
import { type Handled, OrderedHandlers, waitingLimit } from './ordered-handlers.js';
import { reloadFailures } from './reload-failures.js';
import { type Runner, Runners, type RunnersHost } from './runners.js';
import { RunningPlugins } from './running-plugins.js';
import type { SavedSchedules } from './schedule/saved-schedules.js';
import type { Schedule } from './schedule/schedule.js';
import { type ScheduledHandler, Schedules } from './schedule/schedules.js';
import type { NodeIdentity } from './select-handlers.js';
import type { HandlersConfig } from './settings.js';
import { SignedEvents, unwrapEvent } from './signed-events.js';
import type { SingleHandler, SingleOptions } from './single/single-handler.js';
import { SingleHandlers } from './single/single-handlers.js';

/** An entry of `handlers:`. */
interface Handler extends Runner {
  readonly gate: EventGate;
  /** Set if the entry has `single`. */
  readonly single: () => SingleHandler | undefined;
  readonly isSigned: boolean;
  readonly patterns: readonly EventPattern[];
  isFor(event: ClusterEvent): boolean;
  /** Returns why `where` does not match this node, or undefined if it does. */
  mismatch(): string | undefined;
}

/** How long a stopping plugin may delay a reload or the agent's shutdown. */
const stopLimits = { reloadMs: 10_000, shutdownMs: 2_000 };

/** How long a replaced plugin's service declarations are kept if the new plugin's `setup` hangs. */
const handoverLimitMs = 60_000;

interface HandlersHost extends RunnersHost, Pick<JournalHost, 'warnUnreadable'> {
  readonly supervise: Supervise;
  /** Opens a state file in the node's directory. */
  openState?<Value>(name: string, format: StateFormat<Value>): Promise<StateFile<Value>>;
  /**
   * Reports whether a privileged plugin is configured. Called before that plugin accepts requests.
   */
  setPrivileged?(isPrivileged: boolean): void;
}

/**
 * All of an agent's handlers, each with its own queue: Serf-style scripts, and the scripts and
 * plugins in `handlers:`.
 */
export class Handlers {
  readonly #host: HandlersHost;
  readonly #create: Runners;
  readonly #ordered = new OrderedHandlers();
  readonly #signed = new SignedEvents(() => this.#host.operators?.());
  readonly #warnings = new HandlerWarnings();
  readonly results = new EventResults();
  readonly plugins = new RunningPlugins(
    () => this.#handlers,
    () => this.#host.localNode().name,
    () => this.#leftOut,
  );
  readonly #schedules: Schedules;
  readonly #singles: SingleHandlers;
  readonly #ending = new AbortController();
  /** Resolves once all plugins removed by reloads have stopped. */
  #removed: Promise<unknown> = Promise.resolve();
  #started: Promise<unknown> = Promise.resolve();
  #handlers: readonly Handler[] = [];
  #loaded: readonly LoadedHandler[] = [];
  #leftOut: readonly LeftOutPlugin[] = [];
  /** The plugins whose entries the latest configuration has added or changed. */
  #configured: readonly PluginRunner[] = [];
  /** Journals of `once` handlers, by handler name. */
  readonly #journals = new Map<string, EventJournal>();
  /** Keyed by the handler's serialized configuration. */
  #runners: ReadonlyMap<string, Runner> = new Map();
  /** Opened once there has been a schedule. */
  #savedSchedules: Promise<SavedSchedules | undefined> | undefined;

  constructor(host: HandlersHost) {
    this.#host = host;
    this.#create = new Runners(host, this.#ending.signal, (runner, request) =>
      this.plugins.respond(runner, request),
    );
    this.#schedules = new Schedules(host);
    this.#singles = new SingleHandlers(host);
    // Every run adds a listener, and Node.js warns of a leak when there are more than ten.
    setMaxListeners(0, this.#ending.signal);
  }

  /**
   * Applies a new configuration, starting with the next event. Runs in progress are not
   * interrupted. A handler whose settings are unchanged keeps its queue, its counters and any
   * plugin state.
   *
   * @param node Decides which plugins exist here. Default: this node with all of its tags.
   * @throws {ConfigError | EventHandlerError | GoRegexError | PluginError | ScheduleError} If the
   *   configuration is invalid. The previous one stays in effect.
   */
  async configure(
    config: HandlersConfig,
    node: NodeIdentity = this.#host.localNode(),
    ifUnloadable: IfUnloadable = 'refuse',
  ): Promise<void> {
    const eventHandlers = config.eventHandlers.flatMap(parseEventHandler);
    const { handlers: loaded, leftOut } = await loadHandlers(
      config.handlers,
      node,
      this.#loaded,
      ifUnloadable,
    );
    if (loaded.some(({ config }) => config.single)) await this.#singles.load();
    if (loaded.some(({ schedule }) => schedule))
      this.#savedSchedules ??= this.#openSavedSchedules();
    const saved = await this.#savedSchedules;
    if (this.#ending.signal.aborted) return;

    const runners = new Map<string, Runner>();
    const reuse = (key: string, make: () => Runner): Runner => {
      const runner = runners.get(key) ?? this.#runners.get(key) ?? make();
      runners.set(key, runner);
      return runner;
    };
    const keys = new Set(loaded.map(({ key }) => key));
    const changed = new Map(
      [...this.#runners].flatMap(([key, { plugin }]) =>
        plugin === undefined || keys.has(key) ? [] : [[plugin.name, plugin]],
      ),
    );
    const { eventHandlerTimeoutMs } = config;
    this.#ordered.handlers = eventHandlers.map(({ pattern, script }) => {
      const handler = serfForm(script, eventHandlerTimeoutMs);
      const { queue } = reuse(`Serf: ${JSON.stringify(handler)}`, () =>
        this.#create.script(handler, true),
      );
      return { pattern, script, queue };
    });
    const old = this.#handlers;
    const singles = new Map<string, SingleOptions>();
    this.#handlers = loaded.map(({ key, config: handler, plugin, where, from }) => {
      const runner = reuse(key, () =>
        plugin === undefined
          ? this.#create.script(handler, false)
          : this.#create.plugin(handler, plugin, changed),
      );
      const on =
        plugin === undefined ? (handler.on ?? []) : (handler.on ?? defaultEvents(plugin.shape));
      const patterns = on.flatMap((element) => parseEventPattern(element) ?? []);
      const mismatch = () => where(this.#host.localNode());
      const { queue } = runner;
      const { name } = queue.state;
      const single = () => (handler.single ? this.#singles.get(name) : undefined);
      const newGate = () => {
        const journal = handler.once ? this.#journal(name) : undefined;
        const options = { name, from, coalesce: handler.coalesce, single, journal };
        // The user events of a `single` handler have done their waiting, within the same limit.
        const add = (event: ClusterEvent) =>
          queue.add(event, handler.single && event.type === 'user' ? Infinity : undefined);
        return new EventGate(options, add, this.#host);
      };
      const gate = old.find((each) => each.queue === queue)?.gate ?? newGate();
      const isFor = (event: ClusterEvent) =>
        patterns.some((pattern) => matchesEvent(pattern, event)) &&
        (!runner.plugin || missingFunction(runner.plugin.shape, event.type) === undefined) &&
        mismatch() === undefined;
      if (handler.single) {
        singles.set(name, {
          where,
          quorum: handler.quorum,
          concurrency: handler.concurrency,
          queueLimit: handler.queueLimit,
          // An event from another candidate has neither a sender nor a signature.
          accepts: (event) => !handler.signed && from === undefined && isFor(event),
          run: (event) => gate.run(event),
          drop: (reason) => queue.drop(reason),
        });
      }
      return { ...runner, gate, single, isSigned: handler.signed, mismatch, patterns, isFor };
    });
    const unchanged = [...runners].filter(([key]) => this.#runners.has(key));
    this.#runners = runners;
    for (const [, { plugin }] of unchanged) void plugin?.reloaded();
    this.#singles.configure(
      singles,
      (name) => this.#handlers.find(({ queue }) => queue.state.name === name)?.gate,
    );
    this.#schedules.configure(
      this.#handlers.flatMap((handler, index) =>
        this.#scheduled(handler, loaded[index]?.config, loaded[index]?.schedule, saved),
      ),
    );
    this.#loaded = loaded;
    this.#leftOut = leftOut;
    // What clients may do follows the file, because they can reach the plugins of other nodes.
    const shapes = [
      ...loaded.map(({ plugin }) => plugin?.shape),
      ...leftOut.map(({ shape }) => shape),
    ];
    this.#host.setPrivileged?.(shapes.some((shape) => shape?.privileged));
    const kept = new Set([...runners.values()].flatMap(({ queue, plugin }) => [queue, plugin]));
    const removed = old.filter(({ queue }) => !kept.has(queue));
    // Stop removed plugins before starting new ones, because a reconfigured plugin may need the
    // port that its predecessor holds.
    const plugins = new Set(removed.map(({ plugin }) => plugin));
    const stopping = [...plugins].map((plugin) =>
      kept.has(plugin) ? undefined : plugin?.stop(stopLimits.reloadMs),
    );
    this.#removed = Promise.all([this.#removed, ...stopping]);
    this.#started = Promise.all([...runners.values()].map((runner) => this.#start(runner)));
    if (stopping.length > 0)
      void this.#host.services.keepDeclarationsUntil(this.started(handoverLimitMs));
    const before = new Set(old.map(({ queue }) => queue));
    const added = new Set(
      this.#handlers.map(({ queue }) => queue).filter((queue) => !before.has(queue)),
    );
    this.#configured = this.#handlers.flatMap(({ queue, plugin }) =>
      plugin !== undefined && added.has(queue) ? [plugin] : [],
    );
    const unscheduled = this.#handlers.flatMap(({ queue, plugin }, index) =>
      plugin !== undefined && added.has(queue) && !loaded[index]?.schedule ? [plugin] : [],
    );
    void this.#started.then(() => this.#warnOfUnusedSchedules(unscheduled));
    for (const queue of new Set(removed.map(({ queue }) => queue))) {
      const successor = [...added].find(({ state }) => state.name === queue.state.name);
      if (successor !== undefined) added.delete(successor);
      queue.remove(successor);
    }
  }

  /**
   * Resolves once every plugin's `setup` has settled, `limitMs` has elapsed, or the handlers are
   * stopped.
   */
  async started(limitMs: number): Promise<void> {
    const started = abortable(this.#ending.signal, () => this.#started).catch(() => undefined);
    await within(limitMs, started, undefined);
  }

  /** Describes the plugins that don't work after the latest configuration. */
  failures(limitMs: number): Promise<ReloadFailures> {
    const all = [...this.#runners.values()].flatMap(({ plugin }) => plugin ?? []);
    return reloadFailures(all, this.#configured, limitMs);
  }

  /** Dispatches an event, coalesced as in Serf, to its handlers without blocking. */
  take(arrived: ClusterEvent): void {
    const { event, signedCommand } = unwrapEvent(arrived);
    const handled = [this.#ordered.take(event)];
    if (event.type === 'member-update') this.#singles.membersChanged();
    // The entries have had such an event from `takeHeld`.
    if (event.type === 'user' && event.coalesce) return;
    this.results.add(event, this.#dispatch(event, signedCommand, handled));
  }

  /** Gives the entries of `handlers:` a user event that Serf's scripts get later, or never. */
  takeHeld(arrived: UserEvent): void {
    const { event, signedCommand } = unwrapEvent(arrived);
    void Promise.all(this.#dispatch(event, signedCommand, []));
  }

  /** Responds to `progressRequest`. */
  respond(request: IncomingRequest): object | undefined {
    return this.#singles.respond(request) ?? this.#schedules.respond(request);
  }

  /**
   * Maps filters such as `user:deploy` to scripts, as `serf info` lists them. If several scripts
   * share a filter, the last one wins.
   */
  eventHandlers(): Record<string, string> {
    return Object.fromEntries(
      this.#ordered.handlers.map(({ pattern, script }) => [
        `${pattern.event}:${pattern.name}`,
        script,
      ]),
    );
  }

  /** The names of the Serf queries that the active handlers listen for. */
  queryNames(): string[] {
    const active = this.#handlers.filter(({ mismatch }) => mismatch() === undefined);
    const patterns = [
      ...this.#ordered.handlers.map(({ pattern }) => pattern),
      ...active.flatMap(({ patterns }) => patterns),
    ];
    const names = patterns.flatMap(({ event, name }) => (event === 'query' && name ? name : []));
    return [...new Set(names)].filter((name) => !name.startsWith('_serf_'));
  }

  /** The warnings about handlers that don't work, and those that plugins have raised. */
  warnings(): Warning[] {
    const active = this.#handlers.filter(({ mismatch }) => mismatch() === undefined);
    const entries = active.map(({ queue: { state, failedRuns, dropWarning }, plugin, single }) => {
      const { name } = state;
      // Once another node has taken over the schedule, no run here could resolve the warning.
      const runsHere =
        failedRuns && this.#schedules.nextRun(name)?.member === this.#host.self().name;
      const overrun = this.#schedules.schedulerOf(name)?.overrun;
      const losses = [overrun, single()?.ownerProblem(), dropWarning];
      return { name, plugin, failedRuns: runsHere ? failedRuns : undefined, losses };
    });
    const scripts = this.#ordered.handlers.map(({ queue }) => ({
      ...queue.state,
      losses: [queue.dropWarning],
    }));
    const inactive = this.#handlers
      .filter((handler) => !active.includes(handler))
      .map(({ queue, single }) => ({ name: queue.state.name, losses: [single()?.ownerProblem()] }));
    const all = [...entries, ...inactive, ...scripts];
    return [...this.#warnings.update(all, performance.now()), ...this.plugins.warnings()];
  }

  /** Validation can't see a function that `setup` returns. */
  #warnOfUnusedSchedules(plugins: readonly PluginRunner[]): void {
    for (const { name, shape } of plugins) {
      if (!shape.functions?.includes('onSchedule')) continue;
      const text = `onSchedule of plugin '${name}' is never called: set 'every' or 'cron' in its entry, or pass -every to tserf dev`;
      this.#host.log('WARN', `agent: ${text}`);
    }
  }

  states(): HandlerRecord[] {
    const entries = new Map(this.#handlers.map((handler) => [handler.queue, handler]));
    const records = [...this.#runners.values()].map((runner) => {
      const entry = entries.get(runner.queue);
      return handlerRecord(runner, {
        mismatch: entry?.mismatch(),
        single: entry?.single(),
        waitingInOrder: this.#ordered.waitingFor(runner.queue),
        nextRun: this.#schedules.nextRun(runner.queue.state.name),
      });
    });
    const inactive = this.#leftOut.map(({ config, shape, mismatch }) => ({
      ...handlerRecord(this.#create.leftOut(config, shape), {
        mismatch,
        single: undefined,
        waitingInOrder: 0,
        nextRun: undefined,
      }),
      plugin: shape.name,
      traits: shape.protocol.traits,
    }));
    return [...records, ...inactive];
  }

  /** Resolves once the other candidates of the `single` handlers know what this node has done. */
  handOver(): Promise<void> {
    return this.#singles.stop();
  }

  /**
   * Resolves once all plugins have stopped and all scripts with their own process group have
   * exited. Other scripts keep running, as they do when Serf exits.
   */
  async stop(): Promise<void> {
    this.#ending.abort();
    for (const { gate } of this.#handlers) gate.stop();
    for (const { queue } of this.#runners.values()) {
      const { name, kind, waiting } = queue.state;
      const count = waiting + this.#ordered.waitingFor(queue);
      const text = `agent: Stopping ${kind} '${name}' and dropping ${count} queued event(s)`;
      if (count > 0) this.#host.log('WARN', text);
    }
    this.#schedules.stop();
    const plugins = [...this.#runners.values()].map(({ plugin }) =>
      plugin?.stop(stopLimits.shutdownMs),
    );
    const removed = within(stopLimits.shutdownMs, this.#removed, undefined);
    await Promise.allSettled([...this.#create.runningScripts, removed, ...plugins]);
  }

  /** Gives an event to the entries of `handlers:`, and adds their outcomes to `handled`. */
  #dispatch(event: ClusterEvent, signedCommand: string, handled: Promise<readonly Handled[]>[]) {
    const signed: Handler[] = [];
    for (const handler of this.#handlers) {
      const { queue, gate, isFor, isSigned } = handler;
      if (!isFor(event)) continue;
      if (isSigned && !('members' in event)) signed.push(handler);
      else handled.push(gate.take(event).then((isFinished) => [{ queue, isFinished }]));
    }
    if (signed.length > 0 && !('members' in event))
      handled.push(this.#signed.take(event, signedCommand, signed));
    return handled;
  }

  async #openSavedSchedules(): Promise<SavedSchedules | undefined> {
    const { SavedSchedules, handlerSchedulesFormat } = await import(
      './schedule/saved-schedules.js'
    );
    const file = await this.#host.openState?.('.schedules', handlerSchedulesFormat);
    return file && new SavedSchedules(file);
  }

  #scheduled(
    { queue, single, mismatch }: Handler,
    config: HandlerConfig | undefined,
    schedule: Schedule | undefined,
    saved: SavedSchedules | undefined,
  ): ScheduledHandler[] {
    if (config?.schedule === undefined || schedule === undefined) return [];
    const { name: self } = this.#host.self();
    const mayOwn = () => isCandidate(this.#host.peers, self);
    const scheduled: ScheduledHandler = {
      name: queue.state.name,
      config: config.schedule,
      schedule,
      isSingle: config.single,
      candidates: () => single()?.candidates() ?? (mismatch() ? [] : [self]),
      // Without an owner, a run waits, unless this node could not do it anyway.
      isReady: () =>
        !config.single ||
        mismatch() !== undefined ||
        (mayOwn() && single()?.candidates().length !== 0),
      run: (event) => queue.add(event),
      absent: () => single()?.doubt(),
      options: (key) => ({
        ...saved?.optionsFor(key),
        overrunChanged: () => this.#host.troubled?.(),
      }),
    };
    return [scheduled];
  }

  #journal(name: string): EventJournal {
    const host = this.#host;
    const journal = this.#journals.get(name) ?? new EventJournal(host.dir(name), host);
    this.#journals.set(name, journal);
    return journal;
  }

  async #start({ plugin, on = [] }: Runner): Promise<void> {
    await plugin?.start(this.#removed);
    const ignored = on.filter((event) => plugin && missingFunction(plugin.shape, event));
    if (ignored.length === 0) return;
    this.#host.log('WARN', `agent: Plugin '${plugin?.name}' does not handle ${ignored.join(', ')}`);
  }
}

/** Converts a Serf-style script to a `handlers:` entry. */
function serfForm(script: string, timeoutMs: number | undefined): HandlerConfig {
  return {
    ...handlerConfig({ script, on: '*' }),
    name: script,
    timeoutMs,
    queueLimit: waitingLimit,
  };
}
