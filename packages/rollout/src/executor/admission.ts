import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import { resourceKey } from '../leases/keys.js';
import { clipOutput, clipReason } from '../protocol/limits.js';
import {
  type StepName,
  type StepOutcome,
  stepNames,
  stepOutcomeSchema,
} from '../protocol/messages.js';
import { envelopeSchema, readSpec, type Spec } from '../protocol/spec.js';
import { InterruptedStepError, type StepError } from '../resource/resource.js';
import { RestoredError } from './resource-changer.js';

/**
 * How long a node waits for its coordinator to reacquire the lease after it expires or the agent
 * restarts.
 */
const graceMs = 20_000;

const savedSchema = z.object({
  envelope: envelopeSchema,
  outcomes: z.partialRecord(z.enum(stepNames), stepOutcomeSchema),
  isFinished: z.boolean(),
  lastChange: envelopeSchema.optional(),
});

const savedPrefix = 'admission ';

/** Returns the resources that had an admitted rollout when this node last started. */
export function admittedResources({ saved }: RolloutHost): readonly string[] {
  const names = [...saved.keys()].filter((name) => name.startsWith(savedPrefix));
  return names.map((name) => name.slice(savedPrefix.length));
}

/**
 * The last rollout that this node admitted for a resource, with the outcomes of its steps. Persists
 * across restarts.
 */
export class Admission {
  readonly spec: Spec;
  /**
   * The last admitted update or rollback. This is the same as `spec`, unless `spec` is a restart.
   */
  readonly lastChange: Spec | undefined;
  readonly #host: RolloutHost;
  #outcomes: Partial<Record<StepName, StepOutcome>> = {};
  #isFinished = false;
  #leasedMs: number;

  static restore(host: RolloutHost, resource: string): Admission | undefined {
    const saved = readJson(savedSchema, host.saved.get(savedPrefix + resource) ?? '');
    const spec = readSpec(saved?.envelope);
    if (saved === undefined || spec === undefined) return undefined;
    const admission = new Admission(host, spec, readSpec(saved.lastChange));
    admission.#outcomes = saved.outcomes;
    admission.#isFinished = saved.isFinished;
    return admission;
  }

  constructor(host: RolloutHost, spec: Spec, earlierChange: Spec | undefined) {
    this.spec = spec;
    this.lastChange = spec.isRestart ? earlierChange : spec;
    this.#host = host;
    this.#leasedMs = host.nowMs();
  }

  /** Once a rollout is finished, the node runs no more of its steps. */
  get isFinished(): boolean {
    return this.#isFinished;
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

  /**
   * Whether the rollout has gone too long without holding this node's lease. Must be called every
   * few seconds.
   */
  isAbandoned(): boolean {
    const host = this.#host;
    const holder = host.leases.holderOf([resourceKey(host, this.spec.resource)]);
    if (holder?.id === this.spec.id) this.#leasedMs = host.nowMs();
    return host.nowMs() - this.#leasedMs > graceMs;
  }

  save(): Promise<void> {
    const { envelope, resource, isRestart } = this.spec;
    const lastChange = isRestart ? this.lastChange?.envelope : undefined;
    const saved = { envelope, outcomes: this.#outcomes, isFinished: this.#isFinished, lastChange };
    return tryToWrite(this.#host, savedPrefix + resource, JSON.stringify(saved));
  }
}

/** Converts a step's error, if any, to the outcome reported to the coordinator. */
export function outcomeOf(error: StepError | undefined): StepOutcome {
  if (error === undefined) return { status: 'done' };
  return {
    status: 'failed',
    reason: clipReason(error.message),
    output: clipOutput(error.output),
    isRestored: error instanceof RestoredError,
    isInterrupted: error instanceof InterruptedStepError,
  };
}
