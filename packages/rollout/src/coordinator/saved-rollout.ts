import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import { nodeSampleSchema } from '../protocol/limits.js';
import { outcomeSchema } from '../protocol/progress.js';
import { envelopeSchema } from '../protocol/spec.js';
import { migrationRecordSchema } from './migration.js';
import { participantSchema } from './participant.js';

const savedRolloutSchema = z.object({
  envelope: envelopeSchema,
  /**
   * The rollout's private key. It is deleted with this record when the rollout finishes, so that no
   * step or commit can be signed later.
   */
  privateKey: z.string(),
  /** The verified signer. The spec's own `by` field is only what the CLI claimed. */
  by: z.string(),
  /** The ID of the resource's newest committed spec when the rollout started. */
  follows: z.string().optional(),
  beganMs: z.number(),
  services: z.array(z.string()),
  unknown: nodeSampleSchema,
  nodes: z.array(participantSchema),
  stage: z.enum(['admitting', 'updating', 'undoing', 'committing']),
  /** Why the rollout is being undone. */
  outcome: outcomeSchema.optional(),
  /** Undefined if the version needs no migration. */
  migration: migrationRecordSchema.optional(),
  /**
   * Whether no node was serving before the rollout. If so, even the last serving node can safely be
   * rolled back.
   */
  isFirstRelease: z.boolean(),
  sources: z.array(z.string()),
  isPromoted: z.boolean(),
  pausedUntilMs: z.number().optional(),
  /** The number of agent restarts during the rollout. */
  restarts: z.int(),
  /** When the record was saved, according to this node's clock. */
  savedMs: z.number(),
});

/**
 * Everything that a restarted coordinator needs to continue. See
 * docs/internals/protocol/rollouts.md, "What is on disk".
 */
export type SavedRollout = z.output<typeof savedRolloutSchema>;

const prefix = 'rollout ';

/** Returns the rollouts that were interrupted by an agent restart. */
export function savedRollouts(host: RolloutHost): SavedRollout[] {
  return [...host.saved].flatMap(([name, text]) =>
    name.startsWith(prefix) ? (readJson(savedRolloutSchema, text) ?? []) : [],
  );
}

/** Saves a rollout's record, or deletes it if `record` is undefined. */
export function saveRollout(host: RolloutHost, id: string, record?: SavedRollout): Promise<void> {
  return tryToWrite(host, prefix + id, record && JSON.stringify(record));
}

/** Like `saveRollout`, but rejects if the record cannot be written. */
export function saveRolloutOrFail(
  host: RolloutHost,
  id: string,
  record: SavedRollout,
): Promise<void> {
  return host.write(prefix + id, JSON.stringify(record));
}
