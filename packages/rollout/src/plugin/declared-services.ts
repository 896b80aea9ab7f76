import { checkResultOf } from '@tserf/agent/experimental';
import type { CheckResult, Services } from '@tserf/agent/plugin';
import type { ManagedService } from '../host/host.js';
import type { ResourceHealth } from '../resource/resource.js';

/** A generous overall timeout that only serves as a fallback. Each check has its own timeout. */
const checkLimitMs = 3_600_000;

type AgentServices = Pick<Services, 'watch' | 'remove' | 'declare'>;

/**
 * Declares the services of this plugin's resources to the agent, which monitors their health
 * between rollouts.
 */
export class DeclaredServices {
  readonly #services: AgentServices;
  #watched: ReadonlySet<string> = new Set();
  /**
   * Whether a newly watched service is assumed to be up. This is true for a freshly installed
   * version, which has just passed its check. It is false right after an agent restart, when the
   * first check decides.
   */
  #assumesUp = false;

  constructor(services: AgentServices) {
    this.#services = services;
  }

  declare(services: readonly ManagedService[]): Promise<void> {
    const watched = new Set<string>();
    for (const { name, checks } of services) {
      const watch = checks[0]?.watch;
      if (watch === undefined) continue;
      watched.add(name);
      this.#services.watch(name, (signal) => combinedResult(checks, signal), {
        everyMs: watch.every,
        timeoutMs: checkLimitMs,
        failures: watch.failures,
        recoveries: watch.recoveries,
        assumeUp: this.#assumesUp,
      });
    }
    for (const name of this.#watched) if (!watched.has(name)) this.#services.remove(name);
    this.#watched = watched;
    this.#assumesUp = true;
    return this.#services.declare(
      services.map(({ checks, ...declared }) => ({
        ...declared,
        healthPath: checks.find(({ path }) => path)?.path,
      })),
    );
  }
}

async function combinedResult(
  checks: readonly ResourceHealth[],
  signal: AbortSignal,
): Promise<CheckResult> {
  const results = await Promise.all(checks.map((health) => checkResultOf(health.check(signal))));
  return (
    results.find(({ problem }) => problem !== undefined) ?? {
      warning: results.find(({ warning }) => warning !== undefined)?.warning,
      responseMs: results.find(({ responseMs }) => responseMs !== undefined)?.responseMs,
    }
  );
}
