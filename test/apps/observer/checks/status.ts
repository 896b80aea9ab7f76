// Compares what `tserf status` said with what visitors saw.
import { withModels } from '../model.ts';
import {
  entrance,
  outagesIn,
  overlap,
  type Span,
  type StatusSample,
  seconds,
  type Timeline,
  visitsTo,
} from '../timeline.ts';
import {
  recoveryMs,
  rolloutDetectionMs,
  starvedSlowdown,
  statusDelayMs,
} from './detection-times.ts';

/** When visitors get only errors, `tserf status` fails within `statusDelayMs`, and counts no node as serving. */
export function unreportedOutages(timeline: Timeline): string[] {
  return longOutages(timeline).flatMap(({ startMs, samples }) => {
    const wrong = samples.find(({ serving, exitCode }) => serving > 0 || exitCode === 0);
    if (wrong === undefined) return [];
    const { via, headline, serving, exitCode } = wrong;
    return `after ${seconds(wrong.startMs - startMs)} of errors, status on ${via} said "${headline}" (${serving} serving, exit ${exitCode})`;
  });
}

/**
 * While every visitor gets an answer, `tserf status` doesn't say that the app is down. That it can't
 * tell takes a fault, or a command that is still running.
 */
export function falseAlarms(timeline: Timeline): string[] {
  const failed = visitsTo(timeline, entrance).filter(({ answer }) => !answer);
  const recordedMs = timeline.episodes.at(-1)?.endMs ?? 0;
  const wrong = timeline.statuses.find((sample) => {
    const span = { startMs: sample.startMs - statusDelayMs, endMs: sample.endMs + recoveryMs };
    if (sample.verdict === 'up' || span.endMs > recordedMs) return false;
    const mayDoubt = timeline.episodes.some(
      ({ fault, output }) => overlap(fault, span) || overlap(output, sample),
    );
    if (sample.verdict === 'unknown' && mayDoubt) return false;
    return !failed.some(({ atMs }) => atMs >= span.startMs && atMs <= span.endMs);
  });
  return wrong ? [`no request failed, but status on ${wrong.via} said "${wrong.headline}"`] : [];
}

/** Returns the outages that `status` had time to notice, and what it said once that time was up. */
export function longOutages(timeline: Timeline): { startMs: number; samples: StatusSample[] }[] {
  // There is no site until the first episode has deployed it.
  const span = { startMs: timeline.episodes[0]?.endMs ?? Infinity, endMs: Infinity };
  const stopped = withModels(timeline).filter(
    ({ before, after }) => before.isStopped || after.isStopped,
  );
  return outagesIn(visitsTo(timeline, entrance, span)).flatMap(({ startMs, endMs }) => {
    if (stopped.some(({ episode }) => overlap(episode, { startMs, endMs }))) return [];
    const slowdown = slowdownDuring(timeline, { startMs, endMs });
    const noticedMs = startMs + Math.max(statusDelayMs, rolloutDetectionMs * slowdown);
    const recoveringMs = endMs - recoveryMs * slowdown;
    const samples = timeline.statuses.filter(
      (sample) => sample.startMs >= noticedMs && sample.endMs <= recoveringMs,
    );
    return samples.length > 0 ? { startMs, samples } : [];
  });
}

function slowdownDuring({ episodes }: Timeline, span: Span): number {
  const isStarved = episodes.some(
    ({ fault }) => fault?.type === 'starve-agent' && overlap(fault, span),
  );
  return isStarved ? starvedSlowdown : 1;
}
