import { ControlError } from '@tserf/agent/experimental';
import { ShellCommandError } from '@tserf/agent/plugin';
import { InterruptedStepError, StepError, stepError } from '@tserf/rollout';
import type { LogLine } from './app.js';
import { type Masker, maskerOf, mayBeCut } from './masker.js';

type SecretSets = () => Promise<readonly Readonly<Record<string, string>>[]>;

/** Keeps an app's secrets out of its output and errors. */
export class Masking {
  readonly #secrets: SecretSets;

  /** @param secrets Called for each line of a log, so it must not read from disk. */
  constructor(secrets: SecretSets) {
    this.#secrets = secrets;
  }

  /** Returns a function that replaces the secrets in a string with `***`. */
  async masker(): Promise<Masker> {
    return maskerOf((await this.#secrets()).flatMap((secrets) => Object.entries(secrets)));
  }

  /** Masks a log, in which a long line may have been split in the middle of a secret. */
  async *lines<Line extends LogLine>(log: AsyncIterable<Line>): AsyncGenerator<Line> {
    const unfinished = new Set<LogLine['process']>();
    for await (const line of log) {
      // A secret may change while the log is being followed.
      const mask = await this.masker();
      yield { ...line, text: mask(line.text, unfinished.delete(line.process)) };
      if (mayBeCut(line.text)) unfinished.add(line.process);
    }
  }

  /** Converts a command's failure into a `StepError` with secrets masked. */
  async masked<T>(command: Promise<T>): Promise<T> {
    try {
      return await command;
    } catch (error) {
      const mask = await this.masker();
      const { message, output } = stepError(error, mask);
      const Failure = isOutcomeUnknown(error) ? InterruptedStepError : StepError;
      throw new Failure(mask(message), mask(output));
    }
  }
}

function isOutcomeUnknown(error: unknown): boolean {
  if (error instanceof ShellCommandError) return error.wasKilled;
  if (error instanceof ControlError) return error.status === undefined;
  return error instanceof InterruptedStepError;
}
