// See docs/internals/protocol/rollouts.md, "Migrations".

import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import { migratedLimit, migratedSchema, versionKey } from '../protocol/migration.js';
import type { Spec } from '../protocol/spec.js';

const recordSchema = z.object({
  migrated: migratedSchema,
  /** The last migration that this node started. */
  last: z.object({ rollout: z.string(), hasExited: z.boolean() }).optional(),
});

type MigrationRecord = Readonly<z.output<typeof recordSchema>>;

/**
 * Tracks the migrations that this node has run or been notified of, whether or not their rollouts
 * succeeded.
 */
export class Migrations {
  readonly #host: RolloutHost;
  readonly #records = new Map<string, MigrationRecord>();

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  of(resource: string): MigrationRecord {
    const saved = this.#host.saved.get(savedName(resource)) ?? '';
    return this.#records.get(resource) ?? readJson(recordSchema, saved) ?? { migrated: [] };
  }

  has(spec: Spec): boolean {
    return this.of(spec.resource).migrated.includes(versionKey(spec));
  }

  /** Records that the spec's version has been migrated, on this node or another. */
  async add(spec: Spec): Promise<void> {
    if (this.has(spec)) return;
    const migrated = [...this.of(spec.resource).migrated, versionKey(spec)].slice(-migratedLimit);
    await this.#update(spec.resource, { migrated });
  }

  /**
   * Records the start of a migration. If this call rejects, the migration must not start, because
   * without the record it could run a second time after a crash.
   */
  async begin({ id, resource }: Spec): Promise<void> {
    const before = this.of(resource);
    const record = { ...before, last: { rollout: id, hasExited: false } };
    this.#records.set(resource, record);
    await this.#host.write(savedName(resource), JSON.stringify(record)).catch((error) => {
      this.#records.set(resource, { ...this.of(resource), last: before.last });
      throw error;
    });
  }

  /** Records that the migration exited on its own, successfully or not. */
  exited({ id, resource }: Spec): Promise<void> {
    return this.#update(resource, { last: { rollout: id, hasExited: true } });
  }

  /**
   * Forgets a resource's migrations. A resource may lose its data while it is not managed, so every
   * version must be migrated again afterward.
   */
  async forget(resource: string): Promise<void> {
    if (this.of(resource).migrated.length > 0) await this.#update(resource, { migrated: [] });
  }

  #update(resource: string, changes: Partial<MigrationRecord>): Promise<void> {
    const record = { ...this.of(resource), ...changes };
    this.#records.set(resource, record);
    return tryToWrite(this.#host, savedName(resource), JSON.stringify(record));
  }
}

/**
 * Returns the keys of the versions that these committed specs deploy or list as migrated, oldest
 * first.
 */
export function migratedIn(specs: readonly Spec[]): string[] {
  const keys = specs.flatMap((spec) =>
    spec.content === undefined ? [] : [...(spec.migrated ?? []), versionKey(spec)],
  );
  return [...new Set(keys.reverse())].reverse();
}

const savedName = (resource: string) => `migrations ${resource}`;
