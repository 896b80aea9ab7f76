/*
 * What two candidates for a handler tell each other. The request and its response have one shape:
 *
 *   a ── { handler, report } ──→ b
 *     ←────── { report } ───────     or {} if b lacks the handler
 */

import { z } from 'zod';

/** These keep a report below the size limit of a request. */
export const reportLimits = {
  finished: 1_000,
  offers: 100,
  /** The encoded names and payloads of the events in one report. The largest event fits. */
  eventBytes: 13_000,
  /** The highest `concurrency`. Runs of a previous configuration beyond it aren't reported. */
  running: 1_000,
};

/** The length of the hash that identifies an event. */
export const keyLength = 11;

const key = z.string().length(keyLength);
const count = z.int().nonnegative();
const instance = z.string().max(64);

const eventSchema = z.object({ name: z.base64(), payload: z.base64().optional(), ltime: count });

/** A user event, as one candidate gives it to another. */
export type SharedEvent = z.output<typeof eventSchema>;

const answerSchema = z.enum(['has', 'lacks', 'refused', 'later', 'finished']);

/**
 * What a member says about an event that it was offered. `later` means that its backlog is full, or
 * that it knows of a third member that is running the event.
 */
export type Answer = z.output<typeof answerSchema>;

export const reportSchema = z.object({
  /** Changes when the sender restarts, or gets the handler again. */
  instance,
  /** Orders the reports of an instance, since a response can be overtaken by a request. */
  serial: count,
  ageMs: count,
  /** False once the sender has dropped the handler, and while its `where` doesn't match itself. */
  hasHandler: z.boolean(),
  /** Whether the sender takes itself for the owner. */
  isOwner: z.boolean(),
  /** For each event, how often it has been handed on, and 1 if it has started, or 0 for a claim. */
  running: z.array(z.tuple([key, count, z.literal([0, 1])])).max(reportLimits.running),
  /** A part of the sender's log of finished events, without those that the receiver has added. */
  finished: z.object({
    from: count,
    to: count,
    keys: z.array(key).max(reportLimits.finished),
    hasMore: z.boolean(),
  }),
  /** How much of the receiver's log the sender has. */
  seen: z.object({ instance, to: count }).optional(),
  /** Unfinished events that the receiver may lack. They have `event` once it has said so. */
  offers: z
    .array(z.object({ key, handOns: count, event: eventSchema.optional() }))
    .max(reportLimits.offers),
  answers: z.array(z.tuple([key, answerSchema])).max(reportLimits.offers),
});

export type Report = z.output<typeof reportSchema>;

export type Offer = Report['offers'][number];
