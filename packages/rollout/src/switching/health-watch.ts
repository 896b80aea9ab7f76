import { abortable } from '@tserf/agent/experimental';
import { pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep } from '../host/managed-resource.js';
import { type ResourceHealth, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import type { Course } from './change-machine.js';
import { CompanionError } from './companions.js';

/** Interval between the checks of a healthy service. Two consecutive failed ones fail the change. */
export const checkMs = 1_000;

/** A starting service is checked after a tenth of the time that it has taken, within these limits. */
const startingCheckMs = { least: 100, most: 500 };

/** How long visitors wait for a starting instance while another one could serve them. */
const patienceMs = 5_000;

interface WatchOptions {
  readonly direction: Course['direction'];
  /** When the service got its traffic. Default: now. */
  readonly servingSinceMs?: number | undefined;
  /** Gets the result of each check, and the time at which the check began. */
  observe?(problem: StepError | undefined, atMs: number): void;
}

interface StartOptions {
  /** When the service's time to start began. Default: now. */
  readonly beganMs?: number;
  /** Whether the service has visitors, and only its companions are starting. */
  readonly isServing?: boolean;
  /** The check of an instance that could take the visitors instead. */
  readonly alternative?: ResourceHealth | undefined;
}

/** Checks a service during a change. Its waits reject with the reason and the service's output. */
export class HealthWatch {
  readonly #host: RolloutHost;
  readonly #health: ResourceHealth;
  readonly #step: EngineStep;
  readonly #options: WatchOptions;
  readonly #servingSinceMs: number;

  constructor(host: RolloutHost, health: ResourceHealth, step: EngineStep, options: WatchOptions) {
    this.#host = host;
    this.#health = health;
    this.#step = step;
    this.#options = options;
    this.#servingSinceMs = options.servingSinceMs ?? host.nowMs();
  }

  /** Waits for the first passing check. */
  async untilHealthy(options: StartOptions = {}): Promise<void> {
    const { beganMs = this.#host.nowMs(), isServing, alternative } = options;
    let { timeoutMs } = this.#health;
    let lastServedMs = beganMs;
    let askedMs = beganMs;
    let failures = 0;
    for (let problem = await this.#check(); problem; problem = await this.#check()) {
      const nowMs = this.#host.nowMs();
      const passedMs = nowMs - beganMs;
      if (problem instanceof CompanionError) lastServedMs = nowMs;
      failures = problem instanceof CompanionError ? 0 : failures + 1;
      if (isServing && failures > 1 && nowMs - lastServedMs >= checkMs)
        throw await this.#failure(becameUnhealthy(lastServedMs - this.#servingSinceMs), problem);
      if (passedMs >= timeoutMs) {
        const limit = timeoutMs === this.#health.timeoutMs ? " (its 'health_timeout')" : '';
        throw await this.#failure(`not healthy after ${timeoutMs / 1_000} s${limit}`, problem);
      }
      if (nowMs - askedMs >= checkMs) {
        askedMs = nowMs;
        if (await this.#keepsExiting())
          throw await this.#failure('keeps exiting', problem, { keepsExiting: true });
        if (await passes(alternative, this.#step.signal))
          timeoutMs = Math.min(timeoutMs, 1_000 * Math.round(passedMs / 1_000) + patienceMs);
      }
      this.#step.enter(`not healthy yet: ${problem.message}`);
      const { least, most } = startingCheckMs;
      await this.#pause(Math.max(least, Math.min(most, Math.ceil(passedMs / 10))));
    }
  }

  /**
   * Resolves once all checks have passed for this long.
   *
   * @param onCheck Gets the time for which they have passed so far, or undefined after a failure.
   */
  async staysHealthy(
    forMs: number,
    onCheck?: (passedMs: number | undefined) => void,
  ): Promise<void> {
    let sinceMs = this.#host.nowMs();
    let wasHealthy = true;
    for (;;) {
      const problem = await this.#check();
      if ((problem === undefined) !== wasHealthy) sinceMs = this.#host.nowMs();
      if (problem !== undefined && !wasHealthy)
        throw await this.#failure(becameUnhealthy(sinceMs - this.#servingSinceMs), problem);
      wasHealthy = problem === undefined;
      const passedMs = this.#host.nowMs() - sinceMs;
      if (wasHealthy && passedMs >= forMs) return;
      onCheck?.(wasHealthy ? passedMs : undefined);
      const watching = `healthy so far, watching for another ${Math.ceil((forMs - passedMs) / 1_000)} s`;
      this.#step.enter(problem ? `not healthy yet: ${problem.message}` : watching);
      await this.#pause(wasHealthy ? Math.min(checkMs, Math.ceil(forMs - passedMs)) : checkMs);
    }
  }

  async #check(): Promise<StepError | undefined> {
    const { signal } = this.#step;
    const atMs = this.#host.nowMs();
    const problem = await abortable(signal, () => this.#health.check(signal)).then(
      () => undefined,
      stepError,
    );
    signal.throwIfAborted();
    this.#options.observe?.(problem, atMs);
    return problem;
  }

  /** A rollback has nothing further to go back to, so it always gets its full time. */
  async #keepsExiting(): Promise<boolean> {
    const { signal } = this.#step;
    if (this.#options.direction === 'back') return false;
    return (await this.#health.keepsExiting?.(signal).catch(() => false)) ?? false;
  }

  /** The check's output says that the service fails, and its log may say why. */
  async #failure(
    summary: string,
    problem: StepError,
    { keepsExiting = false } = {},
  ): Promise<StepError> {
    const output = await this.#health.output(this.#step.signal);
    // The failure of a rollback follows that of its change in the same message.
    const remedy =
      this.#options.direction === 'forward'
        ? await this.#health.remedy?.({ output, keepsExiting }).catch(() => undefined)
        : undefined;
    return new StepError(
      `${summary}: ${problem.message}${remedy === undefined ? '' : `; ${remedy}`}`,
      [problem.output, output].filter(Boolean).join('\n'),
    );
  }

  #pause(ms: number): Promise<void> {
    return pauseStep(this.#host, ms, this.#step.signal);
  }
}

/** Runs a check once. False if there is none. */
export async function passes(
  health: ResourceHealth | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  if (health === undefined) return false;
  return abortable(signal, () => health.check(signal)).then(
    () => true,
    () => false,
  );
}

function becameUnhealthy(afterMs: number): string {
  return `became unhealthy after ${Math.round(afterMs / 1_000)} s`;
}
