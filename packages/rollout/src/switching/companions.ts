// See docs/internals/protocol/rollouts.md, "Companions".

import type { ManagedResource } from '../host/managed-resource.js';
import { type ResourceHealth, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';

/** The failed check of a companion, as opposed to that of the resource's own service. */
export class CompanionError extends StepError {
  readonly service: string;

  constructor(service: string, message: string) {
    super(message);
    this.service = service;
  }
}

/** Checks a resource's companions, and returns the first one that fails. */
export async function failingCompanion(
  resource: ManagedResource | undefined,
  signal: AbortSignal,
): Promise<
  { readonly name: string; readonly reason: string; readonly health: ResourceHealth } | undefined
> {
  for (const [name, health] of resource?.companions ?? []) {
    try {
      await health.check(signal);
    } catch (error) {
      return { name, reason: `${name}: ${stepError(error).message}`, health };
    }
  }
  return undefined;
}

/** Combines the checks of a resource and its companions. The output is from the one that failed. */
export function overallHealth(resource: ManagedResource): ResourceHealth | undefined {
  const { health } = resource;
  if (health === undefined) return undefined;
  let failing = health;
  return {
    timeoutMs: health.timeoutMs,
    healthyForMs: health.healthyForMs,
    async check(signal) {
      failing = health;
      await health.check(signal);
      const companion = await failingCompanion(resource, signal);
      if (companion === undefined) return {};
      failing = companion.health;
      throw new CompanionError(companion.name, companion.reason);
    },
    keepsExiting: async (signal) => (await failing.keepsExiting?.(signal)) ?? false,
    output: (signal) => failing.output(signal),
    remedy: async (failure) => failing.remedy?.(failure),
  };
}
