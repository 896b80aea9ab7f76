// Finds processes that ran although they had no permission to.
import { isRollout, isStart } from '../episode.ts';
import { desiredOn, isCommitted, withModels } from '../model.ts';
import { isFromApp, type Timeline, visitsTo } from '../timeline.ts';

/** A node that is reported as stopped handles no request until a command asks to start the app. */
export function brokenStops(timeline: Timeline): string[] {
  return withModels(timeline).flatMap(({ episode, before, after }) => {
    const { command, output, endMs } = episode;
    if (!after.isStopped || isStart(command)) return [];
    const span = { startMs: before.isStopped || !output ? episode.startMs : output.endMs, endMs };
    const problems = timeline.servers.flatMap((node) => {
      const isAdmitted = output?.nodes.some(
        ({ name, state }) => name === node && state === 'running',
      );
      const isRunning = visitsTo(timeline, node, span).some(isFromApp);
      return isRunning && !isAdmitted ? `${node} runs the app` : [];
    });
    if (isRollout(command) && command.type !== 'set-secret' && output && isCommitted(output))
      problems.push(`${command.type} was accepted`);
    return problems;
  });
}

/** A node keeps the processes of an interrupted rollout until its lease has expired. */
const leftoverMs = 120_000;

/** A version that only a revoked key has signed may go on running, but no node starts it anew. */
export function untrustedVersions(timeline: Timeline): string[] {
  const played = withModels(timeline);
  return played.flatMap(({ episode, before, after }, index) => {
    const recent = played
      .slice(0, index)
      .filter((each) => each.episode.endMs > episode.startMs - leftoverMs);
    return timeline.servers.flatMap((node) => {
      const versions = visitsTo(timeline, node, episode).flatMap(
        ({ answer, failedIn }) => (answer ?? failedIn)?.version ?? [],
      );
      // A node may lag behind the model, or be failing when the episode begins.
      const running = before.isStopped
        ? []
        : [
            versions[0],
            desiredOn(before, node),
            ...recent.map((each) => interruptedOn(node, each)),
          ];
      const wrong = versions.find(
        (each) => !after.signed.includes(each) && !running.includes(each),
      );
      return wrong === undefined ? [] : `${node} has started ${wrong}`;
    });
  });
}

/** The trusted version that a node may have started beside its own when a fault struck it. */
function interruptedOn(
  node: string,
  { episode: { command, fault, output }, before }: ReturnType<typeof withModels>[number],
): string | undefined {
  const hasFailed = output?.nodes.some(({ name, state }) => name === node && state === 'failed');
  if (!hasFailed || !fault?.nodes.includes(node)) return undefined;
  if (command?.type === 'deploy') return command.version;
  return before.signed.find((each) => command?.type === 'rollback' && each === command.version);
}
