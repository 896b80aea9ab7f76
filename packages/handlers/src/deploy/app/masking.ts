import { ControlError, ShellCommandError } from '@tserf/agent/plugin';
import { InterruptedStepError, StepError, stepError } from '@tserf/rollout';

/**
 * Shorter values are not masked, because doing so would garble the output and make the value easy
 * to guess.
 */
const minMaskedLength = 4;

/** Keeps an app's secrets out of its output and errors. */
export class Masking {
  readonly #values: () => Promise<readonly string[]>;

  /** @param values Called for each line of a log, so it must not read from disk. */
  constructor(values: () => Promise<readonly string[]>) {
    this.#values = values;
  }

  /** Returns a function that replaces the secrets in a string with `***`. */
  async masker(): Promise<(text: string) => string> {
    // Output is processed line by line, so mask each line of a multiline value such as a private
    // key.
    const lines = new Set((await this.#values()).flatMap((value) => value.split(/\r?\n/)));
    const longestFirst = [...lines]
      .filter((line) => line.length >= minMaskedLength)
      .sort((one, other) => other.length - one.length);
    return (text) => longestFirst.reduce((rest, line) => rest.replaceAll(line, '***'), text);
  }

  /** Converts a command's failure into a `StepError` with secrets masked. */
  async masked<T>(command: Promise<T>): Promise<T> {
    try {
      return await command;
    } catch (error) {
      const { message, output } = stepError(error);
      const mask = await this.masker();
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
