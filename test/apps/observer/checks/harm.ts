// Finds what visitors had to suffer although tserf could have spared them.
import { hitsAgents } from '../episode.ts';
import { desiredOn, isSound, modelAfter, modelOf } from '../model.ts';
import {
  entrance,
  lengthMs,
  outagesIn,
  type PlayedEpisode,
  seconds,
  type Timeline,
  visitsTo,
} from '../timeline.ts';
import { returnMs, shortestOutageMs } from '../timing.ts';

/** No command makes a request fail, and neither does an agent that is stopped, killed or slow. */
export function lostRequests(timeline: Timeline): string[] {
  return harmlessEpisodes(timeline).flatMap((episode) => {
    const { command, fault } = episode;
    const cause = `${command?.type ?? 'no command'} and ${fault?.type ?? 'no fault'}`;
    const visits = visitsTo(timeline, entrance, episode);
    if (mayLoseSome(episode, timeline)) {
      const outage = outagesIn(visits).find((span) => lengthMs(span) >= shortestOutageMs);
      return outage ? `all failed for ${seconds(lengthMs(outage))} with ${cause}` : [];
    }
    const lost = visits.filter(({ answer }) => !answer);
    return lost.length > 0 ? `${lost.length} failed with ${cause} (${lost[0]?.error})` : [];
  });
}

/** Returns the episodes in which nothing but tserf could have taken the site down. */
export function harmlessEpisodes(timeline: Timeline): PlayedEpisode[] {
  return timeline.episodes.filter((episode, index) => {
    const { command, fault } = episode;
    const before = modelOf(timeline, index);
    if (!isSound(before) || command?.type === 'stop' || (fault && !hitsAgents(fault))) return false;
    if (fault?.type === 'cut-off' && before.inMaintenance.length > 0) return false;
    if (command === undefined || !('version' in command)) return true;
    const flaw = modelAfter(before, episode).releases.get(command.version)?.flaw;
    // A release that never starts need not get a single visitor.
    return flaw === undefined || flaw === 'crashes' || flaw === 'hook-hangs';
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
      const lateMs = last.atMs - Math.min(failedMs, episode.cancel?.startMs ?? Infinity);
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

/**
 * A server that is cut off takes requests with it. Without the balancer's agent, nothing drains the
 * servers of a rollout, which then rely on each other.
 */
function mayLoseSome({ command, fault }: PlayedEpisode, { servers, balancer }: Timeline): boolean {
  if (fault?.type === 'cut-off') return true;
  return command !== undefined && servers.length > 1 && fault?.nodes.includes(balancer) === true;
}

/** Returns which of a node's processes got each of its visitors. */
function servedBy(timeline: Timeline, node: string, episode: PlayedEpisode) {
  return visitsTo(timeline, entrance, episode).flatMap(({ atMs, answer, failedIn }) => {
    const instance = answer ?? failedIn;
    return instance?.node === node ? { ...instance, atMs, isError: !answer } : [];
  });
}
