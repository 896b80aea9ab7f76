// See docs/internals/protocol/rollouts.md, "Migrations".

import { type StateDirectory, type StateFormat, z } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { migratedLimit, migratedSchema, versionKey } from '../protocol/migration.js';
import type { VersionSpec } from '../protocol/spec.js';
import { StepError } from '../resource/resource.js';

const recordSchema = z.object({
  migrated: migratedSchema,
  /** The last migration that this node started. */
  last: z
    .object({ rollout: z.string(), hasExited: z.boolean(), hasSucceeded: z.boolean().optional() })
    .optional(),
});

type MigrationRecord = Readonly<z.output<typeof recordSchema>>;

/** @public Exported for the test of recorded formats. */
export const migrationsFormat: StateFormat<MigrationRecord> = {
  version: 1,
  kind: 'record',
  schema: recordSchema,
  empty: { migrated: [] },
  remedy:
    'move it away and restart the agent; the migration of a failed rollout may then run again',
};

/**
 * Tracks the migrations that this node has run or been notified of, whether or not their rollouts
 * succeeded.
 */
export class Migrations {
  readonly #records: StateDirectory<MigrationRecord>;

  static async open(host: RolloutHost): Promise<Migrations> {
    return new Migrations(await host.stateDirectory('migrations', migrationsFormat));
  }

  private constructor(records: StateDirectory<MigrationRecord>) {
    this.#records = records;
  }

  /** What this node knows. It is incomplete while the resource has a `problem`. */
  of(resource: string): MigrationRecord {
    return this.#records.find(resource)?.salvaged ?? migrationsFormat.empty;
  }

  /** Why a resource's record is unreadable. */
  problem(resource: string): string | undefined {
    return this.#records.find(resource)?.problem;
  }

  assertReadable(resource: string): void {
    this.#records.find(resource)?.assertReadable();
  }

  has(spec: VersionSpec): boolean {
    return this.of(spec.resource).migrated.includes(versionKey(spec));
  }

  /** Records that the spec's version has been migrated, on this node or another. */
  async add(spec: VersionSpec): Promise<void> {
    if (this.has(spec)) return;
    const migrated = [...this.of(spec.resource).migrated, versionKey(spec)].slice(-migratedLimit);
    await this.#update(spec.resource, { migrated });
  }

  /**
   * Records the start of a migration. If this call rejects, the migration must not start, because
   * without the record it could run a second time after a crash.
   */
  async begin({ id, resource }: VersionSpec): Promise<void> {
    const { last } = this.of(resource);
    const failure = await this.#update(resource, { last: { rollout: id, hasExited: false } });
    if (failure === undefined) return;
    await this.#update(resource, { last });
    throw new StepError(failure);
  }

  /** Records that the migration exited on its own, successfully or not. */
  async exited(
    { id, resource }: VersionSpec,
    { hasSucceeded }: { hasSucceeded: boolean },
  ): Promise<void> {
    await this.#update(resource, { last: { rollout: id, hasExited: true, hasSucceeded } });
  }

  /**
   * Forgets a resource's migrations. A resource may lose its data while it is not managed, so every
   * version must be migrated again afterward.
   */
  async forget(resource: string): Promise<void> {
    if (this.of(resource).migrated.length > 0) await this.#update(resource, { migrated: [] });
  }

  #update(resource: string, changes: Partial<MigrationRecord>): Promise<string | undefined> {
    return this.#records.file(resource).save({ ...this.of(resource), ...changes });
  }
}

/**
 * Returns the keys of the versions that these committed specs deploy or list as migrated, oldest
 * first.
 */
export function migratedIn(specs: readonly VersionSpec[]): string[] {
  const keys = specs.flatMap((spec) => [...(spec.migrated ?? []), versionKey(spec)]);
  return [...new Set(keys.reverse())].reverse();
}
