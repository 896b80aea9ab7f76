import { type StateFile, type StateFormat, z } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import { stepNames } from '../protocol/messages.js';
import { isSame, readSpec, type Spec, storedEnvelopeSchema } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';

/**
 * Interval between health checks. A healthy service is considered failed after two consecutive
 * failed checks.
 */
const checkMs = 1_000;

/** Identifies the spec and step that a change belongs to. */
const attemptSchema = z.object({
  specId: z.string(),
  /** The rollout step. Undefined during reconciliation. */
  step: z.enum(stepNames).optional(),
  /** The number of times that this spec has already failed on this node. */
  failures: z.int(),
});

export type Attempt = Readonly<z.output<typeof attemptSchema>>;

/** A change in progress, persisted so that it can resume after a crash. */
const pendingChangeSchema = z.object({
  phase: z.enum(['activate', 'start', 'check']),
  /** The number of times that this phase has started. */
  times: z.int(),
  isRollingBack: z.boolean(),
  /**
   * Whether the change being rolled back was to the version that was already installed, as in a
   * restart.
   */
  keepsVersion: z.boolean().optional(),
  attempt: attemptSchema.optional(),
  /** The failure that triggered an automatic rollback. */
  failure: z.object({ message: z.string(), output: z.string().optional() }).optional(),
});

interface PendingChange extends Readonly<z.output<typeof pendingChangeSchema>> {
  /** Undefined when reverting to the state before the first spec. */
  readonly spec: Spec | undefined;
}

const firstTry = (spec: Spec | undefined, isRollingBack = false): PendingChange => ({
  spec,
  phase: 'activate',
  times: 0,
  isRollingBack,
});

const journalSchema = z.object({
  resource: z.string(),
  actual: storedEnvelopeSchema.optional(),
  before: storedEnvelopeSchema.optional(),
  pending: pendingChangeSchema.extend({ spec: storedEnvelopeSchema.optional() }).optional(),
});

/** What is installed, and the change in progress. */
export type ChangeJournal = z.output<typeof journalSchema> | undefined;

export const journalFormat: StateFormat<ChangeJournal> = {
  version: 1,
  kind: 'record',
  schema: journalSchema,
  empty: undefined,
  remedy: 'move it away and restart the agent, which then installs the desired version again',
};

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
  readonly #journal: StateFile<ChangeJournal>;
  #actual: Spec | undefined;
  #before: Spec | undefined;
  #pending: PendingChange | undefined;
  /** Whether the last change left the resource without a healthy version. */
  isUnhealthy = false;

  constructor(name: string, host: RolloutHost, journal: StateFile<ChangeJournal>) {
    this.#name = name;
    this.#host = host;
    this.#journal = journal;
    const record = journal.salvaged;
    this.#actual = readSpec(record?.actual);
    this.#before = readSpec(record?.before);
    this.#pending = record?.pending && { ...record.pending, spec: readSpec(record.pending.spec) };
  }

  /** Why the journal is unreadable, in which case the installed version is unknown. */
  get problem(): string | undefined {
    return this.#journal.problem;
  }

  /** The spec that installed the current version. */
  get actual(): Spec | undefined {
    return this.#actual;
  }

  /** The change in progress, if any. */
  get unfinished(): Pick<PendingChange, 'attempt'> | undefined {
    return this.#pending;
  }

  /** The specs whose content must be retained. */
  get specs(): readonly Spec[] {
    const specs = [this.#actual, this.#before, this.#pending?.spec];
    return specs.filter((spec) => spec?.content !== undefined) as Spec[];
  }

  async forget(): Promise<void> {
    this.#actual = undefined;
    this.#before = undefined;
    await this.#save();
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
    await this.forget();
    this.isUnhealthy = false;
    await work(change.signal);
  }

  async apply(spec: Spec, change: ChangeContext): Promise<void> {
    await change.resource.prepare(spec, change);
    // Write the record once up front, to fail early if the disk is full. Failing later would
    // restart the service needlessly.
    await this.#journal.write(this.#record);
    await this.#change(firstTry(spec), change);
  }

  /** Rolls back to the previous version. */
  async undo(change: ChangeContext): Promise<void> {
    await this.#change(firstTry(this.#before, true), change);
  }

  /** Records that the installed version has been committed, by this spec. */
  async markCommitted(spec: Spec): Promise<void> {
    this.#actual = spec;
    await this.#save();
  }

  /** Returns to the previous version if that was committed, and to no version otherwise. */
  async discard(change: ChangeContext): Promise<void> {
    const committed = this.#before?.envelope.commit === undefined ? undefined : this.#before;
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
      const back = firstTry(keepsVersion ? this.#actual : this.#before);
      throw await this.#rollBack({ ...back, keepsVersion }, error, change);
    }
  }

  /**
   * Resumes a change after a crash. An interrupted command is retried at most once. It is not
   * retried at all after a graceful agent shutdown, because the command itself may have stopped the
   * agent.
   */
  async resume(change: ChangeContext): Promise<void> {
    const pending = this.#pending;
    if (pending === undefined) return;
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
    await this.#confirm(pending.spec);
  }

  #backFrom({ spec }: PendingChange): PendingChange {
    return { ...firstTry(this.#actual), keepsVersion: isSame(spec, this.#actual) };
  }

  async #switchTo(pending: PendingChange, change: ChangeContext): Promise<void> {
    const { spec, phase, times, isRollingBack } = pending;
    const { resource } = change;
    const version = spec?.content === undefined ? undefined : spec;
    const step = { ...change, isRollingBack };
    const enter = (next: PendingChange['phase'], count: number) =>
      this.#try({ ...pending, phase: next, times: count, attempt: change.attempt });
    await change.setSwitching(true);
    if (resource.drainMs !== undefined && phase !== 'check') {
      change.enter('draining');
      await this.#host.pause(resource.drainMs);
    }
    if (phase === 'activate') {
      await enter('activate', times + 1);
      await resource.activate(version, step);
    }
    if (phase !== 'check') {
      await enter('start', phase === 'start' ? times + 1 : 1);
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
      await this.#confirm(spec);
      const what = spec === undefined || keepsVersion ? 'undoing it' : 'the previous version';
      return new StepError(`${message} (${what} also failed: ${stepError(error).message})`, output);
    }
    await this.#confirm(spec);
    if (spec !== undefined) {
      const now = keepsVersion
        ? `${spec.version} is running as before`
        : `rolled back to ${spec.version}`;
      return new RestoredError(`${message} (${now})`, output);
    }
    const outcome = 'this was the first version; any previous contents were restored';
    return new StepError(`${message} (${outcome})`, output);
  }

  async #confirm(spec: Spec | undefined): Promise<void> {
    if (!isSame(this.#actual, spec)) {
      this.#before = this.#actual;
      this.#actual = spec;
    }
    this.#pending = undefined;
    await this.#save();
  }

  async #try(pending: PendingChange): Promise<void> {
    this.#pending = pending;
    await this.#save();
  }

  /**
   * Saves the record. If the write fails before a new version is tried, rejects, because that
   * version could not be rolled back after a crash. Other write failures are only logged.
   */
  async #save(): Promise<void> {
    if (this.#pending?.isRollingBack === false) await this.#journal.write(this.#record);
    else await this.#journal.save(this.#record);
  }

  get #record(): ChangeJournal {
    const pending = this.#pending && { ...this.#pending, spec: this.#pending.spec?.envelope };
    return {
      resource: this.#name,
      actual: this.#actual?.envelope,
      before: this.#before?.envelope,
      pending,
    };
  }
}
