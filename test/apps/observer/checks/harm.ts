// Finds what visitors had to suffer although tserf could have spared them.
import { hitsAgents } from '../episode.ts';
import { desiredOn, isSound, modelOf } from '../model.ts';
import {
  entrance,
  lengthMs,
  outagesIn,
  overlap,
  type PlayedEpisode,
  type Span,
  seconds,
  type Timeline,
  visitsTo,
} from '../timeline.ts';
import {
  inFlightMs,
  recoveryMs,
  returnMs,
  shortestOutageMs,
  statusDelayMs,
} from './detection-times.ts';

/**
 * No command makes a request fail, and neither does an agent that is stopped, killed or slow. What
 * does is bounded: see `lossyPeriods`.
 */
export function lostRequests(timeline: Timeline): string[] {
  return harmlessEpisodes(timeline).flatMap((episode) => {
    const { command, fault } = episode;
    const cause = `${command?.type ?? 'no command'} and ${fault?.type ?? 'no fault'}`;
    const visits = visitsTo(timeline, entrance, episode);
    const periods = lossyPeriods(timeline, episode);
    const lost = visits.filter(
      ({ atMs, answer }) =>
        !answer &&
        !periods.some((each) => overlap(each, { startMs: atMs, endMs: atMs + inFlightMs })),
    );
    if (lost.length > 0) return `${lost.length} failed with ${cause} (${lost[0]?.error})`;
    if (failuresOfRelease(timeline, episode).length > 0) return [];
    const outage = outagesIn(visits).find((span) => lengthMs(span) >= shortestOutageMs);
    return outage ? `all failed for ${seconds(lengthMs(outage))} with ${cause}` : [];
  });
}

/** Returns the episodes in which nothing but tserf or a new release could have taken the site down. */
export function harmlessEpisodes(timeline: Timeline): PlayedEpisode[] {
  return timeline.episodes.filter(({ command, fault }, index) => {
    const before = modelOf(timeline, index);
    if (!isSound(before) || command?.type === 'stop' || (fault && !hitsAgents(fault))) return false;
    return fault?.type !== 'cut-off' || before.inMaintenance.length === 0;
  });
}

/** A server whose release fails loses its visitors to one that has kept working. */
export function slowFailovers(timeline: Timeline): string[] {
  const episodes = harmlessEpisodes(timeline).filter(({ fault }) => fault === undefined);
  return episodes.flatMap((episode) => {
    const served = timeline.servers.map((node) => servedBy(timeline, node, episode));
    const working = served.filter((all) => all.every(({ isError }) => !isError)).flat();
    return served.flatMap((all) => {
      const errors = all.filter(({ isError }) => isError);
      const late = errors.find(({ atMs, startedMs }) => {
        const firstMs = errors.find((each) => each.startedMs === startedMs)?.atMs ?? atMs;
        return working.some((each) => each.atMs >= firstMs && each.atMs < atMs - returnMs);
      });
      return late
        ? `${late.node} kept failing visitors with ${late.version}, while another server worked`
        : [];
    });
  });
}

/** While the old process still runs, visitors return to it soon after an error or a `cancel`. */
export function slowReturns(timeline: Timeline): string[] {
  const episodes = timeline.episodes.filter(({ fault }) => fault === undefined);
  return episodes.flatMap((episode) =>
    timeline.servers.flatMap((node) => {
      const served = servedBy(timeline, node, episode);
      const byNew = served.filter(({ startedMs }) => startedMs > episode.startMs);
      const last = byNew.at(-1);
      if (last === undefined || last === served.at(-1)) return [];
      const failedMs = byNew.find(({ isError }) => isError)?.atMs ?? Infinity;
      const canceledMs = episode.cancel?.exitCode === 0 ? episode.cancel.startMs : Infinity;
      const lateMs = last.atMs - Math.min(failedMs, canceledMs);
      if (lateMs <= returnMs) return [];
      return `${node} kept its visitors on ${last.version} for ${seconds(lateMs)}, while the old process ran`;
    }),
  );
}

/** Once a rollout has failed, no further node gives its version to visitors. */
export function lateSwitches(timeline: Timeline): string[] {
  return timeline.episodes.flatMap((episode, index) => {
    const { command, output } = episode;
    if (command === undefined || !('version' in command)) return [];
    if (output?.result !== 'failed' && output?.result !== 'canceled') return [];
    return output.nodes.flatMap(({ name }) => {
      if (desiredOn(modelOf(timeline, index), name) === command.version) return [];
      const served = servedBy(timeline, name, episode).filter(
        ({ version }) => version === command.version,
      );
      if (served[0] === undefined || served[0].atMs <= output.endMs) return [];
      return `${name} gave ${command.version} to ${served.length} visitors, all after the ${command.type} had ended`;
    });
  });
}

/** Returns the times at which the docs don't promise that every request is answered. */
function lossyPeriods(timeline: Timeline, episode: PlayedEpisode): Span[] {
  const { servers, balancer } = timeline;
  const { command, fault } = episode;
  const periods = failuresOfRelease(timeline, episode);
  // A server that is cut off takes requests with it, until its balancer has noticed.
  if (fault?.type === 'cut-off')
    periods.push({ startMs: fault.startMs, endMs: fault.startMs + statusDelayMs });
  // Without the balancer's agent, nothing drains the servers that a rollout restarts.
  if (command && servers.length > 1 && fault?.nodes.includes(balancer))
    periods.push(...servers.flatMap((node) => restartsOf(timeline, node, episode)));
  return periods;
}

/** Returns the times from the first error of a process until the pools have its server's successor. */
function failuresOfRelease(timeline: Timeline, episode: PlayedEpisode): Span[] {
  return timeline.servers.flatMap((node) => {
    const visits = visitsTo(timeline, node, episode);
    return outagesIn(visits)
      .filter((span) => visitsTo(timeline, node, span).some(({ failedIn }) => failedIn))
      .map(({ startMs, endMs }) => ({ startMs, endMs: endMs + recoveryMs }));
  });
}

/** Returns the times from a server's last answer before a restart until the pools have noticed its return. */
function restartsOf(timeline: Timeline, node: string, episode: PlayedEpisode): Span[] {
  const visits = visitsTo(timeline, node, episode);
  // The last visit has no answer if the server has never returned.
  const marks = visits.filter((visit) => visit.answer || visit === visits.at(-1));
  return marks.flatMap(({ atMs, answer }, index) => {
    const last = marks[index - 1];
    if (last === undefined || last.answer?.startedMs === answer?.startedMs) return [];
    return { startMs: last.atMs, endMs: atMs + recoveryMs };
  });
}

/** Returns which of a node's processes got each of its visitors. */
function servedBy(timeline: Timeline, node: string, episode: PlayedEpisode) {
  return visitsTo(timeline, entrance, episode).flatMap(({ atMs, answer, failedIn }) => {
    const instance = answer ?? failedIn;
    return instance?.node === node ? { ...instance, atMs, isError: !answer } : [];
  });
}
