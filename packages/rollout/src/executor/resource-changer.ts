import type { RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import { isSame, type Spec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import type { Attempt, ChangeJournal, PendingChange } from './journal.js';

/**
 * Interval between health checks. A healthy service is considered failed after two consecutive
 * failed checks.
 */
const checkMs = 1_000;

const firstTry = (spec: Spec | undefined, isRollingBack = false): PendingChange => ({
  spec,
  phase: 'activate',
  times: 0,
  isRollingBack,
});

/** The resource being changed, and the context passed to its functions. */
export interface ChangeContext extends EngineStep {
  readonly resource: ManagedResource;
  readonly attempt?: Attempt | undefined;
  /**
   * Whether the service has no release yet, in which case its health is not checked. See
   * `Condition.awaitsRelease`.
   */
  readonly awaitsRelease: boolean;
  /**
   * Takes the service out of rotation for a switch, or puts it back. Resolves once the cluster has
   * been notified.
   */
  setSwitching(isSwitching: boolean): Promise<void>;
}

/** Thrown when a change failed and the previous version is healthy again. */
export class RestoredError extends StepError {
  override readonly name = 'RestoredError';
}

/**
 * Changes a resource's version on this node, and restores the previous version after any failure.
 * Calls must not overlap.
 */
export class ResourceChanger {
  readonly #name: string;
  readonly #host: RolloutHost;
  readonly #journal: ChangeJournal;
  /** Whether the last change left the resource without a healthy version. */
  isUnhealthy = false;

  constructor(name: string, host: RolloutHost, journal: ChangeJournal) {
    this.#name = name;
    this.#host = host;
    this.#journal = journal;
  }

  async uninstall(change: ChangeContext, work: (signal: AbortSignal) => Promise<void>) {
    const { resource } = change;
    const isEmpty = await resource.isEmpty?.();
    await change.setSwitching(true);
    if (resource.drainMs !== undefined && !isEmpty) {
      change.enter('draining');
      await this.#host.pause(resource.drainMs);
    }
    change.enter('removing');
    await this.#journal.forget();
    this.isUnhealthy = false;
    await work(change.signal);
  }

  async apply(spec: Spec, change: ChangeContext): Promise<void> {
    await change.resource.prepare(spec, change);
    // Fail early if the disk is full. Failing later would restart the service needlessly.
    await this.#journal.assertWritable();
    await this.#change(firstTry(spec), change);
  }

  /** Rolls back to the previous version. */
  async undo(change: ChangeContext): Promise<void> {
    await this.#change(firstTry(this.#journal.before, true), change);
  }

  /** Returns to the previous version if that was committed, and to no version otherwise. */
  async discard(change: ChangeContext): Promise<void> {
    const { before } = this.#journal;
    const committed = before?.envelope.commit === undefined ? undefined : before;
    await this.#change(firstTry(committed, true), change);
  }

  /** Rejects if the service is unhealthy. Changes nothing. */
  checkHealth(change: ChangeContext): Promise<void> {
    return this.#awaitHealth(change, {});
  }

  /**
   * Rechecks the service. With `keepsVersion`, a failure restores the current version instead of
   * the previous one.
   */
  async check(
    change: ChangeContext,
    { keepsVersion }: { readonly keepsVersion: boolean },
  ): Promise<void> {
    try {
      await this.checkHealth(change);
    } catch (error) {
      const back = firstTry(keepsVersion ? this.#journal.actual : this.#journal.before);
      throw await this.#rollBack({ ...back, keepsVersion }, error, change);
    }
  }

  /**
   * Resumes a change after a crash. An interrupted command is retried at most once. It is not
   * retried at all after a graceful agent shutdown, because the command itself may have stopped the
   * agent.
   */
  async resume(change: ChangeContext): Promise<void> {
    const { pending, isOutdated } = this.#journal;
    if (pending === undefined) return;
    if (isOutdated) {
      const back = pending.isRollingBack ? firstTry(pending.spec) : this.#backFrom(pending);
      throw await this.#rollBack(back, 'the change could not be recorded on disk', change);
    }
    const isExhausted = pending.times > 1;
    const next =
      isExhausted && pending.phase !== 'activate'
        ? { ...pending, phase: 'check' as const }
        : pending;
    const { failure } = pending;
    if (failure !== undefined)
      throw await this.#rollBack(next, new StepError(failure.message, failure.output), change);
    if (isExhausted && pending.phase === 'activate')
      throw await this.#rollBack(
        this.#backFrom(pending),
        'the agent exited twice during the change',
        change,
      );
    await this.#change(next, { ...change, isResuming: true });
  }

  async #change(pending: PendingChange, change: ChangeContext): Promise<void> {
    try {
      await this.#switchTo(pending, change);
    } catch (error) {
      throw await this.#rollBack(this.#backFrom(pending), error, change);
    }
    await this.#journal.confirm(pending.spec);
  }

  #backFrom({ spec }: PendingChange): PendingChange {
    return { ...firstTry(this.#journal.actual), keepsVersion: isSame(spec, this.#journal.actual) };
  }

  async #switchTo(pending: PendingChange, change: ChangeContext): Promise<void> {
    const { spec, phase, times, isRollingBack } = pending;
    const { resource } = change;
    const version = spec?.content === undefined ? undefined : spec;
    const step = { ...change, isRollingBack };
    const enter = (next: PendingChange['phase'], count: number) =>
      this.#journal.enter({ ...pending, phase: next, times: count, attempt: change.attempt });
    await change.setSwitching(true);
    if (resource.drainMs !== undefined && phase !== 'check') {
      change.enter('draining');
      await this.#host.pause(resource.drainMs);
    }
    if (phase === 'activate') {
      await enter('activate', times + 1);
      // The agent may have begun to stop during the write.
      this.#host.signal.throwIfAborted();
      await resource.activate(version, step);
    }
    if (phase !== 'check') {
      await enter('start', phase === 'start' ? times + 1 : 1);
      this.#host.signal.throwIfAborted();
      try {
        await resource.start(version, step);
      } catch (error) {
        // Ignore the failure if the service has no release yet. There may be nothing to reload, and
        // failing would block the first release, which waits for this change.
        if (!change.awaitsRelease || this.#host.signal.aborted) throw error;
        const { message } = stepError(error);
        this.#host.log.warn(
          `${this.#name}: ${message} (ignored until ${resource.service} has a release)`,
        );
      } finally {
        // If the agent is stopping, assume that the command stopped it (as 'tserf unit restart
        // tserf' does), and record the command as completed so that it is not retried.
        if (this.#host.signal.aborted) await enter('check', 0);
      }
    }
    await enter('check', 0);
    // Undoing the first version may leave nothing to check.
    const isChecked = version !== undefined || !(await resource.isEmpty?.());
    const { timeoutMs = 0, healthyForMs = 0 } = resource.health ?? {};
    if (isChecked) await this.#awaitHealth(change, { timeoutMs, isStarting: true });
    this.isUnhealthy = false;
    await change.setSwitching(false);
    if (isChecked) await this.#awaitHealth(change, { forMs: healthyForMs });
  }

  /**
   * Resolves once the service has been healthy for `forMs`. Rejects once it has been unhealthy for
   * `timeoutMs`.
   */
  async #awaitHealth(
    { resource: { health }, awaitsRelease, enter }: ChangeContext,
    { forMs = 0, timeoutMs = checkMs, isStarting = false },
  ): Promise<void> {
    const { signal } = this.#host;
    let wasHealthy = false;
    const beganMs = this.#host.nowMs();
    let sinceMs = beganMs;
    while (health !== undefined && !awaitsRelease) {
      const problem = await health.check(signal).then(() => undefined, stepError);
      signal.throwIfAborted();
      const isHealthy = problem === undefined;
      if (isHealthy !== wasHealthy) sinceMs = this.#host.nowMs();
      wasHealthy = isHealthy;
      const passedMs = this.#host.nowMs() - sinceMs;
      if (isHealthy && passedMs >= forMs) return;
      if (!isHealthy && passedMs >= timeoutMs) {
        const output = problem.output || (await health.output(signal));
        const summary = isStarting
          ? `not healthy after ${timeoutMs / 1_000} s`
          : `became unhealthy after ${Math.round((sinceMs - beganMs) / 1_000)} s`;
        throw new StepError(`${summary}: ${problem.message}`, output);
      }
      const seconds = `${Math.floor(passedMs / 1_000)} of ${forMs / 1_000} s`;
      enter(isHealthy ? `healthy for ${seconds}` : `not healthy yet: ${problem.message}`);
      await this.#host.pause(checkMs);
    }
  }

  /**
   * Rolls back and returns the error to report. The error message says which version is running
   * now.
   */
  async #rollBack(back: PendingChange, cause: unknown, change: ChangeContext): Promise<StepError> {
    const { spec, keepsVersion } = back;
    const failure = stepError(cause);
    const { message, output } = failure;
    const { signal } = this.#host;
    // The plugin is stopping, so leave the rollback to the next start.
    if (signal.aborted) return failure;
    const enter = (phase: string) => change.enter(`rolling back: ${phase}`);
    try {
      await this.#switchTo(
        { ...back, isRollingBack: true, failure: { message, output } },
        { ...change, enter },
      );
    } catch (error) {
      if (signal.aborted) return failure;
      this.isUnhealthy = true;
      await this.#journal.confirm(spec);
      const what = spec === undefined || keepsVersion ? 'undoing it' : 'the previous version';
      return new StepError(`${message} (${what} also failed: ${stepError(error).message})`, output);
    }
    await this.#journal.confirm(spec);
    if (spec !== undefined) {
      const now = keepsVersion
        ? `${spec.version} is running as before`
        : `rolled back to ${spec.version}`;
      return new RestoredError(`${message} (${now})`, output);
    }
    const outcome = 'this was the first version; any previous contents were restored';
    return new StepError(`${message} (${outcome})`, output);
  }
}
