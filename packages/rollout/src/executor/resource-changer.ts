import { propagationMs } from '@tserf/agent/experimental';
import { pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import { interruptedTwice } from '../protocol/messages.js';
import { isSame, type Spec } from '../protocol/spec.js';
import { InterruptedStepError, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { awaitDrain, awaitRouting, type Drain } from './balancer-waits.js';
import { DeclinedError, HaltedError, RestoredError } from './change-errors.js';
import { CompanionError, overallHealth } from './companions.js';
import { ChangeDowntime } from './downtime.js';
import { HealthWatch } from './health-watch.js';
import type { Attempt, ChangeJournal, PendingChange } from './journal.js';
import { impactOf, planOverlap, Spare } from './overlap.js';

/** How often a phase may start: an interrupted one runs again once. */
const attemptsLimit = 2;

/** A supervisor that stops a whole process tree may signal a command this long before the agent. */
const stopSignalMs = 1_000;

/** The head start of a removal's inventory entry. A drain that arrives first looks like an outage. */
const removalNoticeMs = 2_000;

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
  /** Whether to reject with a `DeclinedError` instead of restarting the service in place. */
  readonly mustOverlap: boolean;
  readonly drain: Drain;
  /**
   * Takes the service out of rotation for a switch, or puts it back. Resolves once the cluster has
   * been notified.
   */
  setSwitching(isSwitching: boolean): Promise<void>;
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
  /**
   * Set while a change has put the service back into rotation, and only watches it. It is `steady`
   * while the load balancers use the service, and its checks pass.
   */
  watching: 'unsteady' | 'steady' | undefined;
  readonly downtime = new ChangeDowntime();
  readonly spare: Spare;

  constructor(name: string, host: RolloutHost, journal: ChangeJournal) {
    this.#name = name;
    this.#host = host;
    this.#journal = journal;
    this.spare = new Spare(host);
  }

  /** Whether stopping the change now would take a serving node out of service. */
  get isCostlyToHalt(): boolean {
    return this.watching !== undefined && this.#journal.pending?.ports === undefined;
  }

  async uninstall(change: ChangeContext, work: (signal: AbortSignal) => Promise<void>) {
    const { resource } = change;
    const isEmpty = await resource.isEmpty?.();
    if (!isEmpty && resource.drainMs !== undefined)
      await pauseStep(this.#host, removalNoticeMs, change.signal);
    await change.setSwitching(true);
    if (!isEmpty) await awaitDrain(this.#host, resource, change);
    change.enter('removing');
    await this.#journal.forget();
    this.isUnhealthy = false;
    await work(change.signal);
  }

  prepare(spec: Spec, change: ChangeContext): Promise<void> {
    return this.#write(firstTry(spec), change, () => change.resource.prepare(spec, change));
  }

  /** If `change.signal` aborts while the plugin keeps running, rejects with a `HaltedError`. */
  async apply(spec: Spec, change: ChangeContext): Promise<void> {
    await this.prepare(spec, change).catch((error) => {
      throw change.signal.aborted ? new HaltedError('untouched') : error;
    });
    // Fail early if the disk is full. Failing later would restart the service needlessly.
    await this.#requireSpace(firstTry(spec));
    await this.#journal.assertWritable();
    await this.#change(await this.#planned(firstTry(spec), change), change);
  }

  /** Rolls back to the previous version. */
  async undo(change: ChangeContext): Promise<void> {
    await this.#change(await this.#planned(firstTry(this.#journal.before, true), change), change);
  }

  /** Returns to the previous version if that was committed, and to no version otherwise. */
  async discard(change: ChangeContext): Promise<void> {
    const { before } = this.#journal;
    const committed = before?.envelope.commit === undefined ? undefined : before;
    await this.#change(await this.#planned(firstTry(committed, true), change), change);
  }

  /**
   * Rolls back a change that has failed after it was completed, and rejects like a failed `apply`.
   * With `keepsVersion`, it restores the current version instead of the previous one.
   */
  async revert(
    failure: StepError,
    change: ChangeContext,
    { keepsVersion }: { readonly keepsVersion: boolean },
  ): Promise<never> {
    const back = firstTry(keepsVersion ? this.#journal.actual : this.#journal.before);
    throw await this.#rollBack(
      await this.#planned({ ...back, keepsVersion }, change),
      failure,
      change,
    );
  }

  /** Resumes a change that a stop or a crash has interrupted. */
  async resume(change: ChangeContext): Promise<void> {
    const { pending, isOutdated } = this.#journal;
    if (pending === undefined) return;
    if (isOutdated) {
      const back = pending.isRollingBack
        ? { ...firstTry(pending.spec), ports: pending.ports }
        : this.#backFrom(pending);
      throw await this.#rollBack(back, 'the change could not be recorded on disk', change);
    }
    const { failure } = pending;
    if (failure === undefined) return this.#change(pending, { ...change, isResuming: true });
    throw await this.#rollBack(pending, new StepError(failure.message, failure.output), change);
  }

  /** Lets the versions overlap if they can. */
  async #planned(pending: PendingChange, change: ChangeContext): Promise<PendingChange> {
    // Any other step belongs to a rollout that already expects a restart.
    const waiting = change.mustOverlap || change.isReconciling ? change : undefined;
    const plan = await planOverlap(this.#host, change.resource, pending.spec, waiting);
    if (plan.ports !== undefined) return { ...pending, phase: 'spare', ports: plan.ports };
    // A step that was declined would be sent again.
    if (change.signal.aborted) throw new HaltedError('untouched');
    if (change.mustOverlap) throw new DeclinedError(impactOf(change.resource, plan));
    return pending;
  }

  async #change(pending: PendingChange, change: ChangeContext): Promise<void> {
    try {
      await this.#switchTo(pending, change);
    } catch (error) {
      const reached = this.#journal.pending;
      const back = this.#backFrom(reached ?? pending);
      if (!change.signal.aborted) throw await this.#rollBack(back, error, change);
      const halted = new HaltedError('untouched');
      if (reached === undefined) throw halted;
      throw await this.#rollBack({ ...back, isHalted: true }, halted, change);
    }
    await this.#journal.confirm(pending.spec);
  }

  #backFrom(reached: PendingChange): PendingChange {
    const { actual } = this.#journal;
    return {
      ...firstTry(actual),
      keepsVersion: isSame(reached.spec, actual),
      ...backToOldPort(reached),
    };
  }

  /** Runs the phases of a change, from the one that `pending` has reached. */
  async #switchTo(pending: PendingChange, change: ChangeContext): Promise<void> {
    const { spec, phase, times, isRollingBack, ports } = pending;
    const { resource } = change;
    const version = spec?.content === undefined ? undefined : spec;
    const markers = this.#host.restartMarkers(this.#name);
    const step = { ...change, isRollingBack, toPort: ports?.to };
    const begin = (next: PendingChange['phase']) =>
      this.#countAttempt({ ...pending, phase: next, times: next === phase ? times : 0 }, change);
    const agentRestarts = phase === 'start' ? await markers.count() : 0;
    if (times - agentRestarts >= attemptsLimit) throw new StepError(interruptedTwice);
    change.signal.throwIfAborted();
    if (ports === undefined) {
      await change.setSwitching(true);
      if (phase !== 'check') await change.drain.wait(resource, change);
    } else if (phase === 'spare' && version !== undefined) {
      await begin('spare');
      await this.#write(pending, change, () => this.spare.start(resource, version, ports.to, step));
    } else if (phase === 'activate' && resource.port !== ports.to) {
      // On the way back, or after a crash, the spare may no longer be what it was.
      await this.spare.check(resource, ports.to, step);
    }
    if (phase === 'spare' || phase === 'activate') {
      // A rollback that cannot be recorded starts over after each restart. Only its markers keep it
      // from restarting the agent forever.
      if (!(isRollingBack && this.#journal.isOutdated)) await markers.clear();
      await begin('activate');
      if (ports !== undefined) this.spare.markUsed();
      await this.#write(pending, change, () => resource.activate(version, step));
    }
    if (phase !== 'check') {
      if (ports !== undefined) await this.#moveTraffic(pending, step);
      await begin('start');
      const restartMarkerOf = (command: string) =>
        markers.pathOf(`${isRollingBack ? 'back' : 'forward'} ${command}`);
      await this.#start(version, { ...step, restartMarkerOf });
    }
    await this.#requireSpace(pending);
    await this.#record({ ...pending, phase: 'check', times: 0 }, change);
    await this.#check(pending, step);
  }

  async #moveTraffic({ failure }: PendingChange, change: ChangeContext): Promise<void> {
    // This publishes the new port.
    await change.setSwitching(false);
    const problem = await this.spare.awaitMove(change.resource, change);
    // After a failure, there is nowhere else to go. Both instances run until the pool has moved.
    if (problem !== undefined && failure === undefined)
      throw new StepError(`the traffic did not move to port ${change.toPort}: ${problem}`);
  }

  async #check(pending: PendingChange, change: ChangeContext): Promise<void> {
    const { resource } = change;
    // Undoing the first version may leave nothing to check.
    const isChecked = pending.spec?.content !== undefined || !(await resource.isEmpty?.());
    const watch = isChecked ? this.#healthWatch(change) : undefined;
    const overlaps = pending.ports !== undefined;
    const isBackOnOldPort = overlaps && pending.failure !== undefined;
    // After a reboot, both instances are starting.
    await watch?.untilHealthy({ isServing: overlaps && !isBackOnOldPort && !change.isResuming });
    this.isUnhealthy = false;
    change.drain.end();
    await change.setSwitching(false);
    // The previous version has already proven itself, and someone is waiting for the rollout to end.
    if (!isChecked || change.awaitsRelease || pending.isHalted || isBackOnOldPort) return;
    this.watching = 'unsteady';
    try {
      const routed = () =>
        awaitRouting(this.#host, resource, change, async () => watch?.staysHealthy(0));
      const routing = await routed();
      const isInUse = (passedMs: number) =>
        routing === 'used' || (routing === 'unknown' && passedMs >= propagationMs);
      await watch?.staysHealthy(resource.health?.healthyForMs ?? 0, (passedMs) => {
        const isSteady = passedMs !== undefined && isInUse(passedMs) && !pending.failure;
        this.watching = isSteady ? 'steady' : 'unsteady';
      });
      this.watching = 'unsteady';
      await routed();
    } finally {
      this.watching = undefined;
    }
  }

  async #start(version: Spec | undefined, change: ChangeContext): Promise<void> {
    const { resource } = change;
    const beganMs = this.#host.nowMs();
    try {
      await this.#runToEnd(change, () => resource.start(version, change));
    } catch (error) {
      // A service that needs no drain usually survives a failed reload, so only its check can tell.
      if (resource.drainMs !== undefined && change.toPort === undefined)
        this.downtime.observe(resource.service, beganMs);
      // Ignore the failure if the service has no release yet. There may be nothing to reload, and
      // failing would block the first release, which waits for this change.
      if (!change.awaitsRelease || change.signal.aborted) throw error;
      const { message } = stepError(error);
      this.#host.log.warn(
        `${this.#name}: ${message} (ignored until ${resource.service} has a release)`,
      );
    }
  }

  /** Whether a change may use the reserved disk space. */
  #isWayBack({ spec, isRollingBack }: PendingChange): boolean {
    // A restart also applies the installed spec, which may once have been a rollback.
    const isRequested = spec?.isRollback === true && spec.id !== this.#journal.actual?.id;
    return isRollingBack || isRequested || isSame(spec, this.#journal.before);
  }

  async #requireSpace(pending: PendingChange): Promise<void> {
    const problem = this.#isWayBack(pending) ? undefined : await this.#host.reserveSpace();
    if (problem !== undefined) throw new StepError(problem);
  }

  #write(pending: PendingChange, change: ChangeContext, work: () => Promise<void>): Promise<void> {
    return this.#runToEnd(change, () =>
      this.#isWayBack(pending) ? this.#host.withReservedSpace(work) : work(),
    );
  }

  /** Calls a function of the resource, and rejects if it may have been cut short. */
  async #runToEnd({ signal }: ChangeContext, work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (stepError(error) instanceof InterruptedStepError)
        await pauseStep(this.#host, stopSignalMs, signal);
      throw error;
    }
    signal.throwIfAborted();
  }

  /** Records that a phase is about to run, and takes that back if the plugin stops meanwhile. */
  async #countAttempt(pending: PendingChange, change: ChangeContext): Promise<void> {
    const { signal } = this.#host;
    await this.#record({ ...pending, times: pending.times + 1 }, change);
    if (signal.aborted) await this.#record(pending, change);
    signal.throwIfAborted();
  }

  #record(pending: PendingChange, { attempt }: ChangeContext): Promise<void> {
    return this.#journal.enter({ ...pending, attempt });
  }

  /** Undefined if there is nothing to check. */
  #healthWatch(change: ChangeContext): HealthWatch | undefined {
    const { resource, isRollingBack, awaitsRelease } = change;
    // There is nothing further to go back to, so a companion must not keep the service drained.
    const health = isRollingBack ? resource.health : overallHealth(resource);
    if (health === undefined || awaitsRelease) return undefined;
    return new HealthWatch(this.#host, health, change, (problem, atMs) => {
      const failing = problem instanceof CompanionError ? problem.service : resource.service;
      this.downtime.observe(problem && failing, atMs);
    });
  }

  /**
   * Rolls back and returns the error to report. The error message says which version is running
   * now.
   */
  async #rollBack(back: PendingChange, cause: unknown, change: ChangeContext): Promise<StepError> {
    const { spec, keepsVersion, isHalted } = back;
    const failure = stepError(cause);
    const { message, output } = failure;
    const { signal } = this.#host;
    // The plugin is stopping, so leave the rollback to the next start.
    if (signal.aborted) return failure;
    this.downtime.markFailed(message);
    const enter = (phase: string) => change.enter(`rolling back: ${phase}`);
    const pending = { ...back, isRollingBack: true, failure: { message, output } };
    // A rollback may skip whatever the change has not touched, so it makes up for no earlier one.
    const { startFailure } = this.#journal;
    // Record it before the drain, or a restart would resume the change that has failed.
    await this.#record(pending, change);
    try {
      // Only the plugin's stop interrupts a rollback.
      await this.#switchTo(pending, { ...change, enter, signal });
    } catch (error) {
      if (signal.aborted) return failure;
      if (hasLostOldInstance(back, this.#journal.pending)) {
        const inPlace = { ...firstTry(spec), keepsVersion, isHalted };
        return this.#rollBack(inPlace, failure, change);
      }
      const hasStarted = this.#journal.pending?.phase === 'check';
      // If the versions overlap, one of them is still serving.
      this.isUnhealthy = back.ports === undefined || hasStarted;
      // The scheduled checks take over from here.
      this.downtime.observe(undefined, this.#host.nowMs());
      const problem = stepError(error).message;
      await this.#journal.confirm(spec, hasStarted ? startFailure : problem);
      const what = spec === undefined || keepsVersion ? 'undoing it' : 'the previous version';
      const reason = `${message} (${what} also failed: ${problem})`;
      return isHalted ? new HaltedError('undo-failed', reason) : new StepError(reason, output);
    }
    await this.#journal.confirm(spec, startFailure);
    const state =
      startFailure === undefined
        ? await describeRollback(back, change.resource)
        : `${spec?.version} has still not been started`;
    const reason = `${message} (${state})`;
    if (isHalted) return new HaltedError('undone', reason);
    return spec === undefined ? new StepError(reason, output) : new RestoredError(reason, output);
  }
}

/** If the versions overlap, the old one is still running, and may never have lost its visitors. */
function backToOldPort({ phase, ports }: PendingChange): Partial<PendingChange> {
  if (ports === undefined) return {};
  return {
    phase: phase === 'spare' ? 'check' : 'activate',
    ports: { from: ports.to, to: ports.from },
  };
}

/** Whether a return to the old port has failed because nothing healthy runs there anymore. */
function hasLostOldInstance(back: PendingChange, reached: PendingChange | undefined): boolean {
  return back.ports !== undefined && back.phase !== 'spare' && reached?.phase !== 'start';
}

async function describeRollback(
  { spec, keepsVersion, phase, ports }: PendingChange,
  resource: ManagedResource,
): Promise<string> {
  if (spec !== undefined && ports !== undefined && phase === 'check')
    return `${spec.version} is still serving`;
  if (spec !== undefined)
    return keepsVersion ? `${spec.version} is running as before` : `rolled back to ${spec.version}`;
  const state = await resource.describeUndo?.().catch(() => undefined);
  return `this was the first version; ${state ?? 'it was undone'}`;
}
