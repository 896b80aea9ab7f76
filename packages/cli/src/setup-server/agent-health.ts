import type { HandlerRecord, MemberRecord } from '@tserf/client';

/** What a running agent says about its node. */
export interface AgentState {
  readonly node: string;
  /** The live members, including this one. */
  readonly members: readonly Pick<MemberRecord, 'name' | 'address' | 'port'>[];
  readonly handlers: readonly Pick<HandlerRecord, 'name' | 'state' | 'problem' | 'plugin'>[];
  /** The state of each of this node's services. */
  readonly services: ReadonlyMap<string, string>;
}

/**
 * A plugin that runs but reports a problem is healthy, because the cause is usually elsewhere, such
 * as a DNS record that doesn't exist yet.
 */
const failedHandlerStates = ['starting', 'setup failed', 'thread exited'];

const failedServiceStates = ['starting', 'unknown', 'down'];

/**
 * Returns why an agent is not healthy after a change, or undefined if it is. A service that was
 * already failing `before` doesn't count against the change.
 */
export function healthProblem(now: AgentState, before: AgentState | undefined): string | undefined {
  for (const { name, state, problem } of now.handlers)
    if (failedHandlerStates.includes(state))
      return `the handler ${name} is not running: ${problem ?? state}`;
  for (const [name, state] of now.services)
    if (before?.services.get(name) === 'serving' && failedServiceStates.includes(state))
      return `${name} was serving, and is now ${state}`;
  return before !== undefined && peerProblem(before) === undefined ? peerProblem(now) : undefined;
}

/** Returns what to do if the agent is alone. */
export function peerProblem({ members }: AgentState): string | undefined {
  if (members.length > 1) return undefined;
  const [own] = members;
  return `the agent at ${own?.address} reaches no other member: open port ${own?.port}, TCP and UDP, between the servers, and check the addresses in /etc/tserf/agent.yaml`;
}
