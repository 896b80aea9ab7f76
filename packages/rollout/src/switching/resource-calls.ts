// See docs/internals/protocol/rollouts.md, "Interrupted steps" and "A full disk".

import { pauseStep, type RolloutHost } from '../host/host.js';
import type { EngineStep } from '../host/managed-resource.js';
import { isSame } from '../protocol/spec.js';
import { InterruptedStepError, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import type { Change } from './change-machine.js';
import type { ChangeJournal } from './journal.js';

/** A supervisor that stops a whole process tree may signal a command this long before the agent. */
const stopSignalMs = 1_000;

export type Destination = Pick<Change, 'spec' | 'course'>;

/** Calls the functions of a resource that change something. */
export class ResourceCalls {
  readonly #host: RolloutHost;
  readonly #journal: ChangeJournal;

  constructor(host: RolloutHost, journal: ChangeJournal) {
    this.#host = host;
    this.#journal = journal;
  }

  /** Rejects if the function may have been cut short. */
  async run<Result>({ signal }: EngineStep, work: () => Promise<Result>): Promise<Result> {
    try {
      signal.throwIfAborted();
      const result = await work();
      signal.throwIfAborted();
      return result;
    } catch (error) {
      if (stepError(error) instanceof InterruptedStepError)
        await pauseStep(this.#host, stopSignalMs, signal);
      throw error;
    }
  }

  /** Like `run`. On the way back, the function may use the reserved disk space. */
  write<Result>(to: Destination, step: EngineStep, work: () => Promise<Result>): Promise<Result> {
    return this.run(step, this.#isWayBack(to) ? () => this.#host.withReservedSpace(work) : work);
  }

  /** Rejects if a new version would have no space for its way back. */
  async requireSpace(to: Destination): Promise<void> {
    const problem = this.#isWayBack(to) ? undefined : await this.#host.reserveSpace();
    if (problem !== undefined) throw new StepError(problem);
  }

  #isWayBack({ spec, course }: Destination): boolean {
    // A restart also applies the installed spec, which may once have been a rollback.
    const isRequested = spec?.type === 'rollback' && spec.id !== this.#journal.actual?.id;
    return course.direction === 'back' || isRequested || isSame(spec, this.#journal.before);
  }
}
