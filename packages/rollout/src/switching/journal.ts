// See docs/internals/protocol/rollouts.md, "What is on disk".

import { type StateFile, type StateFormat, z } from '@tserf/agent/plugin';
import { stepNames } from '../protocol/messages.js';
import { readVersionSpec, storedVersionSchema } from '../protocol/read-spec.js';
import { isSame, type VersionSpec } from '../protocol/spec.js';
import {
  type Change,
  type Confirmation,
  inPlacePhases,
  overlapPhases,
  type RolloutRef,
  recoveryReasons,
} from './change-machine.js';
import { convertJournal } from './earlier-journals.js';
import { changingPhases, phaseStates, uninterrupted } from './interruptions.js';

/** Identifies the spec and step that a change belongs to. */
const attemptSchema = z.object({
  specId: z.string(),
  /** The rollout step. Undefined during reconciliation. */
  step: z.enum(stepNames).optional(),
  /** The number of times that this spec has already failed on this node. */
  failures: z.int(),
  /** Set if the step is that of an auxiliary resource, which restarts this one. */
  auxiliary: z.string().optional(),
});

export type Attempt = Readonly<z.output<typeof attemptSchema>>;

const rolloutSchema = z.object({ resource: z.string(), id: z.string() });

const portsSchema = z.object({ from: z.int(), to: z.int() });

const courseSchema = z.discriminatedUnion('reason', [
  z.object({
    direction: z.literal('forward'),
    reason: z.literal('rollout'),
    rollout: rolloutSchema,
  }),
  z.object({ direction: z.literal('forward'), reason: z.literal('catch-up') }),
  z.object({ direction: z.literal('back'), reason: z.literal('undo') }),
  z.object({
    direction: z.literal('back'),
    reason: z.enum(recoveryReasons),
    cause: z.object({ message: z.string(), output: z.string() }),
    from: z.enum(['update', 'restart']),
  }),
]);

const anyChangeSchema = z.object({
  course: courseSchema,
  spec: storedVersionSchema.optional(),
  phaseState: z.enum(phaseStates),
  crashes: z.partialRecord(z.enum(changingPhases), z.int()),
  usedMarkers: z.int(),
});

/** See `Change`. */
const changeSchema = z.discriminatedUnion('mode', [
  anyChangeSchema.extend({ mode: z.literal('in-place'), phase: z.enum(inPlacePhases) }),
  anyChangeSchema.extend({
    mode: z.literal('overlap'),
    phase: z.enum(overlapPhases),
    ports: portsSchema,
    isUnconfirmed: z.boolean().optional(),
  }),
]);

const confirmationSchema = z.discriminatedUnion('due', [
  z.object({ due: z.literal('now') }),
  z.object({
    due: z.literal('after-rollout'),
    rollout: rolloutSchema,
    ports: portsSchema.optional(),
  }),
]);

const journalSchema = z.object({
  resource: z.string(),
  actual: storedVersionSchema.optional(),
  before: storedVersionSchema.optional(),
  startFailure: z.string().optional(),
  wasStopped: z.boolean().optional(),
  confirmation: confirmationSchema.optional(),
  pending: changeSchema.optional(),
  attempt: attemptSchema.optional(),
});

export type SavedJournal = z.output<typeof journalSchema> | undefined;

export const journalFormat: StateFormat<SavedJournal> = {
  version: 1,
  kind: 'record',
  schema: z.preprocess(convertJournal, journalSchema),
  empty: undefined,
  remedy:
    'move it away and restart the agent, which then installs the desired version again; if specs.json is lost too, restore data_dir from a backup instead, or secrets and stops may be lost',
};

export type JournalMarker = true | undefined;

export const markerFormat: StateFormat<JournalMarker> = {
  version: 1,
  kind: 'cache',
  schema: z.literal(true),
  empty: undefined,
};

/**
 * Records what is installed, and the change in progress.
 *
 * A rollback must work even if the reserved space is used up, so that it cannot be recorded. A file
 * can still be deleted then, so the saved journal is only trusted while its marker file exists.
 */
export class ChangeJournal {
  actual: VersionSpec | undefined;
  before: VersionSpec | undefined;
  /** Why a rollback could not activate or start `actual`. Something else may still be running. */
  startFailure: string | undefined;
  /** Whether a stop has ended what ran here, and no running version has been confirmed since. */
  wasStopped: boolean;
  /** Undefined once `actual` has been confirmed. */
  confirmation: Confirmation | undefined;
  pending: Change | undefined;
  /** What `pending` belongs to. */
  attempt: Attempt | undefined;
  /** Whether the journal missed a rollback before the agent restarted, so `actual` may be wrong. */
  isOutdated: boolean;
  readonly #resource: string;
  readonly #file: StateFile<SavedJournal>;
  readonly #marker: StateFile<JournalMarker>;

  constructor(resource: string, file: StateFile<SavedJournal>, marker: StateFile<JournalMarker>) {
    const saved = file.salvaged;
    this.actual = readVersionSpec(saved?.actual);
    this.before = readVersionSpec(saved?.before);
    this.startFailure = saved?.startFailure;
    this.wasStopped = saved?.wasStopped ?? false;
    // A missed rollback may have undone the change.
    this.confirmation = marker.value && saved?.confirmation;
    this.attempt = saved?.attempt;
    this.pending = saved?.pending && {
      ...saved.pending,
      spec: readVersionSpec(saved.pending.spec),
    };
    this.isOutdated = saved !== undefined && marker.value === undefined;
    if (this.isOutdated && this.pending === undefined) this.#assumeUndone(saved?.confirmation);
    this.#resource = resource;
    this.#file = file;
    this.#marker = marker;
  }

  /** Why the journal is unreadable, in which case the installed version is unknown. */
  get problem(): string | undefined {
    return this.#file.problem;
  }

  /** The specs whose content must be retained. */
  get specs(): readonly VersionSpec[] {
    const specs = [this.actual, this.before, this.pending?.spec];
    return specs.filter((spec) => spec !== undefined);
  }

  /** Whether the last change belongs to this rollout, and has not been confirmed. */
  awaits(rollout: RolloutRef | undefined): boolean {
    return (
      this.confirmation?.due === 'after-rollout' && this.confirmation.rollout.id === rollout?.id
    );
  }

  /** Rejects if the journal cannot be written. */
  assertWritable(): Promise<void> {
    return this.#file.write(this.#saved);
  }

  /**
   * Records the next phase of a change. If that fails for a new version, rejects, because the
   * version could not be rolled back after a crash. Other write failures are only logged.
   */
  async enter(pending: Change, attempt: Attempt | undefined): Promise<void> {
    this.pending = pending;
    this.attempt = attempt;
    if (pending.course.direction === 'back') {
      const failure = await this.#file.save(this.#saved);
      await this.#mark(failure === undefined);
    } else {
      await this.#file.write(this.#saved);
      await this.#mark(true);
    }
  }

  /** Records that a change has ended with this version installed, and whether it was started. */
  async end(
    spec: VersionSpec | undefined,
    { startFailure, confirmation }: Partial<Pick<ChangeJournal, 'startFailure' | 'confirmation'>>,
  ): Promise<void> {
    if (!isSame(this.actual, spec)) {
      this.before = this.actual;
      this.actual = spec;
    }
    this.startFailure = spec && startFailure;
    this.confirmation = confirmation;
    this.pending = undefined;
    this.isOutdated = false;
    await this.#save();
  }

  /** Records that a change has ended before it had any effect. */
  async drop(): Promise<void> {
    if (this.pending === undefined) return;
    this.pending = undefined;
    await this.#file.save(this.#saved);
  }

  /** Records that another rollout of the installed version has taken over the last change. */
  async adopt(spec: VersionSpec, rollout: RolloutRef): Promise<void> {
    this.actual = spec;
    this.confirmation = { ...this.confirmation, due: 'after-rollout', rollout };
    await this.#save();
  }

  async markStopped(wasStopped: boolean): Promise<void> {
    if (wasStopped === this.wasStopped || this.problem !== undefined) return;
    this.wasStopped = wasStopped;
    await (this.isOutdated ? this.#file.save(this.#saved) : this.#save());
  }

  async markConfirmed(): Promise<void> {
    if (this.confirmation === undefined) return;
    this.confirmation = undefined;
    await this.#file.save(this.#saved);
  }

  /** Records that the installed version has been committed, by this spec. */
  async markCommitted(spec: VersionSpec): Promise<void> {
    this.actual = spec;
    // If the commit is late, the resource has kept what it needed for going back.
    this.confirmation ??= { due: 'now' };
    await this.#save();
  }

  async forget(): Promise<void> {
    this.actual = undefined;
    this.before = undefined;
    this.startFailure = undefined;
    this.confirmation = undefined;
    await this.#save();
  }

  /** With no change in progress, the missed rollback was the undo of the last change. */
  #assumeUndone(confirmation: Confirmation | undefined): void {
    const last = confirmation?.due === 'after-rollout' ? confirmation : undefined;
    const wasRestart = last !== undefined && last.rollout.id !== this.actual?.id;
    if (!wasRestart && !this.actual?.envelope.commit && this.before !== undefined)
      [this.actual, this.before] = [this.before, this.actual];
    if (last?.ports === undefined) return;
    // The resource's own records may still name the port that it has left.
    const ports = { from: last.ports.to, to: last.ports.from };
    const course = { direction: 'back', reason: 'undo' } as const;
    this.pending = {
      mode: 'overlap',
      phase: 'verify',
      ports,
      course,
      spec: this.actual,
      ...uninterrupted,
    };
  }

  async #save(): Promise<void> {
    const failure = await this.#file.save(this.#saved);
    if (failure === undefined) await this.#mark(true);
  }

  async #mark(isCurrent: boolean): Promise<void> {
    const marker = isCurrent || undefined;
    if (marker !== this.#marker.value) await this.#marker.save(marker);
  }

  get #saved(): SavedJournal {
    return {
      resource: this.#resource,
      actual: this.actual?.envelope,
      before: this.before?.envelope,
      startFailure: this.startFailure,
      wasStopped: this.wasStopped || undefined,
      confirmation: this.confirmation,
      attempt: this.pending && this.attempt,
      pending: this.pending && { ...this.pending, spec: this.pending.spec?.envelope },
    };
  }
}
