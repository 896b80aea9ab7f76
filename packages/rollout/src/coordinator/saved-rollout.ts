import { readJson, z } from '@tserf/agent/plugin';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import { nodeSampleSchema } from '../protocol/limits.js';
import { outcomeSchema } from '../protocol/progress.js';
import { envelopeSchema } from '../protocol/spec.js';
import { migrationRecordSchema } from './migration.js';
import { participantSchema } from './participant.js';

const savedRolloutSchema = z.object({
  envelope: envelopeSchema,
  /** Deleted with this record when the rollout ends, so that nobody can sign a step or the commit later. */
  privateKey: z.string(),
  /** The verified signer. The field `by` of the spec is only what the command line claimed. */
  by: z.string(),
  /** The ID of the resource's newest committed spec when the rollout began. */
  follows: z.string().optional(),
  beganMs: z.number(),
  services: z.array(z.string()),
  unknown: nodeSampleSchema,
  nodes: z.array(participantSchema),
  stage: z.enum(['admitting', 'updating', 'undoing', 'committing']),
  /** Why it is undoing. */
  outcome: outcomeSchema.optional(),
  /** Missing if the version needs none. */
  migration: migrationRecordSchema.optional(),
  /** No node served before, so undoing the last one takes nothing away. */
  isFirstRelease: z.boolean(),
  sources: z.array(z.string()),
  isPromoted: z.boolean(),
  pausedUntilMs: z.number().optional(),
  /** How often the agent has restarted during the rollout. */
  restarts: z.int(),
  /** By the clock of this node. */
  savedMs: z.number(),
});

/** Everything that a restarted coordinator needs to continue. See docs/internals/protocol/rollouts.md, "What is on disk". */
export type SavedRollout = z.output<typeof savedRolloutSchema>;

const prefix = 'rollout ';

/** The rollouts that a restart of the agent has interrupted. */
export function savedRollouts(host: RolloutHost): SavedRollout[] {
  return [...host.saved].flatMap(([name, text]) =>
    name.startsWith(prefix) ? (readJson(savedRolloutSchema, text) ?? []) : [],
  );
}

/** Without a record, deletes it. */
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
