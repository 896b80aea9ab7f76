// Compares what `tserf status` said with what visitors saw.
import { hitsAgents } from '../episode.ts';
import { modelOf, withModels } from '../model.ts';
import {
  entrance,
  outagesIn,
  type Span,
  type StatusSample,
  seconds,
  type Timeline,
  visitsTo,
} from '../timeline.ts';
import { recoveryMs, rolloutDetectionMs, starvedSlowdown, statusDelayMs } from '../timing.ts';

/** When visitors get only errors, `tserf status` says so within `statusDelayMs`. */
export function unreportedOutages(timeline: Timeline): string[] {
  return longOutages(timeline).flatMap(({ startMs, samples }) => {
    const wrong = samples.find((sample) => !admitsOutage(sample, timeline));
    if (wrong === undefined) return [];
    const { via, headline, serving, exitCode } = wrong;
    return `after ${seconds(wrong.startMs - startMs)} of errors, status on ${via} said "${headline}" (${serving} serving, exit ${exitCode})`;
  });
}

/** While every visitor gets an answer, `tserf status` doesn't say that the app is down. */
export function falseAlarms(timeline: Timeline): string[] {
  const visits = visitsTo(timeline, entrance);
  const failed = visits.filter(({ answer }) => !answer);
  const recordedMs = timeline.episodes.at(-1)?.endMs ?? 0;
  const wrong = timeline.statuses.find((sample) => {
    const startMs = lastCheckedMs(timeline, sample) - statusDelayMs;
    const span = { startMs, endMs: sample.endMs + recoveryMs };
    if (!sample.isDown || span.endMs > recordedMs || lacksAnAgent(timeline, span)) return false;
    if (sample.exitCode === 0 && isEnteringMaintenance(timeline, sample)) return false;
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
    if (stopped.some(({ episode }) => episode.startMs <= endMs && episode.endMs >= startMs))
      return [];
    const slowdown = slowdownDuring(timeline, { startMs, endMs });
    const noticedMs = startMs + Math.max(statusDelayMs, rolloutDetectionMs * slowdown);
    const recoveringMs = endMs - recoveryMs * slowdown;
    const samples = timeline.statuses.filter(
      (sample) => sample.startMs >= noticedMs && sample.endMs <= recoveringMs,
    );
    return samples.length > 0 ? { startMs, samples } : [];
  });
}

/**
 * `status` must count no node as serving, and fail. Maintenance doesn't affect the exit code, so the
 * count is enough while it covers all servers. A node doesn't check the old release while a new one
 * is starting, so during a rollout the failure is enough.
 */
function admitsOutage(sample: StatusSample, timeline: Timeline): boolean {
  if (sample.isRollingOut && sample.exitCode !== 0) return true;
  return sample.serving === 0 && (sample.exitCode !== 0 || areAllInMaintenance(timeline, sample));
}

/** A node that was down when a rollout began counts as down until its change has finished. */
function lastCheckedMs({ episodes }: Timeline, sample: StatusSample): number {
  if (!sample.isRollingOut) return sample.startMs;
  return episodes.findLast(({ startMs }) => startMs <= sample.startMs)?.startMs ?? sample.startMs;
}

/** A pool publishes that it keeps its last server about a second after that server's drain. */
function isEnteringMaintenance({ episodes }: Timeline, { startMs }: Span): boolean {
  return episodes.some(
    ({ command, output }) =>
      command?.type === 'maintenance' &&
      output !== undefined &&
      startMs >= output.startMs &&
      startMs <= output.endMs + recoveryMs,
  );
}

/** A maintenance includes the episodes that start and end it. */
function areAllInMaintenance(timeline: Timeline, span: Span): boolean {
  const { servers, episodes } = timeline;
  const finished = episodes.filter(({ endMs }) => endMs < span.startMs);
  const started = episodes.filter(({ startMs }) => startMs <= span.endMs);
  return [finished, started].some(
    (played) => modelOf(timeline, played.length).inMaintenance.length === servers.length,
  );
}

/** The other agents cannot tell a missing agent from a dead server. */
function lacksAnAgent({ episodes, servers }: Timeline, { startMs, endMs }: Span): boolean {
  return (
    servers.length > 1 &&
    episodes.some(
      ({ fault }) => fault && hitsAgents(fault) && fault.startMs <= endMs && fault.endMs >= startMs,
    )
  );
}

function slowdownDuring({ episodes }: Timeline, { startMs, endMs }: Span): number {
  const isStarved = episodes.some(
    ({ fault }) =>
      fault?.type === 'starve-agent' && fault.startMs <= endMs && fault.endMs >= startMs,
  );
  return isStarved ? starvedSlowdown : 1;
}
