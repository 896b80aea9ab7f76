import type { Detail } from '@tserf/client/http';
import type { SerfMember } from '@tserf/core';
import type { Agent } from '../node/agent.js';
import { logOf } from './node-report.js';
import { questions } from './questions.js';
import { askNode } from './survey.js';

/** Asks any node for its checks and handlers, and for its log if `withLog`. */
export async function nodeDetail(
  agent: Agent,
  { name, status }: SerfMember,
  withLog: boolean,
): Promise<Detail> {
  const nothing = (missing: string) => ({ missing, checks: [], handlers: [], log: [] });
  if (status === 'failed' || status === 'left') return nothing(`${name} has ${status}`);
  const readLog = () =>
    name === agent.local.name ? logOf(agent) : askNode(agent, questions.log, name);
  const [checks, handlers, log = []] = await Promise.all([
    askNode(agent, questions.checks, name),
    askNode(agent, questions.handlers, name),
    withLog ? readLog() : [],
  ]);
  if (handlers === undefined)
    return nothing(`${name} does not answer, or is not an agent of tserf`);
  return { checks: checks?.services ?? [], handlers, log };
}
