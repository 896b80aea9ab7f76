import { reasonOf } from '@tserf/agent/experimental';
import type { RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { clipReason } from '../protocol/limits.js';
import type { VersionSpec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';
import { failingCompanion } from '../switching/companions.js';

export async function throwIfRefused(resource: ManagedResource, spec: VersionSpec): Promise<void> {
  const refusal = await resource.refuses(spec);
  if (refusal !== undefined) throw new StepError(refusal);
}

/** Adds the service's last output to a failure that the coordinator has observed. */
export async function lateFailure(
  host: RolloutHost,
  resource: string,
  failure = 'became unhealthy',
) {
  const managed = host.resource(resource);
  const companion = await failingCompanion(managed, host.signal);
  const output = await (companion ?? managed)?.health?.output(host.signal).catch(reasonOf);
  return new StepError(clipReason(failure), output);
}
