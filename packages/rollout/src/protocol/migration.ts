// See docs/internals/protocol/rollouts.md, "Migrations".

import { openEnum, z } from '@tserf/agent/plugin';
import { hashOfJson } from './hash.js';
import { nameSchema } from './limits.js';

/**
 * Maximum number of migrated versions that a spec lists or a node remembers. The newest are kept.
 */
export const migratedLimit = 50;

export const versionKeySchema = z.string().regex(/^[\da-f]{16}$/);

/** The `versionKey`s of versions whose migration must not run again, oldest first. */
export const migratedSchema = z.array(versionKeySchema).max(migratedLimit);

/** Identifies a version by its name and content. */
export function versionKey({ version, content }: { version: string; content?: unknown }): string {
  return hashOfJson([version, content]).slice(0, 16);
}

/** The state of the last migration that a node has started. `interrupted` ones never finished. */
export const migratorStateSchema = openEnum(['idle', 'running', 'interrupted'], 'running');

export type MigratorState = z.output<typeof migratorStateSchema>;

export const startedMigrationSchema = z.object({
  node: nameSchema,
  /** `unknown` means that the migration was interrupted, or that its node stopped responding. */
  state: openEnum(['running', 'succeeded', 'failed', 'unknown'], 'unknown'),
});

/** A rollout's migration, once it has started, or is skipped because the version has migrated. */
export const migrationSchema = z.union([
  startedMigrationSchema,
  z.object({ state: z.literal('skipped') }),
]);

export type MigrationProgress = Readonly<z.output<typeof migrationSchema>>;
