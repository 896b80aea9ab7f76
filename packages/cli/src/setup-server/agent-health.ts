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
  /** The warnings about state files that the agent or a plugin can't read. */
  readonly unreadableState?: readonly string[];
  /** The pool of one of the sites, which shows whether their load balancer runs. */
  readonly pool?: PoolState | undefined;
}

export interface PoolState {
  readonly name: string;
  readonly state: PoolSite['state'];
  readonly reason?: string | undefined;
}

export interface SiteState {
  readonly service: string;
  /** `dangling` if no node has the service, and `unlisted` if the status doesn't cover it. */
  readonly state: PoolSite['state'] | 'dangling' | 'unlisted';
  readonly reason?: string | undefined;
}

/** Why an agent is not healthy. */
export interface Problem {
  readonly text: string;
  /** Whether something has yet to succeed or fail, which is no reason to undo a change. */
  readonly isPending: boolean;
}

/**
 * A plugin that runs but reports a problem is healthy, because the cause is usually elsewhere, such
 * as a DNS record that doesn't exist yet.
 */
const stoppedHandlerStates = ['starting', 'setup failed', 'thread exited'];

const failure = (text: string): Problem => ({ text, isPending: false });
const pending = (text: string): Problem => ({ text, isPending: true });

/**
 * Returns why an agent is not healthy after a change, or undefined if it is. A service, site or
 * load balancer that was already failing `before` doesn't count against the change.
 */
export function healthProblem(
  now: AgentState,
  before: AgentState | undefined,
): Problem | undefined {
  const hadPeer = before !== undefined && peerProblem(before) === undefined;
  const wasBalancerFailing = before !== undefined && balancerProblem(before)?.isPending === false;
  const balancer = balancerProblem(now);
  // Nothing else can be judged until the plugins run.
  return (
    handlerProblem(now) ??
    worstOf([
      wasBalancerFailing && !balancer?.isPending ? undefined : balancer,
      ...serviceProblems(now, before),
      ...siteProblems(now, before),
      hadPeer ? peerProblem(now) : undefined,
    ])
  );
}

/** Returns why a plugin doesn't run. */
export function handlerProblem({ handlers }: AgentState): Problem | undefined {
  return worstOf(
    handlers
      .filter(({ state }) => stoppedHandlerStates.includes(state))
      .map(({ name, state, problem }) =>
        state === 'starting'
          ? pending(`the handler ${name} is starting`)
          : failure(`the handler ${name} is not running: ${problem ?? state}`),
      ),
  );
}

function balancerProblem({ sitesRefusal, pool }: AgentState): Problem | undefined {
  if (sitesRefusal !== undefined) return failure(sitesRefusal);
  if (pool === undefined || pool.state === 'up') return undefined;
  const text = `the pool ${pool.name} is ${pool.state}: ${pool.reason}`;
  return { text, isPending: pool.state === 'unknown' };
}

function* serviceProblems(now: AgentState, before: AgentState | undefined): Generator<Problem> {
  for (const [name, state] of now.services)
    if (before?.services.get(name) === 'serving' && (state === 'down' || isUndecided(state)))
      yield { text: `${name} was serving, and is now ${state}`, isPending: state !== 'down' };
}

function* siteProblems(now: AgentState, before: AgentState | undefined): Generator<Problem> {
  for (const [url, { service, state, reason }] of now.sites)
    if (before?.sites.get(url)?.state === 'up' && state !== 'up' && state !== 'unlisted')
      yield {
        text: `${url} was up, and is now ${state}${reason ? `: ${reason}` : ''}`,
        isPending: state === 'unknown' || isUndecided(now.services.get(service)),
      };
}

function isUndecided(serviceState: string | undefined): boolean {
  return serviceState === 'starting' || serviceState === 'unknown';
}

function worstOf(problems: readonly (Problem | undefined)[]): Problem | undefined {
  return problems.find((each) => each?.isPending === false) ?? problems.find(Boolean);
}

/** Whether the agent may have yet to find out what works. */
export function isStarting({ handlers, services, sites }: AgentState): boolean {
  // A site stays unknown for as long as its service doesn't serve.
  const mayServe = (service: string) => (services.get(service) ?? 'serving') === 'serving';
  return (
    handlers.some(({ state }) => state === 'starting') ||
    [...services.values()].some(isUndecided) ||
    [...sites.values()].some(({ state, service }) => state === 'unknown' && mayServe(service))
  );
}

/** Finds a mistake in the sites that waiting would not fix. */
export function siteMistake(now: AgentState, before: AgentState | undefined): string | undefined {
  // An earlier refusal stays until the plugin tries again.
  if (now.sitesRefusal !== undefined && now.sitesRefusal !== before?.sitesRefusal)
    return now.sitesRefusal;
  for (const [url, { service, state }] of now.sites) {
    const previous = before?.sites.get(url);
    if (state === 'dangling' && previous?.state === 'up' && previous.service !== service)
      return `${url} would go to '${service}' instead of '${previous.service}', but no node has '${service}'`;
  }
  return undefined;
}

/** Returns what to do if the agent is alone. */
export function peerProblem({ members }: AgentState): Problem | undefined {
  if (members.length > 1) return undefined;
  const [own] = members;
  return failure(
    `the agent at ${own?.address} reaches no other member: open port ${own?.port}, TCP and UDP, between the servers, and check the addresses in /etc/tserf/agent.yaml`,
  );
}
