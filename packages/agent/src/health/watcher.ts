import { byCodePoint } from '@tserf/core/internal';
import { downTag } from '../node/tags/down-tag.js';
import { type AgentClock, realClock } from '../system/clock.js';
import { reasonOf } from '../system/reason-of.js';
import type { Supervise } from '../system/supervisor.js';
import type { CheckResult } from './check.js';
import type { Check } from './check-schema.js';
import {
  afterChange,
  afterCheck,
  afterInterimCheck,
  type CheckState,
  newService,
} from './check-state.js';
import type { HealthGauge } from './gauges.js';
import type { Downtime } from './service-report.js';
import type { Doubt, InterimHealth } from './vocabulary.js';

/** A service to be watched. */
export interface Service extends Pick<Check, 'every' | 'failures' | 'recoveries'> {
  /** Runs the check once. Resolves to undefined if it is inconclusive. */
  check(signal: AbortSignal): Promise<CheckResult | undefined>;
}

export interface WatcherHost {
  readonly log: Readonly<Record<'debug' | 'info' | 'warn' | 'error', (text: string) => void>>;
  readonly supervise: Supervise;
  /** Default: the real one. */
  readonly clock?: AgentClock;
  gauge(
    name: HealthGauge,
    value: number | undefined,
    labels: Readonly<Record<string, string>>,
  ): void;
  setTag(name: string, value: string | undefined): Promise<void>;
  /** Whether a service is being changed. Its scheduled checks then cannot mark it down. */
  isChanging?(name: string): boolean;
  /** Whether that change has drained the service, which is then expected to fail. */
  isRestarting?(name: string): boolean;
  /** Called when the set of services has changed, or what is known about one of them. */
  changed?(): void;
}

interface Watched {
  service: Service;
  readonly ending: AbortController;
  /** The number of scheduled checks since the last result. */
  inconclusive: number;
  /** What the checks have found since a change began. It ends soon after the change. */
  interim?: CheckState | undefined;
  /** The first check of a service that is starting. */
  first?: Promise<void>;
  /** The most recent check, which may still be running. */
  latest?: Promise<CheckResult | undefined>;
  /** The check queued after `latest`. Concurrent callers share it. */
  next?: Promise<CheckResult | undefined> | undefined;
}

/** Maximum window over which the first checks are spread. */
const firstCheckMs = 5_000;

/** A service that is starting is checked at least this often. */
const startingCheckMs = 2_000;

/**
 * Checks are aligned to multiples of this duration, or to a fifth of their interval if that is
 * shorter. Running several checks per wakeup halves their CPU cost.
 */
const slotMs = 1_000;

/**
 * Checks services periodically. It lists those that are down in this node's `down` tag, and
 * publishes metrics for all of them.
 */
export class Watcher {
  /** States by service name. May be seeded with persisted state before calling `watch`. */
  readonly states = new Map<string, CheckState>();
  readonly #host: WatcherHost;
  readonly #clock: AgentClock;
  readonly #onResult: (name: string, result: CheckResult, everyMs: number) => void;
  readonly #onDowntime: (name: string, downtime: Downtime) => void;
  readonly #watched = new Map<string, Watched>();
  /** Starting services, with the time on the monotonic clock at which their grace period expires. */
  readonly #starting = new Map<string, number>();
  #tag = '';

  /** Calls `onResult` after each check, when `states` is up to date. */
  constructor(
    host: WatcherHost,
    onResult: (name: string, result: CheckResult, everyMs: number) => void = () => {},
    onDowntime: (name: string, downtime: Downtime) => void = () => {},
  ) {
    this.#host = host;
    this.#clock = host.clock ?? realClock;
    this.#onResult = onResult;
    this.#onDowntime = onDowntime;
  }

  /** Replaces the set of watched services. */
  watch(services: ReadonlyMap<string, Service>): void {
    for (const [name, { ending }] of this.#watched) {
      if (services.get(name)?.every === this.#watched.get(name)?.service.every) continue;
      ending.abort();
      this.#watched.delete(name);
    }
    for (const name of this.states.keys()) {
      if (services.has(name)) continue;
      this.states.delete(name);
      this.#host.gauge('service_up', undefined, { service: name });
      this.#host.gauge('service_response_seconds', undefined, { service: name });
    }
    for (const name of this.#starting.keys()) if (!services.has(name)) this.#starting.delete(name);
    for (const [name, service] of services) {
      const watched = this.#watched.get(name) ?? {
        service,
        ending: new AbortController(),
        inconclusive: 0,
      };
      watched.service = service;
      if (this.#watched.has(name)) continue;
      this.#watched.set(name, watched);
      void this.#run(name, watched);
    }
    this.#updateTag();
    this.#host.changed?.();
  }

  /** Replaces the check of a watched service. Returns false if more than that would change. */
  replaceCheck(name: string, service: Service): boolean {
    const watched = this.#watched.get(name);
    if (watched?.service.every !== service.every) return false;
    if (watched.service.failures !== service.failures) return false;
    watched.service = service;
    return true;
  }

  /**
   * Ignores the failures of a service until a check passes, or until `untilMs`. Call it before the
   * service is watched.
   */
  expectStart(name: string, untilMs: number): void {
    this.#starting.set(name, untilMs);
  }

  /** Whether the service is within its startup grace period and has not passed a check yet. */
  isStarting(name: string): boolean {
    return this.#starting.has(name);
  }

  /** Resolves once every starting service has been checked once. */
  async firstChecks(): Promise<void> {
    await Promise.allSettled([...this.#watched.values()].map(({ first }) => first));
  }

  stop(): void {
    this.watch(new Map());
  }

  names(): string[] {
    return [...this.#watched.keys()];
  }

  /** The state of a service; undefined if it is not watched. */
  stateOf(name: string): CheckState | undefined {
    return this.#watched.has(name) ? (this.states.get(name) ?? newService) : undefined;
  }

  /** Why the checks don't tell whether a watched service works, if they don't. */
  doubtAbout(name: string): Doubt | undefined {
    const watched = this.#watched.get(name);
    if (watched === undefined) return undefined;
    if (watched.inconclusive >= watched.service.failures) return 'inconclusive';
    return this.states.has(name) ? undefined : 'no-result';
  }

  /** Undefined unless the checks have found the opposite of a service's state during a change. */
  interimHealthOf(name: string): InterimHealth | undefined {
    const isDown = this.#watched.get(name)?.interim?.isDown;
    if (isDown === undefined || isDown === this.stateOf(name)?.isDown) return undefined;
    return isDown ? 'failing' : 'passing';
  }

  /** Checks a service that has been down and has another instance now, so that the status needn't wait. */
  async recheck(name: string): Promise<void> {
    const watched = this.#watched.get(name);
    if (!watched || !(watched.interim?.isDown || this.stateOf(name)?.isDown)) return;
    const result = await this.checkNow(name);
    if (result !== undefined) this.#recordInterim(name, watched, result);
  }

  /** Records a failure during a change, without marking the service as down. */
  recordDowntime(name: string, downtime: Downtime): void {
    const state = this.states.get(name);
    if (state === undefined) return;
    this.states.set(name, { ...state, reason: downtime.reason });
    this.#onDowntime(name, downtime);
  }

  /** Notes that a rollout has changed a service. */
  changed(name: string): void {
    const state = this.states.get(name);
    if (state !== undefined) this.states.set(name, afterChange(state));
  }

  /**
   * Checks a service as soon as any check in progress has finished, without recording the result.
   * Never rejects.
   */
  async checkNow(name: string): Promise<CheckResult | undefined> {
    const watched = this.#watched.get(name);
    if (watched === undefined) return undefined;
    watched.next ??= this.#checkNext(name, watched);
    return watched.next;
  }

  async #checkNext(name: string, watched: Watched): Promise<CheckResult | undefined> {
    await watched.latest;
    watched.next = undefined;
    if (watched.ending.signal.aborted) return undefined;
    watched.latest = watched.service.check(watched.ending.signal).catch((error) => {
      this.#host.log.debug(`cannot check ${name}: ${reasonOf(error)}`);
      return undefined;
    });
    return watched.latest;
  }

  #run(name: string, watched: Watched): Promise<void> {
    const { every } = watched.service;
    const clock = this.#clock;
    /** Undefined until the service has finished starting. */
    let dueMs: number | undefined;
    const wait = (signal: AbortSignal) => {
      if (dueMs === undefined && this.isStarting(name))
        return clock.pause(Math.min(every, startingCheckMs), signal);
      dueMs = nextCheckMs(clock, dueMs, every);
      return clock.pause(dueMs - clock.nowMs(), signal);
    };
    const check = (signal: AbortSignal) => {
      if (dueMs !== undefined) return this.#checkScheduled(name, watched, signal);
      const checking = this.#checkStart(name, watched);
      watched.first ??= checking;
      return checking;
    };
    const options = { wait, waitsFirst: !this.isStarting(name), signal: watched.ending.signal };
    return this.#host.supervise(`watching ${name}`, check, options);
  }

  async #checkScheduled(name: string, watched: Watched, signal: AbortSignal): Promise<void> {
    const wasChanging = this.#host.isChanging?.(name);
    const result = await this.checkNow(name);
    if (signal.aborted) return;
    if (wasChanging || this.#host.isChanging?.(name))
      return result && this.#recordInterim(name, watched, result);
    if (result !== undefined) return this.record(name, result, watched.service.every);
    watched.inconclusive += 1;
    if (watched.inconclusive === watched.service.failures) this.#host.changed?.();
  }

  async #checkStart(name: string, { ending, service }: Watched): Promise<void> {
    if (ending.signal.aborted) return;
    const wasChanging = this.#host.isChanging?.(name);
    const result = await this.checkNow(name);
    if (ending.signal.aborted) return;
    // A change may cause failures. A pass still counts, since the change may wait for the drain to end.
    const hasPassed = result !== undefined && result.problem === undefined;
    if (!hasPassed && (wasChanging || this.#host.isChanging?.(name))) return;
    // If the check is inconclusive, end the grace period, so that the service doesn't stay drained.
    if (result === undefined) this.#endStart(name);
    else this.record(name, result, Math.min(service.every, startingCheckMs));
  }

  #recordInterim(name: string, watched: Watched, result: CheckResult): void {
    const hasFailed = result.problem !== undefined;
    const before = this.interimHealthOf(name);
    const state = watched.interim ?? this.states.get(name) ?? newService;
    // One pass was enough to count as repaired, so one failure is enough to take that back.
    if (hasFailed && before === 'passing') watched.interim = undefined;
    else if (!hasFailed || !this.#host.isRestarting?.(name))
      watched.interim = afterInterimCheck(state, result, watched.service);
    this.#updateTag();
    if (this.interimHealthOf(name) !== before) this.#host.changed?.();
  }

  #endStart(name: string): void {
    if (this.#starting.delete(name)) this.#host.changed?.();
  }

  /**
   * Records a watched service's result, which is assumed to hold for the next `forMs` milliseconds.
   */
  record(name: string, result: CheckResult, forMs: number): void {
    const watched = this.#watched.get(name);
    if (watched === undefined) return;
    const wasInDoubt = this.doubtAbout(name) !== undefined;
    watched.inconclusive = 0;
    const before = this.states.get(name) ?? newService;
    const startsUntilMs = this.#starting.get(name) ?? Number.NEGATIVE_INFINITY;
    if (result.problem !== undefined && this.#clock.nowMs() < startsUntilMs) {
      this.states.set(name, { ...before, reason: result.problem });
      if (wasInDoubt) this.#host.changed?.();
      return;
    }
    const state = afterCheck(before, result, watched.service);
    this.states.set(name, state);
    // An interim state only bridges the time until the service's own has followed the results.
    const hasFailed = result.problem !== undefined;
    const endsInterim =
      watched.interim?.isDown === state.isDown || watched.interim?.isDown === !hasFailed;
    if (endsInterim) watched.interim = undefined;
    const { gauge, log } = this.#host;
    gauge('service_up', Number(!state.isDown), { service: name });
    gauge('service_response_seconds', state.responseMs && state.responseMs / 1_000, {
      service: name,
    });
    if (state.isDown && !before.isDown) log.warn(`${name} is down: ${state.reason}`);
    if (!state.isDown && before.isDown) log.info(`${name} is up again`);
    if (state.isFlapping && !before.isFlapping)
      log.warn(
        `${name} is flapping: checks alternate between passing and failing (${state.reason})`,
      );
    this.#onResult(name, result, forMs);
    if (state.isDown !== before.isDown || endsInterim) this.#updateTag();
    // Do this after updating the `down` tag, so that a service that never came up is always either
    // drained or down.
    this.#endStart(name);
    if (wasInDoubt || endsInterim || state.isDown !== before.isDown) this.#host.changed?.();
  }

  #updateTag(): void {
    // A repaired instance may be the only one that works, so it gets visitors while its change goes on.
    const isRepaired = (name: string) =>
      this.interimHealthOf(name) === 'passing' && !this.#host.isRestarting?.(name);
    const down = [...this.states].flatMap(([name, { isDown }]) =>
      isDown && !isRepaired(name) ? name : [],
    );
    const tag = down.sort(byCodePoint).join(',');
    if (tag === this.#tag) return;
    this.#tag = tag;
    this.#host.setTag(downTag, tag || undefined).catch((error) => {
      this.#host.log.error(`cannot update the ${downTag} tag: ${reasonOf(error)}`);
    });
  }
}

/** When the check after the one at `lastMs` is due, on the monotonic clock. */
function nextCheckMs(clock: AgentClock, lastMs: number | undefined, everyMs: number): number {
  if (lastMs === undefined) {
    const stepMs = Math.min(slotMs, everyMs / 5);
    const randomMs = clock.nowMs() + clock.random() * Math.min(everyMs, firstCheckMs);
    return stepMs * Math.floor(randomMs / stepMs);
  }
  const dueMs = lastMs + everyMs;
  // Skip missed checks, but keep the phase so that services stay staggered.
  const lateMs = clock.nowMs() - dueMs;
  return lateMs > everyMs ? dueMs + everyMs * Math.floor(lateMs / everyMs) : dueMs;
}
