// Converts the change in progress that an earlier release has left in a journal. It then goes on like
// any change after a crash. See docs/internals/protocol/compatibility.md, "Earlier shapes".

import { z } from '@tserf/agent/plugin';
import type { Course } from './change-machine.js';
import { type Interruptions, uninterrupted } from './interruptions.js';

/** A change with flags in place of a mode and a course. */
const withFlagsSchema = z.looseObject({
  resource: z.string(),
  pending: z.looseObject({
    phase: z.enum(['spare', 'activate', 'start', 'check']),
    times: z.int(),
    isRollingBack: z.boolean(),
    keepsVersion: z.boolean().optional(),
    isHalted: z.boolean().optional(),
    attempt: z.looseObject({ specId: z.string(), step: z.string().optional() }).optional(),
    failure: z.object({ message: z.string(), output: z.string().default('') }).optional(),
  }),
});

/** A change that counts how often its phase has begun, instead of its crashes. */
const withAttemptsSchema = z.looseObject({ pending: z.looseObject({ attempts: z.int() }) });

/** The names that the phases of an overlap now have. `verify` leads to the switch. */
const overlapPhases = { spare: 'spare', activate: 'verify', start: 'companions', check: 'check' };

/** Returns any other data as it is. The result has yet to be validated. */
export function convertJournal(data: unknown): unknown {
  const withAttempts = withAttemptsSchema.safeParse(data).data;
  if (withAttempts !== undefined) {
    const { pending } = withAttempts;
    return { ...withAttempts, pending: { ...pending, ...afterAttempts(pending.attempts) } };
  }
  const withFlags = withFlagsSchema.safeParse(data).data;
  if (withFlags === undefined) return data;
  const { phase, times, attempt, spec, ports } = withFlags.pending;
  const isBeforeActivate = phase === 'spare' || (phase === 'activate' && times === 0);
  const position = ports
    ? { mode: 'overlap', phase: overlapPhases[phase], ports }
    : { mode: 'in-place', phase: isBeforeActivate ? 'drain' : phase };
  const course = courseOf(withFlags);
  return { ...withFlags, attempt, pending: { ...position, ...afterAttempts(times), course, spec } };
}

function afterAttempts(attempts: number): Interruptions {
  return { ...uninterrupted, phaseState: attempts === 0 ? 'due' : 'running' };
}

function courseOf({ resource, pending }: z.output<typeof withFlagsSchema>): Course {
  const { failure: cause, isHalted, keepsVersion, isRollingBack, attempt } = pending;
  if (cause !== undefined) {
    const from = keepsVersion ? 'restart' : 'update';
    return { direction: 'back', reason: isHalted ? 'halt' : 'failure', cause, from };
  }
  if (isRollingBack) return { direction: 'back', reason: 'undo' };
  if (attempt?.step === undefined) return { direction: 'forward', reason: 'catch-up' };
  return { direction: 'forward', reason: 'rollout', rollout: { resource, id: attempt.specId } };
}
