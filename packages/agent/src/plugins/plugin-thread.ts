import { resolve } from 'node:path';
import { MessageChannel, parentPort, workerData } from 'node:worker_threads';
import { QueryEvent, QueryResponse, UserEvent } from '@tserf/core';
import { failureOf, Ownership, RunningQuery, withDeclarations } from '@tserf/core/internal';
import { createBirpc } from 'birpc';
import type { PoolReader } from '../health/pools/pool.js';
import { checkedReading } from '../health/pools/protocol.js';
import {
  checkedDeclarations,
  checkedWatch,
  checkName,
  resultOfCheck,
  type ServiceCheck,
} from '../health/services.js';
import { askerOf } from '../node/declared-queries.js';
import type { HandlerEvent } from '../node/events/event-pattern.js';
import { timelineEntry } from '../node/timeline.js';
import type { StateFindings } from '../state/state-check.js';
import { StateFiles, stateWarning } from '../state/state-files.js';
import { pluginStorage } from '../state/storage.js';
import { createDir } from '../system/create-dir.js';
import { reasonOf, withPlace } from '../system/reason-of.js';
import { Supervisor } from '../system/supervisor.js';
import { BlockWatch } from './block-watch.js';
import { type Dispatch, dispatcher, failure, implementationProblem } from './calls.js';
import type { StateToCheck } from './check-state.js';
import type { HandlerFunctions } from './define-handler.js';
import { handleEvent, jsonPayload } from './handle-event.js';
import { eventContext, type HandlerContext, liveMember } from './handler-context.js';
import { type LoadedPlugin, loadPlugin, type PluginConfig, PluginError } from './load-plugin.js';
import { checkGauge } from './measurements.js';
import { PluginResponders } from './plugin-responders.js';
import { allFunctions, setupProblem, shapeOf } from './plugin-shape.js';
import { problemText } from './problem-text.js';
import { guardProcess } from './process-guard.js';
import type {
  AgentFunctions,
  Loaded,
  Result,
  Snapshot,
  Start,
  Task,
  ThreadData,
  ThreadFunctions,
} from './thread-messages.js';
import { requestsThrough } from './thread-requests.js';
import { ThreadResponses } from './thread-responses.js';

// Piscina loads this module into each thread of a plugin with `thread: true`, and calls the
// functions that it exports.

const { dir, memoryLimitMb, threads } = workerData as ThreadData;
const stopping = new AbortController();
const calls = new Map<number, AbortController>();
const queries = new Map<number, RunningQuery>();
let lastQuery = 0;
let plugin: LoadedPlugin;
let functions: HandlerFunctions = {};
let dispatch: Dispatch;
let known: Snapshot;
/** The agent schedules the checks of services, and this thread runs them. */
const checks = new Map<string, ServiceCheck>();
const pools = new Map<string, PoolReader>();
const responders = new PluginResponders();
const responses = new ThreadResponses(responders);
const blockWatch = new BlockWatch({ ping: () => agent.flush(), changed: () => update(known) });
const ownership = new Ownership({
  members: () => blockWatch.membersFor(known),
  excluded: () => (known.isCandidate ? undefined : known.self.name),
  listenerFailed: (error) => log('error', `a listener for 'watchOwners' threw: ${reasonOf(error)}`),
});

function update(members: Snapshot): void {
  if (known === undefined || members.version > known.version) known = members;
  if (!stopping.signal.aborted) void ownership.membersChanged();
}

/**
 * Validates the plugin and its options. Problems are returned as data because cloning a PluginError
 * would lose them.
 */
export async function load(config: PluginConfig): Promise<Loaded> {
  try {
    const { definition, file, notes } = await loadPlugin(config);
    return { shape: { ...shapeOf(definition), notes }, file };
  } catch (error) {
    if (error instanceof PluginError) return { problems: error.problems };
    throw new Error(reasonOf(error));
  }
}

export async function checkState(state: StateToCheck): Promise<StateFindings> {
  // Imported lazily, because an agent never needs it.
  const { checkPluginState } = await import('./check-state.js');
  return checkPluginState(state);
}

/** Runs `setup`. Resolves to the names of the plugin's functions. */
export function start({ config, members }: Start): Promise<Result> {
  return resultOf(async () => {
    update(members);
    blockWatch.start();
    plugin = await loadPlugin(config);
    const { definition } = plugin;
    const returned = (await definition.setup?.(context as never)) ?? {};
    functions = allFunctions(definition, returned);
    dispatch = dispatcher(definition.protocol, returned);
    const shape = shapeOf(definition, functions);
    const problem =
      setupProblem(returned, shape) ?? implementationProblem(shape.protocol, returned);
    if (problem === undefined) return Object.keys(functions);
    await functions.stop?.();
    throw new Error(problem);
  });
}

/** Runs the plugin's function for an event, a declared call or a request. */
export function run({ id, members, work }: Task): Promise<Result> {
  update(members);
  const aborter = new AbortController();
  const { signal } = aborter;
  calls.set(id, aborter);
  return resultOf(async () => {
    if (work.type === 'event') {
      const own = eventContext(context, { eventId: work.eventId, signal });
      return handleEvent(functions, rehydrate(work.event, id), own);
    }
    if (work.type === 'request') {
      const response = await responses.respond(id, work.request, signal);
      return response === 'stream' ? agent.respondsWithStream(id) : response.payload;
    }
    const authorize = async (resource: string) =>
      (await agent.authorize(id, resource)) ?? failure('REFUSED', 'the call has already finished');
    return dispatch(work.call, { signal, authorize });
  }).finally(() => calls.delete(id));
}

/**
 * Runs `work` and returns any error as a result, so that an error from Piscina itself always means
 * that the thread died. Errors are rebuilt because plugins can throw values that cannot be cloned.
 */
async function resultOf(work: () => Promise<unknown>): Promise<Result> {
  try {
    const value = await work();
    // Flush first, because log lines and counters use a different channel than the result and
    // should arrive before it.
    await agent.flush();
    return { value };
  } catch (thrown) {
    const failure = failureOf(thrown);
    if (failure.outcome !== 'REMOTE_ERROR') return { failure };
    const error = new Error(reasonOf(withPlace(thrown, plugin.file)));
    if (thrown instanceof Error && thrown.stack) error.stack = thrown.stack;
    return { error };
  }
}

/** Restores an event's methods, which structured cloning strips. */
function rehydrate(event: HandlerEvent, id: number): HandlerEvent {
  if (event.type === 'user') return new UserEvent(event);
  if (event.type !== 'query') return event;
  return new QueryEvent({ ...event, respond: (answer) => agent.respond(id, answer) });
}

const { port1: port, port2 } = new MessageChannel();
const agent = createBirpc<AgentFunctions, ThreadFunctions>(
  {
    update,
    checkService(id, name) {
      const aborter = new AbortController();
      calls.set(id, aborter);
      const check = checks.get(name) ?? (() => 'unknown' as const);
      return resultOfCheck(check, aborter.signal).finally(() => calls.delete(id));
    },
    async readPool(id, name, occasion) {
      const read = pools.get(name);
      if (read === undefined) throw new Error(`this thread has no pool '${name}'`);
      const aborter = new AbortController();
      calls.set(id, aborter);
      try {
        return checkedReading(await read(aborter.signal, occasion));
      } finally {
        calls.delete(id);
      }
    },
    abort: (id) => calls.get(id)?.abort(),
    cancelResponse: (id, isExpired) => send(() => responses.cancel(id, isExpired)),
    nextResponseItem: (id) => resultOf(() => responses.next(id)),
    queryUpdate(query, update) {
      queries.get(query)?.add(update.type === 'ack' ? update : new QueryResponse(update));
    },
    queryEnd(query, early) {
      queries.get(query)?.done(early);
      queries.delete(query);
    },
    async reconfigure(config) {
      const { options } = plugin;
      plugin = await loadPlugin(config);
      return resultOf(async () => functions.reconfigure?.(context, options));
    },
    reloaded: () => resultOf(async () => functions.onReload?.(context)),
    retire() {
      stopping.abort();
      return resultOf(async () => functions.onRetire?.());
    },
    stop() {
      stopping.abort();
      return resultOf(async () => functions.stop?.());
    },
  },
  {
    post: (message) => port.postMessage(message),
    on: (listener) => void port.on('message', listener),
    timeout: -1,
  },
);
// Piscina forwards this message to the agent.
parentPort?.postMessage(port2, [port2]);
guardProcess((text) => log('error', text));

// Poll the size of array buffers, which V8's resource limits don't cover.
setInterval(() => {
  const bytes = process.memoryUsage().arrayBuffers;
  if (bytes > memoryLimitMb * 1_024 ** 2) void agent.outOfMemory.asEvent();
}, 1_000).unref();

/**
 * Maximum number of pending calls to the agent, so that a runaway loop cannot exhaust the agent's
 * memory.
 */
const openCallLimit = 1_000;
let openCalls = 0;

async function limited<T>(call: () => Promise<T>): Promise<T> {
  if (openCalls >= openCallLimit)
    throw new Error(`more than ${openCallLimit} calls are waiting for the agent`);
  openCalls += 1;
  try {
    return await call();
  } finally {
    openCalls -= 1;
  }
}

/** Sends a state change and logs any failure, because it must not be dropped silently. */
function send(call: () => Promise<unknown>): void {
  call().catch((error) => log('error', reasonOf(error)));
}

/**
 * Sends a log line to the agent. The line is dropped if `openCallLimit` calls are already pending.
 */
function log(level: keyof HandlerContext['log'], text: string): void {
  limited(() => agent.log(level, String(text))).catch(() => undefined);
}

const stateFiles = new StateFiles(
  {
    warn: (message) => context.services.warn(stateWarning, message),
    logError: (text) => log('error', text),
  },
  pluginStorage(() => context.dir),
);

function statePath(path: string): string {
  if (threads > 1) throw new Error('a plugin with state files cannot run in several threads');
  return resolve(context.dir, path);
}

const problems: Partial<Record<'loops' | 'own', string | undefined>> = {};

function report(source: keyof typeof problems, text: string | undefined): void {
  problems[source] = text;
  const all = [problems.loops, problems.own].flatMap((each) => each ?? []);
  void agent.problem.asEvent(problemText(all));
}

const { supervise } = new Supervisor({
  signal: stopping.signal,
  logError: (line) => log('error', line),
  report: (texts) => report('loops', problemText(texts)),
});

const context: HandlerContext = {
  get options() {
    return plugin.options;
  },
  self: liveMember(() => known.self),
  get clusterName() {
    return known.clusterName;
  },
  members: () => known.all,
  log: {
    debug: (text) => log('debug', text),
    info: (text) => log('info', text),
    warn: (text) => log('warn', text),
    error: (text) => log('error', text),
  },
  event: (name, payload, options) =>
    limited(() => agent.event(name, jsonPayload(payload), options)),
  ...withDeclarations({
    ...requestsThrough(agent),
    onRequest(name, responder) {
      responders.add(name, responder);
      send(() => agent.onRequest(name));
    },
    offRequest(name) {
      responders.remove(name);
      send(() => agent.offRequest(name));
    },
  }),
  ownerOf: (key, options) => ownership.ownerOf(key, options),
  ownersOf: (key, options) => ownership.ownersOf(key, options),
  watchOwners: (options, listener) => ownership.watchOwners(options, listener),
  setTag: async (name, value) => update(await limited(() => agent.setTag(name, value))),
  ...askerOf((name, payload, options) => context.query(name, payload, options)),
  // Arguments are also validated here, so that the plugin gets the same errors as without a thread.
  services: {
    watch(name, check, options = {}) {
      checkedWatch(name, options);
      checks.set(name, check);
      send(() => agent.watchService(name, options));
    },
    report(name, { problem, warning, responseMs } = {}) {
      checkName(name);
      send(() => agent.reportService(name, { problem, warning, responseMs }));
    },
    warn(name, message) {
      checkName(name);
      send(() => agent.warn(name, message));
    },
    remove(name) {
      checks.delete(name);
      send(() => agent.removeService(name));
    },
    list: () => known.services,
    async declare(services) {
      const checked = checkedDeclarations(services);
      update(await limited(() => agent.declareServices(checked)));
    },
    check: (name) => limited(() => agent.runChecks(name)),
    watchPool(name, read) {
      checkName(name);
      pools.set(name, read);
      send(() => agent.watchPool(name));
    },
    routing: (name, nextPort) => limited(() => agent.routing(name, nextPort)),
  },
  hasJoined: () => limited(() => agent.hasJoined()),
  status: () => limited(() => agent.status()),
  inventory: (options) => limited(() => agent.inventory(options)),
  timeline(note) {
    const entry = timelineEntry(note, '', known.self.name);
    limited(() => agent.timeline(entry)).catch(() => undefined);
  },
  signal: stopping.signal,
  get dir() {
    createDir(dir, 0o700);
    return dir;
  },
  stateFile: async (path, format) => stateFiles.open(statePath(path), format),
  stateDirectory: async (path, format) => stateFiles.openDirectory(statePath(path), format),
  count: (counter, by = 1) => void limited(() => agent.count(counter, by)).catch(() => undefined),
  gauge(name, value, labels) {
    checkGauge(name, value, labels);
    void agent.gauge.asEvent(name, value, labels);
  },
  problem: (text) => report('own', text),
  supervise,
  async query(name, payload, { signal, ...options } = {}) {
    lastQuery += 1;
    const number = lastQuery;
    const query = new RunningQuery(name, () => {
      queries.delete(number);
      void agent.closeQuery.asEvent(number);
    });
    queries.set(number, query);
    try {
      const asked = () => agent.query(number, name, jsonPayload(payload), options);
      query.deadline = await limited(asked);
      query.endOnAbort(signal);
      return query;
    } catch (error) {
      queries.delete(number);
      throw error;
    }
  },
};
