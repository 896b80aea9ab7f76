import { leaseTtlMs, renewMs } from '@tserf/agent/experimental';
import { type StateFile, type StateFormat, z } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { resourceKey } from '../leases/keys.js';
import type { AdmissionFacts } from '../node-plan/facts.js';
import type { Impact } from '../protocol/impact.js';
import { clipOutput, clipReason } from '../protocol/limits.js';
import {
  type StepName,
  type StepOutcome,
  stepNames,
  stepOutcomeSchema,
} from '../protocol/messages.js';
import { readRolloutSpec, storedEnvelopeSchema } from '../protocol/read-spec.js';
import type { RolloutSpec } from '../protocol/spec.js';
import { InterruptedStepError, type StepError } from '../resource/resource.js';
import { HaltedError, RestoredError } from '../switching/change-errors.js';
import type { Mandate } from '../switching/change-machine.js';
import { RequestedCheck } from './requested-check.js';

/**
 * How long a node waits for its coordinator to reacquire the lease after it expires or the agent
 * restarts.
 */
const graceMs = 20_000;

/**
 * A coordinator asks about a running step twice a second. After this much silence, the node may be
 * cut off, although its lease has yet to expire.
 */
const silenceMs = renewMs;

/** Most apps start in less than `silenceMs`, so giving one traffic takes more recent contact. */
const doubtMs = 2_000;

const savedSchema = z.object({
  envelope: storedEnvelopeSchema,
  outcomes: z.partialRecord(z.enum(stepNames), stepOutcomeSchema),
  isFinished: z.boolean(),
});

export type SavedAdmission = z.output<typeof savedSchema> | undefined;

/** A node that loses an admission rejects the rollout's remaining steps, and then reconciles. */
export const admissionFormat: StateFormat<SavedAdmission> = {
  version: 1,
  kind: 'cache',
  schema: savedSchema,
  empty: undefined,
};

/**
 * The last rollout that this node admitted for a resource, with the outcomes of its steps. Persists
 * across restarts.
 */
export class Admission {
  readonly spec: RolloutSpec;
  readonly check: RequestedCheck;
  /** The steps that this node has declined, until they are sent again. */
  readonly declined = new Map<StepName, Impact>();
  readonly #host: RolloutHost;
  readonly #file: StateFile<SavedAdmission>;
  #outcomes: Partial<Record<StepName, StepOutcome>> = {};
  #isFinished = false;
  #leasedMs: number;
  #heardMs: number;

  static restore(host: RolloutHost, file: StateFile<SavedAdmission>): Admission | undefined {
    const saved = file.value;
    const spec = readRolloutSpec(saved?.envelope);
    if (saved === undefined || spec === undefined) return undefined;
    const admission = new Admission(host, file, spec);
    admission.#outcomes = saved.outcomes;
    admission.#isFinished = saved.isFinished;
    return admission;
  }

  constructor(host: RolloutHost, file: StateFile<SavedAdmission>, spec: RolloutSpec) {
    this.spec = spec;
    this.check = new RequestedCheck(host);
    this.#host = host;
    this.#file = file;
    this.#leasedMs = host.nowMs();
    this.#heardMs = host.nowMs();
  }

  /** Once a rollout is finished, the node runs no more of its steps. */
  get isFinished(): boolean {
    return this.#isFinished;
  }

  get facts(): AdmissionFacts {
    const { spec } = this;
    if (this.#isFinished) return { spec, state: 'finished', mandate: 'revoked' };
    const nowMs = this.#host.nowMs();
    const isLeased = this.#isLeased;
    const unleased = nowMs - this.#leasedMs > graceMs ? 'abandoned' : 'unleased';
    const mandate = mandateAfter(nowMs - this.#heardMs, isLeased);
    return { spec, state: isLeased ? 'leased' : unleased, mandate };
  }

  /** Call this every few seconds, or the rollout counts as abandoned as soon as its lease lapses. */
  noteLease(): void {
    if (!this.#isFinished && this.#isLeased) this.#leasedMs = this.#host.nowMs();
  }

  /** Call this when the coordinator sends a step, or asks about one. */
  noteContact(): void {
    if (this.#isLeased) this.#heardMs = this.#host.nowMs();
  }

  outcomeOf(step: StepName): StepOutcome | undefined {
    return this.#outcomes[step];
  }

  /**
   * Records a step's outcome. It is visible to readers immediately, and the promise resolves once
   * it has been saved to disk.
   */
  record(step: StepName, outcome: StepOutcome): Promise<void> {
    this.#outcomes = { ...this.#outcomes, [step]: outcome };
    // `prepare` is idempotent, so its success is not worth a disk write.
    return step === 'prepare' && outcome.status === 'done' ? Promise.resolve() : this.save();
  }

  async finish(): Promise<void> {
    if (this.#isFinished) return;
    this.#isFinished = true;
    await this.save();
  }

  async save(): Promise<void> {
    const { envelope } = this.spec;
    const saved = { envelope, outcomes: this.#outcomes, isFinished: this.#isFinished };
    await this.#file.save(saved);
  }

  get #isLeased(): boolean {
    const host = this.#host;
    return host.leases.holderOf([resourceKey(host, this.spec.resource)])?.id === this.spec.id;
  }
}

function mandateAfter(silentMs: number, isLeased: boolean): Mandate {
  if (silentMs > silenceMs + leaseTtlMs) return 'revoked';
  if (!isLeased || silentMs > silenceMs) return 'suspended';
  return silentMs > doubtMs ? 'doubtful' : 'granted';
}

/** What the coordinator needs to know about a node after a step. */
export type Aftermath = Omit<Extract<StepOutcome, { status: 'done' }>, 'status' | 'remark'>;

/** Converts a step's error, if any, to the outcome reported to the coordinator. */
export function outcomeOf(
  error: StepError | undefined,
  { impact, leftover }: Aftermath = {},
): StepOutcome {
  if (error === undefined)
    return { status: 'done', impact, leftover: leftover && clipReason(leftover) };
  return {
    status: 'failed',
    reason: clipReason(leftover === undefined ? error.message : `${error.message}; ${leftover}`),
    output: clipOutput(error.output),
    isRestored: error instanceof RestoredError,
    isInterrupted: error instanceof InterruptedStepError,
    halted: error instanceof HaltedError ? error.result : undefined,
  };
}
