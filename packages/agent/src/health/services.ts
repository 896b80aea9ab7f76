import { formatGoDuration, printable, within, withSignal } from '@tserf/core/internal';
import { serviceNamePattern } from '../node/tags/down-tag.js';
import { isPort } from '../node/tags/ports-tag.js';
import { reasonOf } from '../system/reason-of.js';
import type { CheckResult } from './check.js';
import { CheckHistory, type CheckHistoryHost } from './check-history.js';
import { type CheckState, newService } from './check-state.js';
import type { NodeServices } from './node-services.js';
import type { PoolReader } from './pools/pool.js';
import { checkedReading } from './pools/protocol.js';
import type { Routing } from './pools/routing.js';
import {
  nameLimit,
  reasonLimit,
  type ServiceStatus,
  serviceLimit,
  type Warning,
} from './protocol.js';
import {
  healthPathPattern,
  type ServiceDeclaration,
  stopperLimit,
  versionLimit,
} from './service-report.js';
import { serviceConditions } from './vocabulary.js';
import { Warnings } from './warnings.js';
import { type Service, Watcher, type WatcherHost } from './watcher.js';

/**
 * Checks a service once. The check fails if the function throws, or returns `false` or
 * `{ problem }`. `'unknown'` means that the state cannot be determined right now. The service
 * stays in its pools, but its status is unknown after `failures` such results in a row.
 * Any other result is a success, and may have a `responseMs` and a `warning`.
 */
export type ServiceCheck = (
  signal: AbortSignal,
) => Verdict | Promise<Verdict> | void | Promise<void>;

type Verdict = CheckResult | boolean | 'unknown' | undefined;

export interface WatchOptions {
  /** Interval between checks, in milliseconds. Default: 5,000. */
  readonly everyMs?: number;
  /** Time in milliseconds after which a check fails and its signal is aborted. Default: 10,000. */
  readonly timeoutMs?: number;
  /** Consecutive failures after which the service is down. Default: 3. */
  readonly failures?: number;
  /** Consecutive successes after which the service is up again. Default: 2. */
  readonly recoveries?: number;
  /**
   * By default, the first result takes effect immediately, except during the agent's
   * `startup_grace`. Set this if the service is known to be healthy, so that `failures` applies
   * from the start.
   */
  readonly assumeUp?: boolean;
}

/**
 * Tracks a plugin's services. The agent lists those that are down in this node's `down` tag, which
 * load balancers, DNS and notifications act on. It also tracks their availability across restarts,
 * for `tserf uptime`, the dashboard and the metrics.
 *
 * A name consists of 1 to 64 letters, digits, dots, dashes and underscores, and cannot be `true` or
 * `false`. A plugin can have up to 1,000 services, which are removed when it stops.
 *
 * @example
 * ```ts
 * context.services.watch('queue', (signal) => queue.ping({ signal }), { everyMs: 10_000 });
 * context.services.report('backup', { problem: 'the last backup failed' });
 * ```
 */
export interface Services {
  /**
   * Runs `check` periodically, without overlapping runs. Calling it again replaces the check and
   * keeps the state. A service that is watched from agent startup is drained until a check passes,
   * and is not marked down until `startup_grace` has expired.
   *
   * @throws {TypeError} For an invalid name or option.
   */
  watch(name: string, check: ServiceCheck, options?: WatchOptions): void;
  /**
   * Sets the state of a service until the next report: down with a `problem`, otherwise up. A
   * flapping service stays down until its reports have been stable for a few minutes.
   *
   * @throws {TypeError} For an invalid name.
   */
  report(name: string, result?: CheckResult): void;
  /**
   * Raises a warning, or resolves it if `message` is omitted. Warnings are sent by `notify` and
   * shown in `tserf status` and the dashboard, but don't mark anything as down. `name` does not
   * have to be a service.
   *
   * @throws {TypeError} For an invalid name.
   * @example
   * ```ts
   * context.services.warn('queue', length > 1_000 ? `${length} jobs are waiting` : undefined);
   * ```
   */
  warn(name: string, message?: string): void;
  /** Stops tracking a service and discards its availability. */
  remove(name: string): void;
  /**
   * Returns the state and availability of this plugin's services. In a worker thread, the data may
   * be up to a second old.
   */
  list(): readonly ServiceStatus[];
  /**
   * Replaces all of this plugin's declarations. The node's `drain` tag lists the services that any
   * plugin declares with `isDrained`; if the names don't fit, the tag becomes `drain=true`.
   * Resolves once that tag and `ports` have been sent. The call is cheap if nothing has changed.
   *
   * If a service has nothing to serve yet, await this call in `setup`, because the node stays
   * offline until `setup` has finished. A reload that restarts the plugin keeps the declarations
   * until the new `setup` has finished.
   *
   * @throws {TypeError} For an invalid or duplicate name, an unknown condition, or an invalid port.
   * @example
   * ```ts
   * await context.services.declare([{ name: 'shop', condition: 'changing', isDrained: true }]);
   * ```
   */
  declare(services: readonly ServiceDeclaration[]): Promise<void>;
  /**
   * Runs every plugin's checks for a service, even while it is `changing`. The result doesn't
   * affect the `down` tag.
   *
   * @returns A result with a `problem` if any check fails, one without if all pass, or undefined if
   *   the service has no check or all are inconclusive.
   */
  check(name: string): Promise<CheckResult | undefined>;
  /**
   * Reports which servers a load balancer really uses, until the plugin stops. The agent calls
   * `read` every second and whenever a server asks. A server that the pool rejects doesn't count as
   * serving, in `tserf status` or in a rollout. Call this in `setup`. A node can have 100 pools.
   *
   * @param name Names the balancer in messages, such as `haproxy`.
   * @throws {TypeError} For an invalid name.
   * @example
   * ```ts
   * context.services.watchPool('proxy', () => ({
   *   service: 'shop',
   *   state: 'up',
   *   servers: [{ node: 'web-1', state: 'used', requests: 3 }],
   * }));
   * ```
   * @experimental
   */
  watchPool(name: string, read: PoolReader): void;
  /**
   * Asks the pools what they do with one of this node's services. Takes at most 1.5 s.
   *
   * @param nextPort A port that the service is about to publish. The result is `unreachable` if the
   *   pools could not connect to it.
   * @experimental
   */
  routing(name: string, nextPort?: number): Promise<Routing>;
}

/**
 * Minimum interval between updates of a healthy service's availability metrics, which change
 * slowly.
 */
const measureMs = 60_000;

const defaults = { everyMs: 5_000, timeoutMs: 10_000, failures: 3, recoveries: 2 };

/** Implements `Services` for one plugin, in the agent's thread. */
export class ServiceTracker implements Services {
  readonly #host: WatcherHost;
  readonly #node: NodeServices;
  readonly #history: CheckHistory;
  readonly #watcher: Watcher;
  readonly #warnings: Warnings;
  readonly #services = new Map<string, Service>();
  readonly #measuredMs = new Map<string, number>();
  #isRestored = false;
  #isStopped = false;

  constructor(host: WatcherHost & CheckHistoryHost, node: NodeServices) {
    this.#host = host;
    this.#node = node;
    this.#history = new CheckHistory(host);
    this.#warnings = new Warnings(host);
    this.#watcher = new Watcher(
      host,
      (name, { problem }, forMs) => {
        const isHealthy = problem === undefined;
        const state = this.#watcher.states.get(name) ?? newService;
        this.#history.add(name, state, isHealthy, node.isInMaintenance ? 0 : forMs);
        this.#warnAbout(name, state);
        const lastMs = this.#measuredMs.get(name) ?? Number.NEGATIVE_INFINITY;
        if (!isHealthy || performance.now() - lastMs > measureMs) this.#measure(name);
      },
      (name, downtime) => {
        this.#history.addDowntime(name, downtime);
        this.#measure(name);
      },
    );
    node.add(this.#watcher);
  }

  readonly watch: Services['watch'] = (name, check, options = {}) => {
    const { everyMs, timeoutMs, failures, recoveries } = checkedWatch(name, options);
    const run = (signal: AbortSignal) => limitedCheck(check, signal, timeoutMs);
    this.#add(
      name,
      { every: everyMs, failures, recoveries, check: run },
      options.assumeUp === true ? 'up' : 'starting',
    );
  };

  readonly report: Services['report'] = (name, given = {}) => {
    const { everyMs } = checkedWatch(name, {});
    const result = normalized(given) ?? {};
    // Add a periodic check that repeats the latest report, so that availability is weighted by
    // time, no matter how irregular the reports are.
    this.#add(
      name,
      { every: everyMs, failures: 1, recoveries: 1, check: async () => result },
      'unknown',
    );
    this.#watcher.record(name, result, 1);
  };

  readonly warn: Services['warn'] = (name, message) => {
    checkName(name);
    if (!this.#isStopped) this.#warnings.set('plugin', name, shortText(message));
  };

  readonly remove: Services['remove'] = (name) => {
    if (!this.#services.delete(name)) return;
    this.#watcher.watch(this.#services);
    this.#history.services.delete(name);
    this.#warnAbout(name, newService);
    this.#measure(name);
    this.#measuredMs.delete(name);
  };

  readonly list: Services['list'] = () =>
    [...this.#services.keys()].map((name) => {
      const { isDown, isFlapping, reason, responseMs } =
        this.#watcher.states.get(name) ?? newService;
      const summary = this.#history.summary(name);
      const checked = summary === undefined ? 'unknown' : isDown ? 'down' : 'up';
      const state = this.#watcher.isStarting(name) ? 'starting' : checked;
      const lastHour = this.#history.lastHour(name);
      const details = { name, isFlapping, reason, responseMs, ...summary, lastHour };
      const interim = this.#watcher.interimHealthOf(name);
      if (interim === undefined) return { ...details, state };
      return { ...details, state: interim === 'failing' ? 'down' : 'up', forMs: undefined };
    });

  readonly declare: Services['declare'] = async (services) => {
    const checked = checkedDeclarations(services);
    if (!this.#isStopped) await this.#node.declare(this.#watcher, checked);
  };

  readonly check: Services['check'] = (name) => this.#node.check(name);

  readonly watchPool: Services['watchPool'] = (name, read) => {
    checkName(name);
    if (this.#isStopped) return;
    this.#node.pools.watch(this, name, async (signal, occasion) =>
      checkedReading(await read(signal, occasion)),
    );
  };

  readonly routing: Services['routing'] = (name, nextPort) => this.#node.routing(name, nextPort);

  warnings(): Warning[] {
    return this.#warnings.list();
  }

  /**
   * Stops all checks after a plugin crash, but keeps the check history for when the plugin
   * restarts. Unlike after `stop`, services can be added again.
   */
  async clear(): Promise<void> {
    await Promise.all([this.#stopChecks(), this.#node.keepOnlyEmpty(this.#watcher)]);
  }

  /** Permanently removes the plugin's checks and declarations. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all([this.#stopChecks(), this.#node.remove(this.#watcher)]);
  }

  #stopChecks(): Promise<void> {
    this.#services.clear();
    this.#node.pools.remove(this);
    this.#watcher.stop();
    this.#warnings.clear();
    return this.#history.save();
  }

  /** @param assumed The state of a new service before its first result. */
  #add(name: string, service: Service, assumed: 'up' | 'starting' | 'unknown'): void {
    if (this.#isStopped) return;
    if (!this.#services.has(name)) {
      if (this.#services.size >= serviceLimit)
        throw new RangeError(`a plugin can have at most ${serviceLimit} services`);
      if (!this.#isRestored) this.#history.restore();
      this.#isRestored = true;
      const saved = this.#history.services.get(name);
      const { states } = this.#watcher;
      const graceEndMs = this.#node.startupGraceEndMs;
      // A service that was down before the agent restarted gets no grace period.
      if (assumed === 'starting' && graceEndMs !== undefined && !saved?.isDown)
        this.#watcher.expectStart(name, graceEndMs);
      if (assumed === 'up') states.set(name, { ...newService, wasBad: false });
      else if (saved) {
        const { isDown, reason, warning } = saved;
        states.set(name, { ...newService, isDown, reason, warning });
        // Restore the warning. Otherwise it would appear resolved after every agent restart, until
        // the first check.
        this.#warnings.set('check', name, warning);
      }
    }
    this.#services.set(name, service);
    if (!this.#watcher.replaceCheck(name, service)) this.#watcher.watch(this.#services);
  }

  #warnAbout(name: string, { warning, isFlapping, reason }: CheckState): void {
    this.#warnings.set('check', name, warning);
    const flapping = isFlapping ? `its check fails intermittently: ${reason}` : undefined;
    this.#warnings.set('check', `flapping.${name}`.slice(0, nameLimit), flapping);
  }

  /** Updates a service's availability gauges, or removes them if it is no longer tracked. */
  #measure(service: string): void {
    this.#measuredMs.set(service, performance.now());
    const summary = this.#history.summary(service);
    for (const period of ['day', 'week', 'month'] as const)
      this.#host.gauge('service_availability', summary?.[period], { service, period });
  }
}

/**
 * Validates the arguments of `watch` and applies defaults.
 *
 * @throws {TypeError} For an invalid name or option.
 */
export function checkedWatch(name: string, options: WatchOptions): typeof defaults {
  checkName(name);
  const positive = (key: keyof typeof defaults) => {
    const value = options[key] ?? defaults[key];
    if (typeof value === 'number' && value > 0) return value;
    throw new TypeError(`${key} of the service "${name}" must be a positive number, got ${value}`);
  };
  return {
    everyMs: positive('everyMs'),
    timeoutMs: positive('timeoutMs'),
    failures: positive('failures'),
    recoveries: positive('recoveries'),
  };
}

/**
 * Validates and copies declarations, dropping unknown properties.
 *
 * @throws {TypeError} For an invalid declaration.
 */
export function checkedDeclarations(services: readonly ServiceDeclaration[]): ServiceDeclaration[] {
  if (services.length > serviceLimit)
    throw new RangeError(`a plugin can have at most ${serviceLimit} services`);
  const names = new Set<string>();
  return services.map((service) => {
    const { name, owner, condition, isDrained, isExpected, version, standing, port } = service;
    checkName(name);
    if (owner !== undefined) checkName(owner);
    if (names.has(name)) throw new TypeError(`the service "${name}" is declared twice`);
    names.add(name);
    if (!serviceConditions.includes(condition))
      throw new TypeError(
        `the condition of the service "${name}" must be ready, empty or changing, got ${condition}`,
      );
    if (port !== undefined && !isPort(port))
      throw new TypeError(`the port of the service "${name}" must be from 1 to 65535, got ${port}`);
    const { downtime, stop, startedMs, healthPath = '' } = service;
    if (downtime !== undefined && !(downtime.forMs >= 0))
      throw new TypeError(`the downtime of the service "${name}" must be 0 ms or more`);
    if (stop !== undefined && !Number.isSafeInteger(stop.atMs))
      throw new TypeError(`the stop of the service "${name}" needs a time in milliseconds`);
    if (startedMs !== undefined && !Number.isSafeInteger(startedMs))
      throw new TypeError(`the start of the service "${name}" must be a time in milliseconds`);
    return {
      name,
      ...(owner && { owner }),
      condition,
      isDrained: Boolean(isDrained),
      ...(port !== undefined && { port }),
      ...(healthPathPattern.test(healthPath) && { healthPath }),
      ...(downtime && {
        downtime: { forMs: downtime.forMs, reason: shortText(downtime.reason) ?? '' },
      }),
      ...(stop &&
        condition === 'empty' && {
          stop: { by: printable(String(stop.by)).slice(0, stopperLimit), atMs: stop.atMs },
          ...(service.isStopping && { isStopping: true }),
        }),
      ...(startedMs !== undefined && { startedMs }),
      ...(isExpected && { isExpected: true }),
      ...(service.isBuilding && { isBuilding: true }),
      ...(service.isStarting && condition === 'changing' && { isStarting: true }),
      ...(standing && {
        standing:
          standing === 'unconfirmed' ? standing : { behindOn: standing.behindOn.map(String) },
      }),
      ...(version !== undefined && { version: printable(String(version)).slice(0, versionLimit) }),
    };
  });
}

export function checkName(name: string): void {
  if (typeof name === 'string' && serviceNamePattern.test(name)) return;
  const expected = ['true', 'false'].includes(name)
    ? 'it has a special meaning in the drain tag'
    : 'expected 1 to 64 letters, digits, dots, dashes and underscores';
  throw new TypeError(`invalid service name "${name}" (${expected})`);
}

/** Runs a check. Resolves to `undefined` if the state is unknown, and never rejects. */
export async function resultOfCheck(
  check: ServiceCheck,
  signal: AbortSignal,
): Promise<CheckResult | undefined> {
  try {
    return normalized((await check(signal)) as Verdict);
  } catch (error) {
    return normalized({ problem: reasonOf(error) });
  }
}

function limitedCheck(check: ServiceCheck, signal: AbortSignal, timeoutMs: number) {
  return withSignal([signal], timeoutMs, async (limited) => {
    const result = await within(timeoutMs, resultOfCheck(check, limited), 'late' as const);
    if (result !== 'late' && !limited.aborted) return result;
    return signal.aborted
      ? undefined
      : { problem: `no result within ${formatGoDuration(timeoutMs)}` };
  });
}

function normalized(verdict: Verdict): CheckResult | undefined {
  if (verdict === 'unknown') return undefined;
  if (verdict === false) return { problem: 'the check failed' };
  const { problem, warning, responseMs } = (verdict === true ? undefined : verdict) ?? {};
  if (problem !== undefined) return { problem: shortText(problem) };
  const isTime = responseMs !== undefined && Number.isFinite(responseMs) && responseMs >= 0;
  return {
    ...(warning !== undefined && { warning: shortText(warning) }),
    ...(isTime && { responseMs: Math.round(responseMs * 100) / 100 }),
  };
}

function shortText(text: string | undefined): string | undefined {
  return text === undefined ? undefined : printable(String(text)).slice(0, reasonLimit);
}
