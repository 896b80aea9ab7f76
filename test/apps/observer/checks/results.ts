// Compares what a command said with what visitors saw.
import { type Command, hitsAgents, isRollout, isStart, type Rollout } from '../episode.ts';
import {
  desiredOn,
  isCommitted,
  isGood,
  isSound,
  isTrusted,
  isTrustedOn,
  type Model,
  mayRestore,
  modelAfter,
  modelOf,
  targetsOf,
  withModels,
} from '../model.ts';
import {
  entrance,
  type Instance,
  isFromApp,
  lengthMs,
  type Output,
  outagesIn,
  type PlayedEpisode,
  type Span,
  seconds,
  type Timeline,
  type Visit,
  visitsTo,
} from '../timeline.ts';
import { settledForMs } from '../timing.ts';
import { rolloutDetectionMs } from './detection-times.ts';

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

/** Without a fault, a good release can be deployed, restored, restarted, stopped and started, and its secret changed. */
export function needlessFailures(timeline: Timeline): string[] {
  return withModels(timeline).flatMap(({ episode, before, after }) => {
    const { command, output, fault, cancel } = episode;
    if (!command || !output || output.exitCode === 0 || fault || cancel) return [];
    if (mayFail(command, output, { ...before, trusted: after.trusted })) return [];
    return `${command.type} exited with ${output.exitCode} without any fault: ${output.message}`;
  });
}

/** How tserf refuses a rollback whose version or nodes it would have to guess. */
const refusedGuess = /is neither the previous version|nothing to roll back|-to is required/;

function mayFail(command: Command, output: Output, model: Model): boolean {
  if (!isSound({ ...model, isStopped: false })) return true;
  if (command.type === 'end-maintenance') return false;
  if (command.type === 'maintenance')
    return !command.allowsDowntime && isLastServer(model, command.node);
  // Any change is refused if it needs the last node of several.
  if (model.inMaintenance.length > 1) return true;
  if (command.type === 'start') return !isTrusted(model);
  if (command.type === 'stop' || command.type === 'set-secret') return false;
  if (model.isStopped && !isStart(command)) return true;
  if (command.type !== 'rollback') return command.type === 'deploy' && command.flaw !== undefined;
  const { version } = command;
  const isRevoked = targetsOf(model, command, output).some(
    (node) => mayRestore(model, node, version) && !isTrustedOn(model, node, version),
  );
  const isAmbiguous = output.result === undefined && refusedGuess.test(output.message);
  return isAmbiguous || isRevoked || !isGood(model, version);
}

function isLastServer({ versions, inMaintenance }: Model, node: string): boolean {
  return [...versions.keys()].every((other) => other === node || inMaintenance.includes(other));
}

/** Describes how the site differs from the model just before `endMs`. */
export function unsettled(timeline: Timeline, model: Model, endMs: number): string[] {
  const span = { startMs: endMs - settledForMs, endMs };
  if (model.isStopped)
    return timeline.servers.flatMap((node) => {
      const wrong = visitsTo(timeline, node, span).find(isFromApp);
      return wrong ? `in the end, ${node} should be stopped, but ${seen(wrong)}` : [];
    });
  const good = timeline.servers.filter((node) => isGood(model, desiredOn(model, node)));
  const inService = good.filter((node) => !model.inMaintenance.includes(node));
  const balanced = visitsTo(timeline, entrance, span);
  const problems = good.flatMap((node) => {
    const desired = desiredOn(model, node);
    const visits = visitsTo(timeline, node, span);
    // The last serving node of several postpones its change.
    const mayLag = timeline.servers.length > 1 && inService.length === 1 && inService[0] === node;
    const wrong = visits.find(({ answer }) => !answer || (answer.version !== desired && !mayLag));
    if (wrong !== undefined || visits.length === 0)
      return `in the end, ${node} should run ${desired}, but ${seen(wrong)}`;
    const [stale] = visits.flatMap(({ answer }) => (answer && stalePart(answer, model)) ?? []);
    if (stale !== undefined) return `in the end, ${node} ${stale}`;
    const isUsed = balanced.some(({ answer }) => answer?.node === node);
    if (inService.includes(node)) return isUsed ? [] : `in the end, ${node} gets no visitors`;
    // A pool keeps its last servers, even if they are drained. `falseAlarms` has status admit that.
    const isSpare = isSound(model) && inService.length > 0;
    return isUsed && isSpare ? `${node} gets visitors during its maintenance` : [];
  });
  const failed = isSound(model) && balanced.find(({ answer }) => !answer);
  return failed ? [...problems, `in the end, the balancer ${seen(failed)}`] : problems;
}

function stalePart({ version, secret, worker }: Instance, model: Model): string | undefined {
  if (worker === undefined) return undefined;
  if (secret !== model.secret) return `has ${secret}, not ${model.secret}`;
  const expected = `${version} ${secret}`;
  return worker === expected ? undefined : `has the worker "${worker}", not "${expected}"`;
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
  // `brokenStops` judges these.
  if (before.isStopped && !isStart(command)) return [];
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
  return `${command.version} was never deployed to ${node}`;
}

/** Judges a target of a rollout that has succeeded. */
function notUpdated(exit: Exit, node: string): string | undefined {
  const { timeline, episode, before, command, output } = exit;
  const isClaimed = ['done', 'unchanged'].includes(stateOf(output, node));
  const isLive = !lostAgent(episode, node) && !before.inMaintenance.includes(node);
  if (!isClaimed && (output.exitCode !== 0 || !isLive)) return undefined;
  if (isAdmittedlyUnreachable(exit, node)) return undefined;

  const atExit = visitAtExit(exit, node);
  const visits = visitsTo(timeline, node, { startMs: 0, endMs: atExit?.atMs ?? output.endMs });
  const answered = visits.filter(({ answer }) => answer);
  const running = answered.findLast(({ atMs }) => atMs < output.startMs)?.answer?.version;
  const kept = before.isStopped ? desiredOn(before, node) : running;
  const version = 'version' in command ? command.version : kept;
  const last = answered.at(-1)?.answer;
  if (last === undefined || last.version !== version)
    return `${node} ${seen(atExit)}, not ${version}`;

  // Errors count from the switch. A node that already had the version may have been repaired.
  const switched = answered.find(({ atMs, answer }) =>
    running === version
      ? answer?.startedMs === last.startedMs
      : atMs >= output.startMs && answer?.version === version,
  );
  const outage = outagesIn(visits.filter(({ atMs }) => atMs >= (switched?.atMs ?? 0)))
    // Only a node's own agent checks its app.
    .flatMap((span) => without(span, lostAgent(episode, node) ? episode.fault : undefined))
    .find((span) => span.endMs >= output.startMs && lengthMs(span) > rolloutDetectionMs);
  if (outage !== undefined) return `${node} had been failing for ${seconds(lengthMs(outage))}`;
  if ('version' in command) return undefined;
  if (last.startedMs < output.startMs) return `${node} was not restarted`;
  const setting = (command.type === 'restart' && command.setting) || last.setting;
  return last.setting === setting
    ? undefined
    : `${node} has the setting ${last.setting}, not ${setting}`;
}

/**
 * Only a balancer can tell that a release is unreachable. Without its word, the command fails, unless
 * the node is meant to get no visitors.
 */
function isAdmittedlyUnreachable({ episode, before, output }: Exit, node: string): boolean {
  const after = modelAfter(before, episode);
  const isUnreachable = after.releases.get(desiredOn(after, node) ?? '')?.flaw === 'loopback-only';
  return isUnreachable && (output.exitCode !== 0 || before.inMaintenance.includes(node));
}

/** Returns the parts of a span before and after a gap. */
function without(span: Span, gap: Span | undefined): Span[] {
  if (gap === undefined) return [span];
  return [
    { ...span, endMs: Math.min(span.endMs, gap.startMs) },
    { ...span, startMs: Math.max(span.startMs, gap.endMs) },
  ];
}

/** Judges a server after a rollout that was refused, has failed or was canceled. */
function notRestored(exit: Exit, node: string): string | undefined {
  const { timeline, episode, before, output } = exit;
  const state = stateOf(output, node);
  // In these cases, the output promises only that the node will go back, which `unsettled` checks.
  if (output.result === 'interrupted' || ['done', 'undo_failed'].includes(state)) return undefined;
  if (output.nodes.length === 0 && lostAgent(episode, episode.via)) return undefined;
  if (lostAgent(episode, node) && state !== 'undone') return undefined;

  const atExit = visitAtExit(exit, node);
  if (before.isStopped)
    return atExit && isFromApp(atExit) ? `${node} (${state}) is not stopped` : undefined;
  const desired = desiredOn(before, node);
  if (!isGood(before, desired)) return undefined;
  const running = visitsTo(timeline, node, episode)[0]?.answer;
  const { fault } = episode;
  const wasHit =
    (fault?.type === 'kill-app' || fault?.type === 'break-app') && fault.nodes.includes(node);
  const answer = atExit?.answer;
  const isRestored = answer ? [desired, running?.version].includes(answer.version) : wasHit;
  if (!isRestored) return `${node} (${state}) ${seen(atExit)}, not ${desired}`;
  if (!answer || !running || answer.setting === running.setting) return undefined;
  return `${node} (${state}) has the setting ${answer.setting}, not ${running.setting}`;
}

function lostAgent({ fault }: PlayedEpisode, node: string): boolean {
  return fault !== undefined && hitsAgents(fault) && fault.nodes.includes(node);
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
