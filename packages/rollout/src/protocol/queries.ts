import { z } from '@tserf/agent/plugin';
import { chunkReplySchema, chunkRequestSchema } from './file-ref.js';
import { answerSchema, digestSchema, historyEntrySchema, messageSchema } from './messages.js';
import { viewSchema } from './view.js';

/** What the rollout plugins of members, and dashboards, ask each other. */
export const rolloutQueries = {
  /** Drives rollouts and reconciliation. */
  message: { permission: 'member', input: messageSchema, output: answerSchema },
  /** Announces a digest of the sender's desired state. It is gossiped, and has no reply. */
  digest: { permission: 'member', input: digestSchema },
  /** Fetches a chunk of a file. The chunk travels as the bytes of the reply. */
  chunk: { permission: 'member', input: chunkRequestSchema, output: chunkReplySchema },
  /** The rollouts in which a member took part since `sinceMs`, oldest first. */
  history: {
    permission: 'member',
    input: z.object({ sinceMs: z.number() }),
    output: z.array(historyEntrySchema).max(1_000),
  },
  /** Not for readers: it has the output of failed steps. */
  view: { permission: 'member', input: z.object({}), output: viewSchema },
} as const;
