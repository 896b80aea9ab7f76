import type { PoolSite } from '@tserf/agent/experimental';
import type { HandlerRecord, MemberRecord } from '@tserf/client';

/** What a running agent says about its node. */
export interface AgentState {
  readonly node: string;
  /** The live members, including this one. */
  readonly members: readonly Pick<MemberRecord, 'name' | 'address' | 'port'>[];
  readonly handlers: readonly Pick<HandlerRecord, 'name' | 'state' | 'problem' | 'plugin'>[];
  /** The state of each of this node's services. */
  readonly services: ReadonlyMap<string, string>;
  /** The sites of this node's load balancers, by URL. */
  readonly sites: ReadonlyMap<string, SiteState>;
  /** Why a load balancer doesn't serve the sites as they are configured. */
  readonly sitesRefusal?: string | undefined;
}

export interface SiteState {
  readonly service: string;
  /** `dangling` if no node has the service, and `unlisted` if the status doesn't cover it. */
  readonly state: PoolSite['state'] | 'dangling' | 'unlisted';
  readonly reason?: string | undefined;
}

/**
 * A plugin that runs but reports a problem is healthy, because the cause is usually elsewhere, such
 * as a DNS record that doesn't exist yet.
 */
const failedHandlerStates = ['starting', 'setup failed', 'thread exited'];

const failedServiceStates = ['starting', 'unknown', 'down'];

/**
 * Returns why an agent is not healthy after a change, or undefined if it is. A service or site
 * that was already failing `before` doesn't count against the change.
 */
export function healthProblem(now: AgentState, before: AgentState | undefined): string | undefined {
  for (const { name, state, problem } of now.handlers)
    if (failedHandlerStates.includes(state))
      return `the handler ${name} is not running: ${problem ?? state}`;
  for (const [name, state] of now.services)
    if (before?.services.get(name) === 'serving' && failedServiceStates.includes(state))
      return `${name} was serving, and is now ${state}`;
  for (const [url, { state, reason }] of now.sites)
    if (before?.sites.get(url)?.state === 'up' && state !== 'up' && state !== 'unlisted')
      return `${url} was up, and no longer is: ${reason ?? state}`;
  return before !== undefined && peerProblem(before) === undefined ? peerProblem(now) : undefined;
}

/** Whether the agent may have yet to find out what works. */
export function isStarting({ handlers, services, sites }: AgentState): boolean {
  // A site stays unknown for as long as its service doesn't serve.
  const mayServe = (service: string) => (services.get(service) ?? 'serving') === 'serving';
  return (
    handlers.some(({ state }) => state === 'starting') ||
    [...services.values()].some((state) => state === 'starting' || state === 'unknown') ||
    [...sites.values()].some(({ state, service }) => state === 'unknown' && mayServe(service))
  );
}

/** Finds a mistake in the sites that waiting would not fix. */
export function siteMistake(now: AgentState, before: AgentState | undefined): string | undefined {
  if (now.sitesRefusal !== undefined) return now.sitesRefusal;
  for (const [url, { service, state }] of now.sites) {
    const previous = before?.sites.get(url);
    if (state === 'dangling' && previous?.state === 'up' && previous.service !== service)
      return `${url} would go to '${service}' instead of '${previous.service}', but no node has '${service}'`;
  }
  return undefined;
}

/** Returns what to do if the agent is alone. */
export function peerProblem({ members }: AgentState): string | undefined {
  if (members.length > 1) return undefined;
  const [own] = members;
  return `the agent at ${own?.address} reaches no other member: open port ${own?.port}, TCP and UDP, between the servers, and check the addresses in /etc/tserf/agent.yaml`;
}
