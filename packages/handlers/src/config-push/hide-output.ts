import { type ResourceHealth, StepError, stepError } from '@tserf/rollout';

const hidden = 'The output is hidden, because it may contain a secret.';

/**
 * Removes all command output from an error. Tools quote the lines that they cannot parse, possibly
 * in another encoding, so masking the secret would not be reliable.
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
