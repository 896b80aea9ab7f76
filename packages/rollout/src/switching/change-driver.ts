import { propagationMs } from '@tserf/agent/experimental';
import { alongside, forever } from '../host/alongside.js';
import { pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep, ManagedResource } from '../host/managed-resource.js';
import type { VersionSpec } from '../protocol/spec.js';
import { type ResourceHealth, type Restoration, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { awaitRouting, type Drain } from './balancer-waits.js';
import {
  awaitsPools,
  type Change,
  type ChangeEvent,
  type EndedChange,
  hasTraffic,
  isRecovery,
  isUntouched,
  isWatchedAlongside,
  type Mandate,
  nextChange,
  type RolloutRef,
} from './change-machine.js';
import { CompanionError, overallHealth } from './companions.js';
import type { ChangeDowntime } from './downtime.js';
import { checkMs, HealthWatch, passes } from './health-watch.js';
import { begin, clearsMarkers } from './interruptions.js';
import type { Attempt, ChangeJournal } from './journal.js';
import { ResourceCalls } from './resource-calls.js';
import { overlapOf, type Spare } from './spare.js';

/** How soon a running phase notices that its mandate has changed, or that a stop has arrived. */
const tickMs = 250;

/** The resource being changed, and the context passed to its functions. */
export interface ChangeContext extends EngineStep {
  readonly resource: ManagedResource;
  readonly attempt?: Attempt | undefined;
  /** Undefined if the node changes on its own. */
  readonly rollout: RolloutRef | undefined;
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
   * been notified, also of the service's port.
   */
  setSwitching(isSwitching: boolean): Promise<void>;
}

interface DriverParts {
  readonly name: string;
  readonly host: RolloutHost;
  readonly journal: ChangeJournal;
  readonly spare: Spare;
  readonly downtime: ChangeDowntime;
  mandateFor(change: Change): Mandate;
  shouldBeStopped(): boolean;
  /** Called when the version has passed its first check. */
  onHealthy(): void;
}

type OverlappingChange = Extract<Change, { mode: 'overlap' }>;

/** The I/O shell of the change machine, for one change. */
export class ChangeDriver {
  change: Change;
  /** Whether the change is only being watched, the load balancers use it, and its checks pass. */
  isSteady = false;
  readonly #parts: DriverParts;
  readonly #host: RolloutHost;
  readonly #context: ChangeContext;
  readonly #calls: ResourceCalls;
  /** When this agent gave the version its traffic. After a reboot, it may still be starting. */
  #servingSinceMs: number | undefined;
  /** When the wait for its first passing check began. That wait may span two phases. */
  #startingSinceMs: number | undefined;

  constructor(parts: DriverParts, change: Change, context: ChangeContext) {
    this.change = change;
    this.#parts = parts;
    this.#host = parts.host;
    this.#context = context;
    this.#calls = new ResourceCalls(parts.host, parts.journal);
  }

  /** Performs phases until the change ends. Rejects if the plugin stops before then. */
  async drive(event: ChangeEvent): Promise<EndedChange> {
    let next = this.#after(event);
    while (!('outcome' in next)) {
      if (next.course !== this.change.course) {
        this.#servingSinceMs = undefined;
        this.#startingSinceMs = undefined;
      }
      this.change = next;
      next = this.#after({ type: 'tick' });
      if (next === this.change) next = await this.#runPhase();
    }
    return next;
  }

  #after(event: ChangeEvent): Change | EndedChange {
    const { journal, spare, mandateFor, shouldBeStopped } = this.#parts;
    // A stop of the plugin decides nothing. The next start resumes the change.
    this.#host.signal.throwIfAborted();
    const mandate = this.#context.signal.aborted ? 'halted' : mandateFor(this.change);
    return nextChange(this.change, event, {
      mandate,
      installed: journal.actual,
      hasCompanions: this.#hasCompanions,
      hasMoved: spare.hasMoved,
      shouldBeStopped: shouldBeStopped(),
    });
  }

  get #hasCompanions(): boolean {
    return this.#context.resource.startCompanions !== undefined && this.change.spec !== undefined;
  }

  /** Runs the phase until it ends or the machine leaves it, and returns the next state. */
  async #runPhase(): Promise<Change | EndedChange> {
    const { course, phaseState } = this.change;
    const { enter } = this.#context;
    const { signal } = course.direction === 'forward' ? this.#context : this.#host;
    const prefix = isRecovery(course) ? 'rolling back: ' : '';
    const context = {
      ...this.#context,
      enter: (phase: string) => enter(prefix + phase),
      isResuming: phaseState === 'interrupted',
    };
    if (isRecovery(course)) this.#parts.downtime.markFailed(course.cause.message);
    try {
      await this.#record();
      return await alongside(
        signal,
        async (signal) => {
          const result = await this.#perform(this.change, { ...context, signal });
          return this.#after({ type: result ?? 'done' });
        },
        (signal) =>
          alongside(
            signal,
            (signal) => this.#untilLeft(signal),
            (signal) => this.#noteLateMove(signal),
          ),
      );
    } catch (error) {
      if (signal.aborted) return this.#after({ type: 'tick' });
      const { message, output } = stepError(error);
      return this.#after({ type: 'failed', failure: { message, output } });
    } finally {
      this.isSteady = false;
    }
  }

  async #untilLeft(signal: AbortSignal): Promise<Change | EndedChange> {
    for (;;) {
      await pauseStep(this.#host, tickMs, signal);
      const next = this.#after({ type: 'tick' });
      if (next !== this.change) return next;
    }
  }

  /** A pool that was silent during `switch` may still follow. Its port then serves, and must stay. */
  async #noteLateMove(signal: AbortSignal): Promise<never> {
    const { spare } = this.#parts;
    const step = { ...this.#context, signal, enter() {} };
    while (awaitsPools(this.change, spare)) await spare.awaitMove(step.resource, step);
    return forever(signal);
  }

  /** Records that the phase is about to run, and takes that back if the plugin stops meanwhile. */
  async #record(): Promise<void> {
    const { host, journal, name } = this.#parts;
    const { change } = this;
    const begun = begin(change);
    if (isUntouched(begun)) return;
    // A rollback that cannot be recorded starts over after each restart. Only its markers keep it
    // from restarting the agent forever.
    const needsMarkers = change.course.direction === 'back' && journal.isOutdated;
    if (clearsMarkers(change) && !needsMarkers) await host.restartMarkers(name).clear();
    await journal.enter(begun, this.#context.attempt);
    if (host.signal.aborted) await journal.enter(change, this.#context.attempt);
    host.signal.throwIfAborted();
    this.change = begun;
  }

  async #perform(change: Change, step: ChangeContext): Promise<Restoration> {
    switch (change.phase) {
      case 'drain':
        return this.#drain(step);
      case 'activate':
        return this.#activate(change, step);
      case 'start':
        return this.#start(change, step);
      case 'stop':
        return this.#stop(step);
      case 'spare':
        return this.#startSpare(change, step);
      case 'verify':
        return this.#parts.spare.verify(step.resource, change.ports.to, step, change.course);
      case 'switch':
        return this.#switch(change, step);
      case 'withdraw':
        return this.#withdraw(change, step);
      case 'companions':
        return this.#watched(step, (step) => this.#startCompanions(change, step));
      case 'check':
      case 'recheck':
      case 'stay':
        return this.#check(change, step);
      case 'watch':
        return this.#watch(change, step);
      case 'hold':
      case 'linger':
        step.enter('waiting for the coordinator');
        return this.#watched(step, ({ signal }) => forever(signal));
    }
  }

  /** The later phases repeat this, because an agent that has restarted must drain again. */
  async #drain(step: ChangeContext): Promise<void> {
    await step.setSwitching(true);
    await step.drain.wait(step.resource, step);
  }

  async #activate(change: Change, step: ChangeContext): Promise<Restoration> {
    const { resource } = step;
    await this.#drain(step);
    return this.#calls.write(change, step, () =>
      change.course.direction === 'forward'
        ? resource.activate(requiredVersionOf(change), step)
        : resource.restore(change.spec, step),
    );
  }

  async #start(change: Change, step: ChangeContext): Promise<void> {
    const { host, name, downtime } = this.#parts;
    const { resource } = step;
    await this.#drain(step);
    const beganMs = host.nowMs();
    try {
      await this.#calls.run(step, () => resource.start(change.spec, this.#withMarkers(step)));
    } catch (error) {
      // A service that needs no drain usually survives a failed reload, so only its check can tell.
      if (resource.drainMs !== undefined) downtime.observe(resource.service, beganMs);
      // Ignore the failure if the service has no release yet. There may be nothing to reload, and
      // failing would block the first release, which waits for this change.
      if (!step.awaitsRelease || step.signal.aborted) throw error;
      const { message } = stepError(error);
      host.log.warn(`${name}: ${message} (ignored until ${resource.service} has a release)`);
    }
    await this.#calls.requireSpace(change);
  }

  async #stop(step: ChangeContext): Promise<void> {
    await this.#drain(step);
    await this.#calls.run(step, () => stopResource(step));
  }

  #startSpare(change: OverlappingChange, step: ChangeContext): Promise<void> {
    const operation = change.course.direction === 'forward' ? 'startSpare' : 'restoreSpare';
    this.#parts.spare.markNew();
    return this.#calls.write(change, step, () =>
      overlapOf(step.resource)[operation](requiredVersionOf(change), change.ports.to, step),
    );
  }

  async #switch({ ports, course }: OverlappingChange, step: ChangeContext): Promise<void> {
    const { spare } = this.#parts;
    const { resource } = step;
    if (resource.port !== ports.to) {
      if (step.isResuming) await spare.verify(resource, ports.to, step, course);
      this.#servingSinceMs = this.#host.nowMs();
    }
    await this.#swap(course.direction === 'forward' ? 'switchTo' : 'switchBack', ports.to, step);
    const problem = await this.#watched(step, (step) => spare.awaitMove(resource, step));
    // A recovery has nowhere else to go. Both instances run until the pool has moved.
    if (problem !== undefined && !isRecovery(course))
      throw new StepError(`the traffic did not move to port ${ports.to}: ${problem}`);
  }

  async #withdraw(change: OverlappingChange, step: ChangeContext): Promise<void> {
    const { spare, journal } = this.#parts;
    await spare.verify(step.resource, change.ports.from, step, change.course);
    await this.#swap('switchBack', change.ports.from, step);
    // A worker that has started since the switch, as after a reboot, runs the new version.
    await this.#startCompanions({ ...change, spec: journal.actual }, step);
  }

  async #swap(operation: 'switchTo' | 'switchBack', port: number, step: ChangeContext) {
    this.#parts.spare.markUsed();
    await this.#calls.write(this.change, step, () =>
      overlapOf(step.resource)[operation](port, step),
    );
    await step.setSwitching(false);
  }

  async #startCompanions(change: Change, step: ChangeContext): Promise<void> {
    await this.#calls.run(step, async () =>
      step.resource.startCompanions?.(requiredVersionOf(change), this.#withMarkers(step)),
    );
    await this.#calls.requireSpace(change);
  }

  async #check(change: Change, step: ChangeContext): Promise<void> {
    const watch = (await this.#isCheckable(step)) ? this.#overallWatch(step) : undefined;
    // The time that the workers get to start doesn't apply to the service beside them.
    const isServing =
      !isRecovery(change.course) && (change.mode === 'overlap' || this.#hasCompanions);
    if (watch !== undefined && isServing) await this.#untilStarted(step);
    await watch?.untilHealthy({ isServing });
    this.#parts.onHealthy();
  }

  async #watch({ course, mode }: Change, step: ChangeContext): Promise<void> {
    step.drain.end();
    await step.setSwitching(false);
    if (mode === 'in-place') this.#servingSinceMs ??= this.#host.nowMs();
    if (!(await this.#isCheckable(step))) return;
    const watch = this.#overallWatch(step);
    const routing = await this.#awaitRouting(step, watch);
    const isInUse = (passedMs: number) =>
      routing === 'used' || (routing === 'unknown' && passedMs >= propagationMs);
    await watch?.staysHealthy(step.resource.health?.healthyForMs ?? 0, (passedMs) => {
      this.isSteady = passedMs !== undefined && isInUse(passedMs) && !isRecovery(course);
    });
    this.isSteady = false;
    await this.#awaitRouting(step, watch);
  }

  /** Does a phase's work. If the machine has it watched, a verdict against the service stops it. */
  #watched<Result>(step: ChangeContext, work: (step: ChangeContext) => Promise<Result>) {
    return alongside(
      step.signal,
      (signal) => work({ ...step, signal }),
      async (signal) => {
        const watching = { ...step, signal, enter() {} };
        // Most of these phases have nothing to wait for, and a check may be expensive.
        await pauseStep(this.#host, tickMs, signal);
        if (isWatchedAlongside(this.change)) return this.#untilUnhealthy(watching);
        if (isRecovery(this.change.course)) await this.#noteRecovery(watching);
        return forever(signal);
      },
    );
  }

  /** The downtime ends with the first passing check, and not with the wait for the workers. */
  async #noteRecovery({ resource, signal }: ChangeContext): Promise<void> {
    while (!(await passes(resource.health, signal))) await pauseStep(this.#host, checkMs, signal);
    this.#parts.downtime.observe(undefined, this.#host.nowMs());
  }

  async #untilUnhealthy(step: ChangeContext): Promise<never> {
    await this.#untilStarted(step);
    const watch = this.#healthWatch(step.resource.health, step);
    for (;;) {
      await watch?.staysHealthy(0);
      await pauseStep(this.#host, checkMs, step.signal);
      if (hasTraffic(this.change)) await this.#awaitRouting(step, watch);
    }
  }

  /** Waits for the service's first passing check, unless this agent has already seen one. */
  async #untilStarted(step: ChangeContext): Promise<void> {
    if (this.#servingSinceMs !== undefined) return;
    const { health, overlap } = step.resource;
    const watch = this.#healthWatch(health, step);
    // After a reboot, both instances are starting. The visitors don't wait long for the slower one.
    if (this.change.mode === 'overlap')
      return watch?.untilHealthy({ alternative: overlap?.spare?.health });
    this.#startingSinceMs ??= this.#host.nowMs();
    await watch?.untilHealthy({ beganMs: this.#startingSinceMs });
    this.#servingSinceMs = this.#host.nowMs();
  }

  #awaitRouting(step: ChangeContext, watch: HealthWatch | undefined) {
    return awaitRouting(this.#host, step.resource, step, {
      checkHealth: async () => watch?.staysHealthy(0),
      // The pools had nothing against the old port. After a reboot, however, they may just not have
      // seen the service come back.
      isRejectionFinal: this.change.mode === 'overlap' && this.#servingSinceMs !== undefined,
    });
  }

  /** Undoing the first version may leave nothing to check. */
  async #isCheckable({ resource, awaitsRelease }: ChangeContext): Promise<boolean> {
    if (awaitsRelease) return false;
    return this.change.spec !== undefined || !(await resource.isEmpty?.());
  }

  #overallWatch(step: ChangeContext): HealthWatch | undefined {
    // There is nothing further to go back to, so a companion must not keep the service drained.
    const isBack = this.change.course.direction === 'back';
    return this.#healthWatch(isBack ? step.resource.health : overallHealth(step.resource), step);
  }

  #healthWatch(health: ResourceHealth | undefined, step: ChangeContext): HealthWatch | undefined {
    if (health === undefined) return undefined;
    return new HealthWatch(this.#host, health, step, {
      direction: this.change.course.direction,
      servingSinceMs: this.#servingSinceMs,
      observe: (problem, atMs) => {
        const failing = problem instanceof CompanionError ? problem.service : step.resource.service;
        this.#parts.downtime.observe(problem && failing, atMs);
      },
    });
  }

  #withMarkers(step: ChangeContext): ChangeContext {
    const markers = this.#host.restartMarkers(this.#parts.name);
    const { direction } = this.change.course;
    return { ...step, restartMarkerOf: (command) => markers.pathOf(`${direction} ${command}`) };
  }
}

export async function stopResource({ resource, enter, signal }: ChangeContext): Promise<void> {
  enter('stopping');
  await resource.stop?.(signal);
  if (!(await resource.isEmpty?.())) throw new StepError('something that it runs is still there');
}

function requiredVersionOf({ spec }: Change): VersionSpec {
  if (spec === undefined) throw new StepError('there is no version to start');
  return spec;
}
