import { reasonOf } from '@tserf/agent/experimental';
import { assertThat } from '../host/assert.js';
import { pauseStep, type RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import type { VersionSpec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { awaitDrain } from './balancer-waits.js';
import { type ChangeContext, ChangeDriver, stopResource } from './change-driver.js';
import { DeclinedError, HaltedError, RestoredError } from './change-errors.js';
import {
  abandonmentCause,
  type Change,
  type ChangeEvent,
  type EndedChange,
  endsStopped,
  type Failure,
  firstPosition,
  isCostlyToHalt,
  type Mandate,
  type Position,
  type Recovery,
} from './change-machine.js';
import { ChangeDowntime } from './downtime.js';
import { uninterrupted } from './interruptions.js';
import type { ChangeJournal } from './journal.js';
import { foreseeImpact, impactOf, inPlace, type OverlapPlan, planOverlap } from './overlap.js';
import { type Destination, ResourceCalls } from './resource-calls.js';
import { Spare } from './spare.js';

/**
 * The head start of the inventory entry that announces a stop or a removal. A drain that arrives
 * first looks like an outage.
 */
const emptyingNoticeMs = 2_000;

interface ChangerParts {
  readonly name: string;
  readonly host: RolloutHost;
  readonly journal: ChangeJournal;
  mandateFor(change: Change): Mandate;
  isDesired(spec: VersionSpec | undefined): boolean;
  /** See `Facts.shouldBeStopped`. */
  shouldBeStopped(): boolean;
}

/**
 * Begins the changes of one resource, and records how they end. Each rejects unless it completes,
 * with a message that says what is running now.
 */
export class ResourceChanger {
  readonly downtime = new ChangeDowntime();
  readonly spare: Spare;
  readonly #parts: ChangerParts;
  readonly #host: RolloutHost;
  readonly #journal: ChangeJournal;
  readonly #calls: ResourceCalls;
  #isUnhealthy = false;
  #driver: ChangeDriver | undefined;
  /** So that a lasting problem is logged once. */
  #confirmProblem: string | undefined;

  constructor(parts: ChangerParts) {
    this.#parts = parts;
    this.#host = parts.host;
    this.#journal = parts.journal;
    this.#calls = new ResourceCalls(parts.host, parts.journal);
    this.spare = new Spare(parts.host);
  }

  /** Whether the last change left the resource without a healthy version. */
  get isUnhealthy(): boolean {
    return this.#isUnhealthy;
  }

  /** Call this when the service has since passed a check, or has been marked down. */
  noteVerdict(): void {
    this.#isUnhealthy = false;
  }

  get isCostlyToHalt(): boolean {
    return this.#driver !== undefined && isCostlyToHalt(this.#driver.change);
  }

  /** See `ChangeDriver.isSteady`. */
  get isSteady(): boolean {
    return this.#driver?.isSteady ?? false;
  }

  async uninstall(context: ChangeContext, work: (signal: AbortSignal) => Promise<void>) {
    await this.#drainForGood(context);
    context.enter('removing');
    await this.#journal.markStopped(false);
    await this.#journal.forget();
    this.#isUnhealthy = false;
    await work(context.signal);
  }

  async stop(context: ChangeContext, { drains }: { readonly drains: boolean }): Promise<void> {
    context.enter('stopping');
    const hasRelease = this.#journal.actual !== undefined || !(await context.resource.isEmpty?.());
    await (drains ? this.#drainForGood(context) : context.setSwitching(true));
    await stopResource(context);
    if (hasRelease) await this.#journal.markStopped(true);
    this.#isUnhealthy = false;
  }

  prepare(spec: VersionSpec, context: ChangeContext): Promise<void> {
    const work = () => context.resource.prepare(spec, context);
    return this.#calls.write(forwardTo(spec, context), context, work);
  }

  /** If `context.signal` aborts while the plugin keeps running, rejects with a `HaltedError`. */
  async apply(spec: VersionSpec, context: ChangeContext): Promise<void> {
    const destination = forwardTo(spec, context);
    const { confirmation, actual } = this.#journal;
    const isProven = confirmation !== undefined || this.#parts.isDesired(actual);
    // A failure returns to what runs now, unless that is from an earlier attempt at the same step.
    if (isProven && !this.#journal.awaits(context.rollout)) await this.confirm(context.resource);
    await this.prepare(spec, context).catch((error) => {
      throw context.signal.aborted ? new HaltedError('untouched') : error;
    });
    // Fail early if the disk is full. Failing later would restart the service needlessly.
    await this.#calls.requireSpace(destination);
    await this.#journal.assertWritable();
    await this.#begin(destination, context);
  }

  /** Goes back from a change that works on this node. */
  undo(to: VersionSpec | undefined, context: ChangeContext): Promise<void> {
    return this.#begin({ spec: to, course: { direction: 'back', reason: 'undo' } }, context);
  }

  /** Goes back from a change that has failed after it was completed. Always rejects. */
  revert({ message, output }: StepError, from: Recovery['from'], context: ChangeContext) {
    const spec = from === 'restart' ? this.#journal.actual : this.#journal.before;
    const cause = { message, output };
    const course = { direction: 'back', reason: 'late-failure', cause, from } as const;
    return this.#begin({ spec, course }, context);
  }

  /** Resumes a change that a stop or a crash has interrupted. */
  async resume(change: Change, context: ChangeContext): Promise<void> {
    await this.#drive(change, context, {
      type: 'restarted',
      plannedRestarts: await this.#host.restartMarkers(this.#parts.name).count(),
      isJournalOutdated: this.#journal.isOutdated,
    });
  }

  /** Makes what runs now the state that later changes go back to. Resolves to whether it has. */
  async confirm(resource: ManagedResource): Promise<boolean> {
    const { actual, startFailure, wasStopped } = this.#journal;
    try {
      // After a rollback that has not finished, the failed change may still be in effect.
      if (actual !== undefined && startFailure === undefined) await resource.confirm?.(actual);
      if (wasStopped && !(await resource.isEmpty?.())) await this.#journal.markStopped(false);
    } catch (error) {
      const problem = `${this.#parts.name}: cannot confirm ${actual?.version}: ${reasonOf(error)}`;
      if (problem !== this.#confirmProblem) this.#host.log.warn(problem);
      this.#confirmProblem = problem;
      return false;
    }
    await this.#journal.markConfirmed();
    return true;
  }

  async #drainForGood(context: ChangeContext): Promise<void> {
    const { resource } = context;
    const isEmpty = await resource.isEmpty?.();
    if (!isEmpty && resource.drainMs !== undefined)
      await pauseStep(this.#host, emptyingNoticeMs, context.signal);
    await context.setSwitching(true);
    if (!isEmpty) await awaitDrain(this.#host, resource, context);
  }

  async #begin(destination: Destination, context: ChangeContext): Promise<void> {
    const position = await this.#plan(destination, context);
    await this.#drive({ ...destination, ...position, ...uninterrupted }, context, { type: 'tick' });
  }

  async #plan({ spec, course }: Destination, context: ChangeContext): Promise<Position> {
    const { resource, mustOverlap, signal } = context;
    // There is no traffic to keep, and so no reason to ask the load balancers.
    if (endsStopped(course, this.#parts.shouldBeStopped()))
      return { mode: 'in-place', phase: 'drain' };
    const ports = course.direction === 'back' && (await this.spare.wayBack(resource, signal));
    if (ports) return { mode: 'overlap', phase: 'switch', ports };
    // Any other step belongs to a rollout that already expects a restart.
    const waiting = mustOverlap || context.isReconciling ? context : undefined;
    const possible = await planOverlap(this.#host, resource, spec, waiting);
    const plan = course.direction === 'back' ? await this.#ifRecordable(possible) : possible;
    // A step that was declined would be sent again.
    if (signal.aborted) throw new HaltedError('untouched');
    const position = firstPosition({ ports: plan.ports, mustOverlap });
    if (position !== 'declined') return position;
    const reason = 'the new version can no longer start beside the old one';
    throw new DeclinedError(reason, impactOf(resource, plan));
  }

  /** After a crash, the node would not know of an unrecorded instance, and publish a dead port. */
  async #ifRecordable(plan: OverlapPlan): Promise<OverlapPlan> {
    if (plan.ports === undefined) return plan;
    return this.#journal.assertWritable().then(
      () => plan,
      (error) => inPlace('restart', `it cannot record a second instance: ${reasonOf(error)}`),
    );
  }

  async #drive(change: Change, context: ChangeContext, event: ChangeEvent): Promise<void> {
    assertThat(this.#driver === undefined, 'a resource has one change at a time');
    const { spare, downtime } = this;
    const onHealthy = () => {
      this.#isUnhealthy = false;
    };
    const parts = { ...this.#parts, spare, downtime, onHealthy };
    const driver = new ChangeDriver(parts, change, context);
    this.#driver = driver;
    spare.replacedBy = undefined;
    try {
      const end = await driver.drive(event);
      await this.#conclude(driver.change, end, context.resource);
    } finally {
      this.#driver = undefined;
    }
  }

  async #conclude(change: Change, end: EndedChange, resource: ManagedResource): Promise<void> {
    const journal = this.#journal;
    const { spec } = change;
    // A rollback may skip whatever the change has not touched, so it makes up for no earlier one.
    const { startFailure } = journal;
    switch (end.outcome) {
      case 'completed': {
        const { confirmation } = end;
        const mayBeUndone = confirmation.due === 'after-rollout' && !journal.confirmation;
        if (mayBeUndone && change.mode === 'overlap') this.spare.replacedBy = change.ports;
        return journal.end(spec, { confirmation });
      }
      case 'orphaned':
        await journal.end(spec, {});
        throw new HaltedError(
          'undo-failed',
          `${abandonmentCause.message} (${spec?.version} is still serving)`,
        );
      case 'declined':
        await journal.drop();
        throw new DeclinedError(
          'the restart is put off, because the coordinator is silent',
          await foreseeImpact(this.#host, this.#parts.name, spec),
        );
      case 'halted':
        await journal.drop();
        throw new HaltedError('untouched');
      case 'not-begun':
        await journal.drop();
        throw new StepError(end.failure.message, end.failure.output);
      case 'rolled-back':
      case 'still-serving': {
        const state = await this.#describeReturn(spec, end, resource);
        const confirmation = end.outcome === 'rolled-back' ? now : journal.confirmation;
        await journal.end(spec, { startFailure, confirmation });
        throw returnError(spec, end.recovery, state);
      }
      case 'stopped':
        this.#isUnhealthy = false;
        if (spec !== undefined) await journal.markStopped(true);
        if (end.recovery === undefined) return journal.end(spec, { confirmation: now });
        await journal.end(spec, { startFailure, confirmation: now });
        throw returnError(spec, end.recovery, 'it is stopped again');
      case 'not-stopped': {
        const { message, output } = end.failure;
        this.#isUnhealthy = true;
        this.downtime.observe(undefined, this.#host.nowMs());
        await journal.end(spec, { startFailure: message });
        if (end.recovery === undefined)
          throw new StepError(`it has not stopped: ${message}`, output);
        throw failedReturnError(end.recovery, 'stopping it', end.failure);
      }
      case 'not-restored':
      case 'unhealthy': {
        const { from } = end.recovery;
        const hasStarted = end.outcome === 'unhealthy';
        // If the versions overlap, one of them is still serving.
        this.#isUnhealthy = change.mode === 'in-place' || hasStarted;
        // The scheduled checks take over from here.
        this.downtime.observe(undefined, this.#host.nowMs());
        await journal.end(spec, { startFailure: hasStarted ? startFailure : end.failure.message });
        const what =
          spec === undefined || from === 'restart' ? 'undoing it' : 'the previous version';
        const note = hasStarted && spec ? await noteOn(spec, resource) : undefined;
        const subject = note === undefined ? what : `${what}, ${note},`;
        throw failedReturnError(end.recovery, subject, end.failure);
      }
    }
  }

  async #describeReturn(
    spec: VersionSpec | undefined,
    end: Extract<EndedChange, { recovery: Recovery }>,
    resource: ManagedResource,
  ): Promise<string> {
    if (this.#journal.startFailure === undefined) return describeRollback(spec, end, resource);
    return `an earlier rollback to ${spec?.version} has still not finished`;
  }
}

const now = { due: 'now' } as const;

function forwardTo(spec: VersionSpec, { rollout }: ChangeContext): Destination {
  if (rollout === undefined) return { spec, course: { direction: 'forward', reason: 'catch-up' } };
  return { spec, course: { direction: 'forward', reason: 'rollout', rollout } };
}

/** The error of a change whose way back has ended in this state. */
function returnError(spec: VersionSpec | undefined, recovery: Recovery, state: string): StepError {
  const reason = `${recovery.cause.message} (${state})`;
  if (isBlameless(recovery)) return new HaltedError('undone', reason);
  return new (spec === undefined ? StepError : RestoredError)(reason, recovery.cause.output);
}

function failedReturnError(recovery: Recovery, subject: string, failure: Failure): StepError {
  const reason = `${recovery.cause.message} (${subject} also failed: ${failure.message})`;
  if (isBlameless(recovery)) return new HaltedError('undo-failed', reason);
  return new StepError(reason, recovery.cause.output);
}

function isBlameless({ reason }: Recovery): boolean {
  return reason === 'halt' || reason === 'abandonment';
}

async function describeRollback(
  spec: VersionSpec | undefined,
  { outcome, recovery }: Extract<EndedChange, { recovery: Recovery }>,
  resource: ManagedResource,
): Promise<string> {
  if (outcome === 'still-serving') return `${spec?.version} is still serving`;
  const note = await noteOn(spec, resource);
  if (spec === undefined) return `this was the first version; ${note ?? 'it was undone'}`;
  const { version } = spec;
  const state =
    recovery.from === 'restart' ? `${version} is running as before` : `rolled back to ${version}`;
  return note === undefined ? state : `${state}, but ${note}`;
}

async function noteOn(restored: VersionSpec | undefined, resource: ManagedResource) {
  const unknown = (error: unknown) => `its state is unknown: ${reasonOf(error)}`;
  return resource.describeUndo?.(restored).catch(unknown);
}
