// See docs/internals/protocol/rollouts.md, "Migrations".

import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import { migratedLimit, migratedSchema, versionKey } from '../protocol/migration.js';
import type { Spec } from '../protocol/spec.js';

const recordSchema = z.object({
  migrated: migratedSchema,
  /** The last migration that this node has started. */
  last: z.object({ rollout: z.string(), hasExited: z.boolean() }).optional(),
});

type MigrationRecord = Readonly<z.output<typeof recordSchema>>;

/** The migrations that this node has run or was told of, whether or not their rollouts have succeeded. */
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

  /** Notes that the spec's version has migrated, here or elsewhere. */
  async add(spec: Spec): Promise<void> {
    if (this.has(spec)) return;
    const migrated = [...this.of(spec.resource).migrated, versionKey(spec)].slice(-migratedLimit);
    await this.#update(spec.resource, { migrated });
  }

  /** Rejects if the record cannot be written. The migration must not start then, because it could run again after a crash. */
  async begin({ id, resource }: Spec): Promise<void> {
    const before = this.of(resource);
    const record = { ...before, last: { rollout: id, hasExited: false } };
    this.#records.set(resource, record);
    await this.#host.write(savedName(resource), JSON.stringify(record)).catch((error) => {
      this.#records.set(resource, { ...this.of(resource), last: before.last });
      throw error;
    });
  }

  /** Notes that the migration has exited by itself, with or without success. */
  exited({ id, resource }: Spec): Promise<void> {
    return this.#update(resource, { last: { rollout: id, hasExited: true } });
  }

  /** A resource that is no longer managed may lose its data, so each version migrates again. */
  async forget(resource: string): Promise<void> {
    if (this.of(resource).migrated.length > 0) await this.#update(resource, { migrated: [] });
  }

  #update(resource: string, changes: Partial<MigrationRecord>): Promise<void> {
    const record = { ...this.of(resource), ...changes };
    this.#records.set(resource, record);
    return tryToWrite(this.#host, savedName(resource), JSON.stringify(record));
  }
}

/** The keys of the versions that these committed specs lead to or list, oldest first. */
export function migratedIn(specs: readonly Spec[]): string[] {
  const keys = specs.flatMap((spec) =>
    spec.content === undefined ? [] : [...(spec.migrated ?? []), versionKey(spec)],
  );
  return [...new Set(keys.reverse())].reverse();
}

const savedName = (resource: string) => `migrations ${resource}`;
