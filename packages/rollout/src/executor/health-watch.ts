import { abortable } from '@tserf/agent/experimental';
import { pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep } from '../host/managed-resource.js';
import { type ResourceHealth, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { CompanionError } from './companions.js';

/** Interval between the checks of a healthy service. Two consecutive failed ones fail the change. */
const checkMs = 1_000;

/** A starting service is checked after a tenth of the time that it has taken, within these limits. */
const startingCheckMs = { least: 100, most: 500 };

/** Gets the result of each check, and the time at which the check began. */
type Observer = (problem: StepError | undefined, atMs: number) => void;

/** Checks a service during a change. Its waits reject with the reason and the service's output. */
export class HealthWatch {
  readonly #host: RolloutHost;
  readonly #health: ResourceHealth;
  readonly #step: EngineStep;
  readonly #observe: Observer | undefined;

  constructor(host: RolloutHost, health: ResourceHealth, step: EngineStep, observe?: Observer) {
    this.#host = host;
    this.#health = health;
    this.#step = step;
    this.#observe = observe;
  }

  /**
   * Waits for the first passing check.
   *
   * @param options With `isServing`, the service has visitors, and only its companions are starting.
   */
  async untilHealthy({ isServing = false } = {}): Promise<void> {
    const { timeoutMs } = this.#health;
    const beganMs = this.#host.nowMs();
    let lastServedMs = beganMs;
    let askedMs = beganMs;
    let failures = 0;
    for (let problem = await this.#check(); problem; problem = await this.#check()) {
      const nowMs = this.#host.nowMs();
      const passedMs = nowMs - beganMs;
      if (problem instanceof CompanionError) lastServedMs = nowMs;
      failures = problem instanceof CompanionError ? 0 : failures + 1;
      if (isServing && failures > 1 && nowMs - lastServedMs >= checkMs)
        throw await this.#failure(becameUnhealthy(lastServedMs - beganMs), problem);
      if (passedMs >= timeoutMs)
        throw await this.#failure(`not healthy after ${timeoutMs / 1_000} s`, problem);
      if (nowMs - askedMs >= checkMs) {
        askedMs = nowMs;
        if (await this.#keepsExiting()) throw await this.#failure('keeps exiting', problem);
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
    const beganMs = this.#host.nowMs();
    let sinceMs = beganMs;
    let wasHealthy = true;
    for (;;) {
      const problem = await this.#check();
      if ((problem === undefined) !== wasHealthy) sinceMs = this.#host.nowMs();
      if (problem !== undefined && !wasHealthy)
        throw await this.#failure(becameUnhealthy(sinceMs - beganMs), problem);
      wasHealthy = problem === undefined;
      const passedMs = this.#host.nowMs() - sinceMs;
      if (wasHealthy && passedMs >= forMs) return;
      onCheck?.(wasHealthy ? passedMs : undefined);
      const seconds = `${Math.floor(passedMs / 1_000)} of ${forMs / 1_000} s`;
      this.#step.enter(problem ? `not healthy yet: ${problem.message}` : `healthy for ${seconds}`);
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
    this.#observe?.(problem, atMs);
    return problem;
  }

  /** A rollback has nothing further to go back to, so it always gets its full time. */
  async #keepsExiting(): Promise<boolean> {
    const { isRollingBack, signal } = this.#step;
    if (isRollingBack) return false;
    return (await this.#health.keepsExiting?.(signal).catch(() => false)) ?? false;
  }

  /** The check's output says that the service fails, and its log may say why. */
  async #failure(summary: string, problem: StepError): Promise<StepError> {
    const outputs = [problem.output, await this.#health.output(this.#step.signal)];
    return new StepError(`${summary}: ${problem.message}`, outputs.filter(Boolean).join('\n'));
  }

  #pause(ms: number): Promise<void> {
    return pauseStep(this.#host, ms, this.#step.signal);
  }
}

function becameUnhealthy(afterMs: number): string {
  return `became unhealthy after ${Math.round(afterMs / 1_000)} s`;
}
