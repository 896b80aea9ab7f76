import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import { stepNames } from '../protocol/messages.js';
import { envelopeSchema, isSame, readSpec, type Spec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';

/** Between two health checks. A service that was healthy has failed after two failed checks in a row. */
const checkMs = 1_000;

/** What a change is for. */
const attemptSchema = z.object({
  specId: z.string(),
  /** The step of the spec's rollout. Missing in a reconciliation. */
  step: z.enum(stepNames).optional(),
  /** How often this spec has failed here before. */
  failures: z.int(),
});

export type Attempt = Readonly<z.output<typeof attemptSchema>>;

/** A change that has begun, so that it can go on after a crash. */
const pendingChangeSchema = z.object({
  phase: z.enum(['activate', 'start', 'check']),
  /** How often this phase has begun. */
  times: z.int(),
  isRollingBack: z.boolean(),
  /** The change that has failed had the same version, as a restart does. */
  keepsVersion: z.boolean().optional(),
  attempt: attemptSchema.optional(),
  /** Why the node rolls back by itself. */
  failure: z.object({ message: z.string(), output: z.string().optional() }).optional(),
});

interface PendingChange extends Readonly<z.output<typeof pendingChangeSchema>> {
  /** Undefined: back to the state before the first spec. */
  readonly spec: Spec | undefined;
}

const firstTry = (spec: Spec | undefined, isRollingBack = false): PendingChange => ({
  spec,
  phase: 'activate',
  times: 0,
  isRollingBack,
});

const recordSchema = z.object({
  actual: envelopeSchema.optional(),
  before: envelopeSchema.optional(),
  pending: pendingChangeSchema.extend({ spec: envelopeSchema.optional() }).optional(),
});

/** The resource that changes, and what its functions get. */
export interface ChangeContext extends EngineStep {
  readonly resource: ManagedResource;
  readonly attempt?: Attempt | undefined;
  /** The service has no release yet, so its health is not checked. See `Condition.awaitsRelease`. */
  readonly awaitsRelease: boolean;
  /** Takes the service out for a switch, or brings it back. Resolves when the cluster has been told. */
  setSwitching(isSwitching: boolean): Promise<void>;
}

/** A change has failed, and the previous version is healthy again. */
export class RestoredError extends StepError {
  override readonly name = 'RestoredError';
}

const savedPrefix = 'resource ';

/** The key under which the state of a resource is saved. */
const savedName = (resource: string) => `${savedPrefix}${resource}`;

/** The resources of which this node had something at its last start. */
export function savedResources({ saved }: Pick<RolloutHost, 'saved'>): readonly string[] {
  const names = [...saved.keys()].filter((name) => name.startsWith(savedPrefix));
  return names.map((name) => name.slice(savedPrefix.length));
}

/** Changes the version of a resource on this node. After any failure, the previous version runs again. One function runs at a time. */
export class ResourceChanger {
  readonly #name: string;
  readonly #host: RolloutHost;
  #actual: Spec | undefined;
  #before: Spec | undefined;
  #pending: PendingChange | undefined;
  /** The last change has ended without a healthy version. */
  isUnhealthy = false;

  constructor(name: string, host: RolloutHost) {
    this.#name = name;
    this.#host = host;
    const record = readJson(recordSchema, host.saved.get(savedName(name)) ?? '{}');
    this.#actual = readSpec(record?.actual);
    this.#before = readSpec(record?.before);
    this.#pending = record?.pending && { ...record.pending, spec: readSpec(record.pending.spec) };
  }

  /** The spec that has brought the present version. */
  get actual(): Spec | undefined {
    return this.#actual;
  }

  /** The change that has begun, and not ended. */
  get unfinished(): Pick<PendingChange, 'attempt'> | undefined {
    return this.#pending;
  }

  /** The specs whose content must stay. */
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
    // Fail now if the disk is full. A later failure would restart the service for nothing.
    await this.#host.write(savedName(this.#name), this.#record);
    await this.#change(firstTry(spec), change);
  }

  /** Returns to the previous version. */
  async undo(change: ChangeContext): Promise<void> {
    await this.#change(firstTry(this.#before, true), change);
  }

  /** Checks the service once more. With `keepsVersion`, a failure restores the present version instead of the previous one. */
  async check(
    change: ChangeContext,
    { keepsVersion }: { readonly keepsVersion: boolean },
  ): Promise<void> {
    try {
      await this.#awaitHealth(change, {});
    } catch (error) {
      const back = firstTry(keepsVersion ? this.#actual : this.#before);
      throw await this.#rollBack({ ...back, keepsVersion }, error, change);
    }
  }

  /**
   * Resumes after a crash. An interrupted command runs once more, never a third time. After a graceful stop of the agent, which the
   * command itself may have caused, it is not repeated.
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

  async #change(begun: PendingChange, change: ChangeContext): Promise<void> {
    try {
      await this.#switchTo(begun, change);
    } catch (error) {
      throw await this.#rollBack(this.#backFrom(begun), error, change);
    }
    await this.#confirm(begun.spec);
  }

  #backFrom({ spec }: PendingChange): PendingChange {
    return { ...firstTry(this.#actual), keepsVersion: isSame(spec, this.#actual) };
  }

  async #switchTo(begun: PendingChange, change: ChangeContext): Promise<void> {
    const { spec, phase, times, isRollingBack } = begun;
    const { resource } = change;
    const version = spec?.content === undefined ? undefined : spec;
    const step = { ...change, isRollingBack };
    const enter = (next: PendingChange['phase'], count: number) =>
      this.#try({ ...begun, phase: next, times: count, attempt: change.attempt });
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
        // A service without a release may have nothing to reload, and its first release waits for this change.
        if (!change.awaitsRelease || this.#host.signal.aborted) throw error;
        const { message } = stepError(error);
        this.#host.log.warn(
          `${this.#name}: ${message} (ignored until ${resource.service} has a release)`,
        );
      } finally {
        // A command that stops the agent, such as 'tserf unit restart tserf', has done its work.
        if (this.#host.signal.aborted) await enter('check', 0);
      }
    }
    await enter('check', 0);
    // Undoing the first version may leave nothing that could pass a check.
    const isChecked = version !== undefined || !(await resource.isEmpty?.());
    const { timeoutMs = 0, healthyForMs = 0 } = resource.health ?? {};
    if (isChecked) await this.#awaitHealth(change, { patienceMs: timeoutMs, isStarting: true });
    this.isUnhealthy = false;
    await change.setSwitching(false);
    if (isChecked) await this.#awaitHealth(change, { forMs: healthyForMs });
  }

  /** Resolves when the service has been healthy for `forMs`. Rejects when it has not been for `patienceMs`. */
  async #awaitHealth(
    { resource: { health }, awaitsRelease, enter }: ChangeContext,
    { forMs = 0, patienceMs = checkMs, isStarting = false },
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
      if (!isHealthy && passedMs >= patienceMs) {
        const output = problem.output || (await health.output(signal));
        const complaint = isStarting
          ? `not healthy after ${patienceMs / 1_000} s`
          : `became unhealthy after ${Math.round((sinceMs - beganMs) / 1_000)} s`;
        throw new StepError(`${complaint}: ${problem.message}`, output);
      }
      const seconds = `${Math.floor(passedMs / 1_000)} of ${forMs / 1_000} s`;
      enter(isHealthy ? `healthy for ${seconds}` : `not healthy yet: ${problem.message}`);
      await this.#host.pause(checkMs);
    }
  }

  /** Returns the error to report, which says what runs now. */
  async #rollBack(back: PendingChange, cause: unknown, change: ChangeContext): Promise<StepError> {
    const { spec, keepsVersion } = back;
    const failure = stepError(cause);
    const { message, output } = failure;
    const { signal } = this.#host;
    // A plugin that stops has no time for it. The next start does it.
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
      return new StepError(`${message} (${what} fails, too: ${stepError(error).message})`, output);
    }
    await this.#confirm(spec);
    if (spec !== undefined) {
      const now = keepsVersion
        ? `${spec.version} runs as before`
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

  /** No new version is tried without a record, because nothing would take it back after a crash. */
  #save(): Promise<void> {
    const name = savedName(this.#name);
    if (this.#pending?.isRollingBack === false) return this.#host.write(name, this.#record);
    return tryToWrite(this.#host, name, this.#record);
  }

  get #record(): string {
    const pending = this.#pending && { ...this.#pending, spec: this.#pending.spec?.envelope };
    return JSON.stringify({
      actual: this.#actual?.envelope,
      before: this.#before?.envelope,
      pending,
    });
  }
}
