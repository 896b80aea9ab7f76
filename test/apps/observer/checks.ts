// The observer's three checks. They compare what tserf said with what visitors saw.
import { balancerNode, isRollout, type Rollout } from './episode.ts';
import {
  desiredOn,
  isCommitted,
  isGood,
  isSound,
  type Model,
  mayRestore,
  modelAfter,
  modelOf,
  previousOn,
  targetsOf,
} from './model.ts';
import {
  lengthMs,
  type Output,
  outagesIn,
  type PlayedEpisode,
  type Span,
  type StatusSample,
  seconds,
  type Timeline,
  type Visit,
  visitsTo,
} from './timeline.ts';
import { recoveryMs, rolloutDetectionMs, settledForMs, statusDelayMs } from './timing.ts';

export function violationsOf(timeline: Timeline): string[] {
  return [
    ...untrueResults(timeline).map((text) => `Untrue result: ${text}`),
    ...unreportedOutages(timeline).map((text) => `Unreported outage: ${text}`),
    ...lostRequests(timeline).map((text) => `Lost requests: ${text}`),
  ];
}

/**
 * At exit 0, every live target answers with the requested version, and none has been failing. After
 * a failure, visitors get what the output says.
 */
export function untrueResults(timeline: Timeline): string[] {
  return timeline.episodes.flatMap((episode, index) => {
    const { command, output } = episode;
    const before = modelOf(timeline, index);
    const atExit =
      isRollout(command) && output
        ? problemsAtExit({ timeline, episode, before, command, output })
        : [];
    return [...atExit, ...unsettled(timeline, modelAfter(before, episode), episode.endMs)];
  });
}

/** When visitors get only errors, `tserf status` says so within `statusDelayMs`. */
export function unreportedOutages(timeline: Timeline): string[] {
  return longOutages(timeline).flatMap(({ startMs, samples }) => {
    const wrong = samples.find((sample) => !admitsOutage(sample, timeline));
    if (wrong === undefined) return [];
    const { via, headline, serving, exitCode } = wrong;
    return `after ${seconds(wrong.startMs - startMs)} of errors, status on ${via} said "${headline}" (${serving} serving, exit ${exitCode})`;
  });
}

/** With a good release and no injected fault, no command makes a request fail. */
export function lostRequests(timeline: Timeline): string[] {
  return harmlessEpisodes(timeline).flatMap((episode) => {
    const lost = visitsTo(timeline, balancerNode, episode).filter(({ answer }) => !answer);
    if (lost.length === 0) return [];
    return `${lost.length} failed during a ${episode.command?.type} without any fault (${lost[0]?.error})`;
  });
}

/** Returns the outages that `status` had time to notice, and what it said once that time was up. */
export function longOutages(timeline: Timeline): { startMs: number; samples: StatusSample[] }[] {
  // There is no site until the first episode has deployed it.
  const span = { startMs: timeline.episodes[0]?.endMs ?? Infinity, endMs: Infinity };
  return outagesIn(visitsTo(timeline, balancerNode, span)).flatMap(({ startMs, endMs }) => {
    const samples = timeline.statuses.filter(
      (sample) => sample.startMs >= startMs + statusDelayMs && sample.endMs <= endMs - recoveryMs,
    );
    return samples.length > 0 ? { startMs, samples } : [];
  });
}

/** Returns the episodes in which nothing but tserf could have made a request fail. */
export function harmlessEpisodes(timeline: Timeline): PlayedEpisode[] {
  return timeline.episodes.filter((episode, index) => {
    const { command, fault } = episode;
    const before = modelOf(timeline, index);
    if (command === undefined || fault !== undefined || !isSound(before)) return false;
    return !('version' in command) || isGood(modelAfter(before, episode), command.version);
  });
}

/** Describes how the site differs from the model just before `endMs`. */
export function unsettled(timeline: Timeline, model: Model, endMs: number): string[] {
  const span = { startMs: endMs - settledForMs, endMs };
  const good = timeline.servers.filter((node) => isGood(model, desiredOn(model, node)));
  const inService = good.filter((node) => !model.inMaintenance.includes(node));
  const balanced = visitsTo(timeline, balancerNode, span);
  const problems = good.flatMap((node) => {
    const desired = desiredOn(model, node);
    const visits = visitsTo(timeline, node, span);
    // The last serving node of several postpones its change.
    const mayLag = timeline.servers.length > 1 && inService.length === 1 && inService[0] === node;
    const wrong = visits.find(({ answer }) => !answer || (answer.version !== desired && !mayLag));
    if (wrong !== undefined || visits.length === 0)
      return `in the end, ${node} should run ${desired}, but ${seen(wrong)}`;
    const isUsed = balanced.some(({ answer }) => answer?.node === node);
    if (inService.includes(node)) return isUsed ? [] : `in the end, ${node} gets no visitors`;
    // A pool keeps its last servers, even if they are drained.
    const isSpare = isSound(model) && inService.length > 0;
    return isUsed && isSpare ? `${node} gets visitors during its maintenance` : [];
  });
  const failed = isSound(model) && balanced.find(({ answer }) => !answer);
  return failed ? [...problems, `in the end, the balancer ${seen(failed)}`] : problems;
}

/** A finished rollout command, and what led up to it. */
interface Exit {
  readonly timeline: Timeline;
  readonly episode: PlayedEpisode;
  readonly before: Model;
  readonly command: Rollout;
  readonly output: Output;
}

function problemsAtExit(exit: Exit): string[] {
  const { timeline, episode, before, command, output } = exit;
  const targets = targetsOf(before, command, output);
  const problems = isCommitted(output)
    ? targets.flatMap((node) => wronglyRestored(exit, node) ?? notUpdated(exit, node) ?? [])
    : timeline.servers.flatMap((node) => notRestored(exit, node) ?? []);
  if (isCommitted(output) && episode.cancel?.exitCode === 0)
    problems.push('cancel reported success too');
  return problems.map((text) => `${command.type} exited with ${output.exitCode}, but ${text}`);
}

function wronglyRestored({ before, command }: Exit, node: string): string | undefined {
  if (command.type !== 'rollback' || mayRestore(before, node, command.version)) return undefined;
  return `the previous version of ${node} was ${previousOn(before, node)}, not ${command.version}`;
}

/** Judges a target of a rollout that has succeeded. */
function notUpdated(exit: Exit, node: string): string | undefined {
  const { timeline, episode, before, command, output } = exit;
  const isClaimed = ['done', 'unchanged'].includes(stateOf(output, node));
  const isLive = !lostAgent(episode, node) && !before.inMaintenance.includes(node);
  if (!isClaimed && (output.exitCode !== 0 || !isLive)) return undefined;
  if (isHiddenFromTserf(exit, node)) return undefined;

  const atExit = visitAtExit(exit, node);
  const visits = visitsTo(timeline, node, { startMs: 0, endMs: atExit?.atMs ?? output.endMs });
  const answered = visits.filter(({ answer }) => answer);
  const running = answered.findLast(({ atMs }) => atMs < output.startMs)?.answer?.version;
  const version = command.type === 'restart' ? running : command.version;
  const last = answered.at(-1)?.answer;
  if (last === undefined || last.version !== version)
    return `${node} ${seen(atExit)}, not ${version}`;

  // Errors count from the switch. A node that already had the version may have been repaired.
  const switched = answered.find(({ atMs, answer }) =>
    running === version
      ? answer?.startedMs === last.startedMs
      : atMs >= output.startMs && answer?.version === version,
  );
  const outage = outagesIn(visits.filter(({ atMs }) => atMs >= (switched?.atMs ?? 0))).find(
    (span) => span.endMs >= output.startMs && lengthMs(span) > rolloutDetectionMs,
  );
  // Only a node's own agent checks its app.
  if (outage !== undefined && !lostAgent(episode, node))
    return `${node} had been failing for ${seconds(lengthMs(outage))}`;
  const isStale = command.type === 'restart' && last.startedMs < output.startMs;
  return isStale ? `${node} was not restarted` : undefined;
}

/** Only the balancer can tell that a release is unreachable, and a dead one blocks no deploy. */
function isHiddenFromTserf({ episode, before, output }: Exit, node: string): boolean {
  const after = modelAfter(before, episode);
  const isUnreachable = after.releases.get(desiredOn(after, node) ?? '')?.flaw === 'loopback-only';
  const isOutOfPool = before.inMaintenance.includes(node);
  const { fault } = episode;
  const isSilent =
    fault?.nodes.includes(balancerNode) && output.endMs < fault.endMs + statusDelayMs;
  return isUnreachable && (isOutOfPool || isSilent === true);
}

/** Judges a server after a rollout that was refused, has failed or was canceled. */
function notRestored(exit: Exit, node: string): string | undefined {
  const { timeline, episode, before, output } = exit;
  const state = stateOf(output, node);
  // In these cases, the output promises only that the node will go back, which `unsettled` checks.
  if (output.result === 'interrupted' || ['done', 'undo_failed'].includes(state)) return undefined;
  if (output.nodes.length === 0 && lostAgent(episode, episode.via ?? balancerNode))
    return undefined;
  if (lostAgent(episode, node) && state !== 'undone') return undefined;

  const desired = desiredOn(before, node);
  if (!isGood(before, desired)) return undefined;
  const atExit = visitAtExit(exit, node);
  const running = visitsTo(timeline, node, episode)[0]?.answer?.version;
  const wasKilled = episode.fault?.type === 'kill-app' && episode.fault.nodes.includes(node);
  const isRestored = atExit?.answer
    ? [desired, running].includes(atExit.answer.version)
    : wasKilled;
  return isRestored ? undefined : `${node} (${state}) ${seen(atExit)}, not ${desired}`;
}

/**
 * `status` must fail, and count no node as serving. Without the balancer or one of the agents, it
 * can't know which nodes serve, so failing is enough. Maintenance doesn't affect the exit code, so
 * the count is enough while it covers all servers.
 */
function admitsOutage(sample: StatusSample, timeline: Timeline): boolean {
  const { exitCode, serving, startMs, endMs } = sample;
  if (exitCode === 0) return serving === 0 && areAllInMaintenance(timeline, sample);
  const isPartlyBlind = timeline.episodes.some(
    ({ fault }) =>
      fault !== undefined &&
      fault.type !== 'kill-app' &&
      endMs >= fault.startMs &&
      startMs <= fault.endMs + statusDelayMs,
  );
  return serving === 0 || isPartlyBlind;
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

function lostAgent({ fault }: PlayedEpisode, node: string): boolean {
  return (
    (fault?.type === 'kill-agent' || fault?.type === 'stop-agent') && fault.nodes.includes(node)
  );
}

function stateOf({ nodes }: Output, node: string): string {
  return nodes.find(({ name }) => name === node)?.state ?? 'not listed';
}

function visitAtExit({ timeline, episode, output }: Exit, node: string): Visit | undefined {
  return visitsTo(timeline, node, { startMs: output.endMs, endMs: episode.endMs })[0];
}

function seen(visit: Visit | undefined): string {
  return `answers with ${visit?.answer?.version ?? `an error (${visit?.error ?? 'no response'})`}`;
}
