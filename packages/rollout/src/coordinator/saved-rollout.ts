import { type StateDirectory, type StateFormat, z } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { nodeSampleSchema } from '../protocol/limits.js';
import { outcomeSchema } from '../protocol/progress.js';
import { storedEnvelopeSchema } from '../protocol/read-spec.js';
import { migrationRecordSchema } from './migration.js';
import { participantSchema } from './participant.js';

const savedRolloutSchema = z.object({
  envelope: storedEnvelopeSchema,
  /**
   * The rollout's private key. It is deleted with this record when the rollout finishes, so that no
   * step or commit can be signed later.
   */
  privateKey: z.string(),
  /** The verified signer. The spec's own `by` field is only what the CLI claimed. */
  by: z.string(),
  replaces: z.array(z.string()),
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
  downtime: z.string().optional(),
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

/** The running rollouts, by ID. */
export type SavedRollouts = StateDirectory<SavedRollout | undefined>;

/**
 * Losing one is like losing the coordinator: its targets return to the desired state.
 *
 * @public Exported for the test of recorded formats.
 */
export const savedRolloutFormat: StateFormat<SavedRollout | undefined> = {
  version: 1,
  kind: 'cache',
  schema: savedRolloutSchema.optional(),
  empty: undefined,
};

export function openSavedRollouts(host: RolloutHost): Promise<SavedRollouts> {
  return host.stateDirectory('running', savedRolloutFormat);
}
