// See docs/internals/protocol/rollouts.md, "Migrations".

import type { Migrations } from '../desired-state/migrations.js';
import type { StepOutcome } from '../protocol/messages.js';
import type { RolloutSpec } from '../protocol/spec.js';
import { InterruptedStepError, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import type { ChangeContext } from '../switching/change-driver.js';

/**
 * Runs a prepared version's migration, unless this node knows that it has already succeeded and the
 * operator has not asked for it.
 */
export async function migrate(
  spec: RolloutSpec,
  change: ChangeContext,
  migrations: Migrations,
  node: string,
): Promise<void> {
  const { resource } = change;
  if (spec.type !== 'update') throw new StepError(`a ${spec.type} does not run migrations`);
  if (resource.migrate === undefined)
    throw new StepError('the resource no longer has a migration configured');
  if ((spec.migrateOn ?? node) !== node)
    throw new StepError(`the operator has chosen ${spec.migrateOn} for the migration`);
  if (spec.migrateOn === undefined && migrations.has(spec)) return;
  await migrations.begin(spec);
  change.enter('migrating');
  try {
    await resource.migrate(spec, change);
  } catch (error) {
    const isInterrupted = change.signal.aborted || stepError(error) instanceof InterruptedStepError;
    if (!isInterrupted) await migrations.exited(spec, { hasSucceeded: false });
    throw error;
  }
  await Promise.all([migrations.add(spec), migrations.exited(spec, { hasSucceeded: true })]);
}

/**
 * Determines the outcome of the spec's migration after an agent restart. Returns undefined if this
 * node had not started the migration.
 */
export function recoveredOutcome(
  spec: RolloutSpec,
  migrations: Migrations,
): StepOutcome | undefined {
  const { last } = migrations.of(spec.resource);
  if (last?.rollout !== spec.id) return undefined;
  if (last.hasSucceeded) return { status: 'done' };
  return {
    status: 'failed',
    reason: 'the agent stopped during the migration',
    isInterrupted: true,
  };
}
