// See docs/internals/protocol/rollouts.md, "Migrations".

import { z } from '@tserf/agent/plugin';
import { hashOfJson } from './hash.js';
import { nameSchema } from './limits.js';

/** How many versions a spec lists as migrated, and how many migrations a node remembers. The newest are kept. */
export const migratedLimit = 50;

export const versionKeySchema = z.string().regex(/^[\da-f]{16}$/);

/** Versions that must not migrate again, as `versionKey`s, oldest first. */
export const migratedSchema = z.array(versionKeySchema).max(migratedLimit);

/** Identifies a version with its content. */
export function versionKey({ version, content }: { version: string; content?: unknown }): string {
  return hashOfJson([version, content]).slice(0, 16);
}

/** The migration of a rollout, once it has been started. */
export const migrationSchema = z.object({
  node: nameSchema,
  /** `unknown`: it was interrupted, or its node has stopped answering. */
  state: z.enum(['running', 'succeeded', 'failed', 'unknown']),
});

export type MigrationProgress = Readonly<z.output<typeof migrationSchema>>;
