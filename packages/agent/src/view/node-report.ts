import type { Problem } from '@tserf/client/http';
import type { Agent } from '../agent.js';

/** Every agent answers it, for the dashboards of the others: with its problems, or with its log if the payload is `log`. */
export const nodeQuery = '_serf_tserf_node';

const limits = { logLines: 100, characters: 500 };

export function answerNodeQueries(agent: Agent): void {
  const startedAt = Date.now();
  agent.onQuery(nodeQuery, ({ text }) =>
    text === 'log' ? logOf(agent) : { startedAt, problems: problemsOf(agent) },
  );
}

/** Lower levels contain payloads and the output of scripts, which stay on this node. */
function logOf({ logs }: Agent): string[] {
  const { replay, stop } = logs.follow('INFO', () => {});
  stop();
  return replay.slice(-limits.logLines).map(({ line }) => line.slice(0, limits.characters));
}

function problemsOf(agent: Agent): Problem[] {
  return agent.handlers().flatMap(({ name, state, problem, runningSince }): Problem[] => {
    if (state === 'hung') return [{ kind: 'handler', name, reason: 'hangs', since: runningSince }];
    const reason = problem?.slice(0, limits.characters);
    return reason === undefined ? [] : [{ kind: 'handler', name, reason }];
  });
}
