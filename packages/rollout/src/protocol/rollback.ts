import { TserfError, z } from '@tserf/agent/plugin';
import { nodeSampleSchema } from './limits.js';
import { assignmentSchema } from './spec.js';

const { version, to } = assignmentSchema.shape;

/** The arguments of a rollback, and what it would replace on which nodes. */
export const rollbackProposalSchema = z.object({
  version,
  to,
  replaces: z.array(version),
  nodes: nodeSampleSchema,
});

export type RollbackProposal = Readonly<z.output<typeof rollbackProposalSchema>>;

export const rollbackRefusalSchema = z.object({
  status: z.literal('refused'),
  reason: z.string(),
  /** The rollbacks that would be accepted instead. */
  choices: z.array(rollbackProposalSchema),
});

export type RollbackRefusal = Readonly<z.output<typeof rollbackRefusalSchema>>;

/** Thrown before signing a rollback that is ambiguous, or that has nothing to go back to. */
export class RollbackRefusedError extends TserfError {
  override readonly name = 'RollbackRefusedError';
  readonly refusal: RollbackRefusal;

  constructor(refusal: RollbackRefusal) {
    super('CONFLICT', refusal.reason);
    this.refusal = refusal;
  }
}
