import { type ResourceHealth, StepError, stepError } from '@tserf/rollout';

const hidden = 'The output is hidden, because it may contain a secret.';

/**
 * Drops all output from an error, because tools quote lines that they cannot parse, in any
 * encoding.
 */
export function withoutOutput(error: unknown): StepError {
  return new StepError(stepError(error).message, hidden);
}

/**
 * Wraps a check so that it shows no output and runs no `log` command while `isHidden` returns true.
 */
export function hideOutput(health: ResourceHealth, isHidden: () => boolean): ResourceHealth {
  return {
    ...health,
    check: (signal) =>
      health.check(signal).catch((error) => {
        throw isHidden() ? withoutOutput(error) : error;
      }),
    output: async (signal) => (isHidden() ? hidden : health.output(signal)),
  };
}
