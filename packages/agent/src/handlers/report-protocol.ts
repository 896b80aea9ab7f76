import { defineProtocol } from '@tserf/client';
import { z } from 'zod';
import { agentPlugin } from '../node/declared-queries.js';

/**
 * An agent truncates its own report to these limits, and rejects reports from other members that
 * exceed them.
 */
export const reportLimits = {
  plugins: 50,
  traits: 10,
  queries: 20,
  characters: 500,
};

/** Equivalent limits for one handler's counters and gauges. */
const metricLimits = { count: 100, labels: 10, characters: 100 };

const time = z.number().describe('Milliseconds since the epoch.');
const text = z.string().max(20_000);
const shortText = z.string().max(reportLimits.characters);
const metricText = z.string().max(metricLimits.characters);
const callName = z.string().regex(/^[\w.-]{1,64}$/);

function boundedRecord<Value extends z.ZodType>(value: Value, limit: number) {
  return z
    .record(metricText, value)
    .refine((record) => Object.keys(record).length <= limit, 'too many keys');
}

/** Used and total capacity of memory or a disk, in bytes. */
export const usageSchema = z
  .object({ used: z.number().nonnegative(), total: z.number().nonnegative() })
  .describe('In bytes.');

/** A summary of one node that is small enough to poll from every node. */
const nodeReportSchema = z.object({
  /** When the agent started. */
  startedAtMs: time,
  /** Load averages over 1, 5 and 15 minutes. */
  load: z.array(z.number()).max(3),
  cores: z.int(),
  /**
   * The container's memory if it has a limit, otherwise the machine's. The page cache doesn't count
   * as used.
   */
  memory: usageSchema.optional(),
  /** The file system that contains the data directory. */
  disk: usageSchema.optional(),
  /** The active plugins that have traits. */
  plugins: z
    .array(z.object({ name: callName, traits: z.array(callName).max(reportLimits.traits) }))
    .max(reportLimits.plugins),
  /** The names of the Serf queries that the node's handlers listen for. */
  queries: z.array(shortText).max(reportLimits.queries),
  /** ID of the newest entry that `timelineQuery` would return. */
  newestTimelineId: z.string().max(64).optional(),
});

export type NodeReport = z.output<typeof nodeReportSchema>;

/** The part of a handler record that a dashboard shows. */
export const handlerSummarySchema = z.object({
  name: text,
  kind: shortText,
  state: shortText.describe(
    'Handler state, as shown by `tserf handlers`: idle, running, hung, inactive, problem, …',
  ),
  problem: text.optional(),
  waiting: z.number(),
  succeeded: z.number(),
  failed: z.number(),
  timedOut: z.number(),
  dropped: z.number(),
  lastResult: shortText.optional(),
  lastResultAt: time.optional(),
  lastError: text.optional(),
  lastErrorAt: time.optional(),
  counters: boundedRecord(z.number(), metricLimits.count).describe('From `context.count`.'),
  gauges: z
    .array(
      z.object({
        name: metricText,
        value: z.number(),
        labels: boundedRecord(metricText, metricLimits.labels),
      }),
    )
    .max(metricLimits.count)
    .describe('From `context.gauge`.'),
});

const noInput = { permission: 'member', input: z.object({}) } as const;

const { queries } = defineProtocol({
  plugin: agentPlugin,
  queries: {
    report: { ...noInput, output: nodeReportSchema },
    handlers: { ...noInput, output: z.array(handlerSummarySchema).max(1_000) },
    log: { ...noInput, output: z.array(z.string().max(1_000)).max(1_000) },
  },
});

/** Asks agents for their load, memory and disk, their problems and the traits of their plugins. */
export const nodeReportQuery = queries.report;

/** Asks agents for the state of their handlers, with the counters and gauges of plugins. */
export const handlerSummariesQuery = queries.handlers;

/**
 * Asks agents for their most recent log lines, oldest first. If a node doesn't share its log,
 * the reply is a single line that says so.
 */
export const logQuery = queries.log;
