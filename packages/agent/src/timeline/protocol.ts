import { defineProtocol } from '@tserf/client';
import { z } from 'zod';
import { agentPlugin } from '../node/declared-queries.js';
import { timelineEntrySchema } from '../node/timeline-protocol.js';

/** A `RecordedEntry` of any version. Events and queries are left to the dashboard, which guards their payloads. */
export const nodeEntrySchema = z.looseObject({
  at: z.number().max(8.64e15),
  kind: z.literal('node'),
  type: z.string(),
  name: z.string().optional(),
  nodes: z.array(z.string()),
});

/** Asks a client's agent for its own records, and for what the plugins of all agents have added. */
export const timelineRequest = defineProtocol({
  plugin: agentPlugin,
  requests: {
    timeline: {
      permission: 'read',
      input: z.object({ sinceMs: z.number() }),
      output: z.object({
        /** `RecordedEntry` objects, as this and other versions have written them. */
        recorded: z.array(z.unknown()),
        notes: z.array(z.object({ node: z.string(), entry: timelineEntrySchema })),
        isReadable: z.boolean(),
        /** The live or failed agents whose notes are missing. */
        silent: z.array(z.string()),
        /** How many older notes were left out. */
        omitted: z.int(),
      }),
    },
  },
}).requests.timeline;
