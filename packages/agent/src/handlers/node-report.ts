import { nodeQuery } from '@tserf/client/protocol';
import type { Agent } from '../node/agent.js';

const limits = { logLines: 100, characters: 500 };

const notShared =
  '[WARN] This node does not share its log (disable_log_sharing). Use its own dashboard, or "tserf monitor" there.';

export function answerNodeQueries(agent: Agent): void {
  const startedAt = Date.now();
  agent.onQuery(nodeQuery, ({ text }) => {
    if (text !== 'log') return { startedAt, problems: problemsOf(agent) };
    return agent.config.disableLogSharing ? [notShared] : logOf(agent);
  });
}

/** Lower levels contain payloads and the output of all scripts, which stay on this node. */
export function logOf({ logs }: Agent): string[] {
  const { replay, stop } = logs.follow('INFO', () => {});
  stop();
  return replay.slice(-limits.logLines).map(({ line }) => line.slice(0, limits.characters));
}

function problemsOf(agent: Agent) {
  return agent.handlers().flatMap(({ name, state, problem, runningSince }): object[] => {
    if (state === 'hung') return [{ kind: 'handler', name, reason: 'hangs', since: runningSince }];
    const reason = problem?.slice(0, limits.characters);
    return reason === undefined ? [] : [{ kind: 'handler', name, reason }];
  });
}
