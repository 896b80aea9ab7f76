import { reasonOf } from '@tserf/agent/experimental';
import type { RolloutHost } from '../host/host.js';
import { ownerOf } from '../protocol/auxiliary.js';
import { clipReason } from '../protocol/limits.js';
import { ContentUnavailableError, StepError } from '../resource/resource.js';
import { failingCompanion } from '../switching/companions.js';

/** Adds the remedy to an error that retrying may never cure. */
export function withRemedy<Failure>(
  kind: RolloutHost['kind'],
  resource: string,
  error: Failure,
): Failure | ContentUnavailableError {
  // Auxiliary resources have their own commands.
  const isAuxiliary = ownerOf(kind, resource) !== undefined;
  if (isAuxiliary || !(error instanceof ContentUnavailableError)) return error;
  return new ContentUnavailableError(
    `${error.message}; unless a member that has it comes back, send it again with "tserf ${kind.command}"`,
  );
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
