import { type ResourceHealth, StepError, stepError } from '@tserf/rollout';

const hidden = 'The output is hidden, because it may contain a secret.';

/** Programs quote the lines that they cannot read, in any encoding. So all their output is dropped. */
export function withoutOutput(error: unknown): StepError {
  return new StepError(stepError(error).message, hidden);
}

/** The same check, which shows no output and runs no `log` command while `isHidden`. */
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
