// This is separate from timeline.ts, which every agent loads, because it needs zod.

import { defineProtocol } from '@tserf/client';
import { z } from 'zod';
import { openEnum } from '../system/open-enum.js';
import { agentPlugin } from './declared-queries.js';
import { kept, levels, limits, type TimelineEntry } from './timeline.js';

const text = z.string().max(limits.text);

/** Validates a `TimelineEntry`. */
export const timelineEntrySchema = z.object({
  id: z.string().regex(/^[\da-f]{16}$/),
  atMs: z.int().nonnegative().max(8.64e15),
  handler: text,
  title: text,
  level: openEnum(levels, 'warning'),
  nodes: z.array(text).max(limits.nodes),
  by: text.optional(),
  details: z
    .record(text, z.string().max(limits.detailText))
    .refine((details) => Object.keys(details).length <= limits.details, 'too many details'),
}) satisfies z.ZodType<TimelineEntry>;

/** Asks agents for the recent timeline entries of their plugins, oldest first. */
export const timelineQuery = defineProtocol({
  plugin: agentPlugin,
  queries: {
    timeline: {
      permission: 'member',
      input: z.object({ sinceMs: z.number().default(0) }),
      output: z.array(timelineEntrySchema).max(kept.entries),
    },
  },
}).queries.timeline;
