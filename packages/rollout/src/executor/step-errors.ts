import { reasonOf } from '@tserf/agent/experimental';
import type { RolloutHost } from '../host/host.js';
import { clipReason } from '../protocol/limits.js';
import { StepError } from '../resource/resource.js';
import { failingCompanion } from '../switching/companions.js';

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
