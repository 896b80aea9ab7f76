import type { RolloutHost } from '../host/host.js';
import { InterruptedStepError, type ResourceHealth } from '../resource/resource.js';

/**
 * Makes a check between rollouts say what to do if it times out. A supervisor restarts a process
 * that has exited, but not one that hangs.
 */
export function withRestartRemedy(
  health: ResourceHealth,
  { kind }: RolloutHost,
  resource: string,
): ResourceHealth {
  if (!kind.canRestart) return health;
  return {
    ...health,
    async check(signal) {
      try {
        return await health.check(signal);
      } catch (error) {
        if (!(error instanceof InterruptedStepError)) throw error;
        const reason = `${error.message}; if it hangs, run "tserf ${kind.command} restart ${resource}"`;
        throw new InterruptedStepError(reason, error.output);
      }
    },
  };
}
