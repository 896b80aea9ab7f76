import { poolsQuery, readInventory, readStatus, warningsQuery } from '@tserf/agent/experimental';
import { publishedPorts } from '@tserf/agent/plugin';
import { CommandError, type RpcClient } from '@tserf/command';
import { connectToAgent, failureText } from '@tserf/command/experimental';
import { pause } from '@tserf/core/internal';
import {
  type AgentState,
  isStarting,
  type PoolState,
  type Problem,
  type SiteState,
} from './agent-health.js';
import { isActive, journalOf, run } from './programs.js';
import { isStateWarning } from './protocol.js';
import { pollMs, type WaitOptions, waitForVerdict } from './verdict.js';

const target = {
  address: '/run/tserf/rpc.sock',
  authKey: '',
  timeoutMs: 10_000,
  replyTimeoutMs: 60_000,
};

const startLimitMs = 20_000;

const unservedStates = ['outage', 'stopped', 'undeployed'];

/** A node leaves before these change, or the others would report its old identity as failed. */
const identitySettings = ['node_name', 'bind', 'advertise', 'interface'];

/**
 * Resolves to the state that a change is compared with, if the agent responds. A new package may
 * just have restarted it.
 */
export async function readBaseline(): Promise<AgentState | undefined> {
  const deadlineMs = performance.now() + startLimitMs;
  for (;;) {
    const state = await readAgent();
    const isLate = performance.now() > deadlineMs;
    if (typeof state === 'string') {
      if (isLate || !isActive('tserf')) return undefined;
    } else if (isLate || !isStarting(state)) return state;
    await pause(pollMs);
  }
}

/** Resolves to the agent's state, or to the reason why it doesn't respond. */
function readAgent(): Promise<AgentState | string> {
  return askAgent(async (client) => {
    const node = (await client.stats())['agent']?.['name'] ?? '';
    const handlers = await client.handlers();
    const members = (await client.members()).filter(({ status }) => status === 'alive');
    const own = (await readInventory(client)).find(({ name }) => name === node);
    const { status } = await readStatus(client);
    const services = status.services.flatMap(({ name, nodes }) =>
      nodes.filter((each) => each.node === node).map(({ state }) => [name, state] as const),
    );
    const siteState = (url: string, service: string): SiteState => {
      const summary = status.services.find(({ name }) => name === service);
      if (summary !== undefined) {
        const site = summary.sites?.find((each) => each.url === url && each.balancer === node);
        const state = site?.state ?? 'unknown';
        // Such a site stays unknown, but waiting would not help it.
        const isUnserved = state === 'unknown' && unservedStates.includes(summary.state);
        return { service, state: isUnserved ? 'down' : state, reason: site?.reason };
      }
      return members.some(({ tags }) => publishedPorts(tags).has(service))
        ? { service, state: 'unlisted' }
        : { service, state: 'dangling', reason: `no node has '${service}'` };
    };
    const sites = own?.sites?.map(({ url, service }) => [url, siteState(url, service)] as const);
    // A pool is unknown until its plugin has configured the balancer or raised the refusal.
    const pool = await poolOf(client, node, own?.sites?.[0]?.service);
    const warnings = await warningsOf(client, node);
    return {
      node,
      members,
      handlers,
      services: new Map(services),
      sites: new Map(sites),
      pool,
      sitesRefusal: warnings.find(({ name }) => name === 'sites')?.message,
      unreadableState: warnings.filter(isStateWarning).map(({ message }) => message),
    };
  });
}

/** The node is asked directly, because the warnings in the status can be 30 seconds old. */
async function warningsOf(client: RpcClient, node: string) {
  for await (const reply of client.ask(warningsQuery, {}, { nodes: [node] }))
    if (reply.status === 'ok') return reply.output;
  throw new CommandError('it has not listed its warnings');
}

async function poolOf(
  client: RpcClient,
  node: string,
  service: string | undefined,
): Promise<PoolState | undefined> {
  if (service === undefined) return undefined;
  for await (const reply of client.ask(poolsQuery, { service }, { nodes: [node] }))
    if (reply.status === 'ok') return reply.output.find((pool) => pool.service === service);
  throw new CommandError('it has not listed its pools');
}

/** Makes the agent use its files. Restarts it only if it must, or if a reload is not enough. */
export async function reloadAgent(mustRestart: boolean): Promise<'reloaded' | 'restarted'> {
  const report = await askAgent((client) => client.reload());
  if (typeof report !== 'string') {
    const { errors, needRestart } = report;
    if (!mustRestart && errors.length + needRestart.length === 0) return 'reloaded';
    if (needRestart.some((key) => identitySettings.includes(key)))
      run(['systemctl', 'stop', 'tserf']);
  }
  restartAgent();
  return 'restarted';
}

export function restartAgent(): void {
  run(['systemctl', 'restart', 'tserf']);
}

/**
 * Waits until the agent responds and `problemOf` finds nothing.
 *
 * @throws {CommandError} As `waitForVerdict` does, or as soon as the agent exits.
 */
export function waitForAgent(
  problemOf: (state: AgentState) => Problem | undefined,
  options: WaitOptions,
): Promise<AgentState> {
  return waitForVerdict(async () => {
    const state = await readAgent();
    if (typeof state !== 'string') return problemOf(state) ?? { result: state };
    if (!isActive('tserf')) throw new CommandError(`the agent has exited:\n${journalOf('tserf')}`);
    return { text: `the agent does not respond: ${state}`, isPending: true };
  }, options);
}

async function askAgent<T>(ask: (client: RpcClient) => Promise<T>): Promise<T | string> {
  try {
    const client = await connectToAgent(target);
    return await ask(client).finally(() => client.close());
  } catch (error) {
    return failureText(error);
  }
}
