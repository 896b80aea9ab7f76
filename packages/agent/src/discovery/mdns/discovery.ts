import { hostname } from 'node:os';
import { errorText, networkInterfaces, pause, searchDelayMs } from '@tserf/core/internal';
import type { Agent } from '../../node/agent.js';
import type { Service } from '../../node/service.js';
import type { NodeConfig } from '../../node/settings.js';
import { RareLog } from '../../system/log/rare-log.js';
import { AgentStartError } from '../../system/start-error.js';
import type { Supervise } from '../../system/supervisor.js';
import {
  type FoundHost,
  HostJoiner,
  type HostJoinerParts,
  isSame,
  joinerParts,
} from '../host-joiner.js';
import type { DiscoveryConfig } from '../settings.js';
import { families } from './multicast.js';
import { poll } from './poll.js';
import { startResponder } from './responder.js';
import { DiscoveryError, service } from './service.js';

/** As in Serf. */
const pollIntervalMs = 60_000;
/**
 * The longest poll interval while this node is alone. The intervals before it double, as RFC 6762
 * §5.2 requires.
 */
const alonePollIntervalMs = 29_000;

const addressCheckMs = 5_000;

interface Discovery extends Pick<Service, 'searched'> {
  stop(): void;
}

export interface DiscoveryParts extends Pick<HostJoinerParts, 'join' | 'alive' | 'log'> {
  readonly config: DiscoveryConfig & Pick<NodeConfig, 'node' | 'bind'>;
  /** The address that this node advertises. */
  readonly self: FoundHost;
  readonly supervise: Supervise;
}

/**
 * Starts the agent's discovery service, which stops when the node leaves the cluster. It starts over
 * when the node's address changes, because its records and multicast groups are then out of date.
 */
export async function startDiscovery(agent: Agent<DiscoveryConfig>): Promise<Discovery> {
  let { address } = agent.local;
  let discovery = await startFor(agent);
  const stop = () => discovery.stop();
  agent.leaving.addEventListener('abort', stop);

  async function followAddress(): Promise<void> {
    const current = agent.local.address;
    if (current === address) return;
    stop();
    discovery = await startFor(agent);
    address = current;
    if (agent.leaving.aborted) stop();
  }
  const options = { wait: addressCheckMs, waitsFirst: true, signal: agent.leaving };
  void agent.supervise('restarting mDNS discovery', followAddress, options);
  return { stop, searched: discovery.searched };
}

async function startFor(agent: Agent<DiscoveryConfig>): Promise<Discovery> {
  const { address: host, port } = agent.local;
  try {
    return await discover({
      config: agent.config,
      self: { host, port },
      supervise: agent.supervise,
      ...joinerParts(agent),
    });
  } catch (cause) {
    if (!(cause instanceof DiscoveryError)) throw cause;
    const message = `Error starting mDNS listener: ${cause.message}`;
    throw new AgentStartError('MDNS_FAILED', message, { cause });
  }
}

/**
 * Discovers and joins other members with multicast DNS, and responds to their queries
 * (protocol/agent §9). Unlike Serf, it retries unresponsive nodes and never joins itself or a known
 * member.
 *
 * @throws {DiscoveryError} If no network interface is usable, or the cluster name does not fit in a
 *   DNS record.
 */
export async function discover({
  config,
  self,
  supervise,
  ...parts
}: DiscoveryParts): Promise<Discovery> {
  const { discover: cluster, node, bind, replayOnJoin: replay } = config;
  const { log } = parts;
  const offered = service({ cluster, node, machine: hostname(), ...self });
  const name = config.mdnsInterface ?? interfaceOf(bind.host);
  if (name !== undefined) log('INFO', `agent: Starting mDNS listener on interface ${name}`);
  const rareLog = new RareLog(log);
  const responder = await startResponder({
    service: offered,
    interface: name,
    onError: (what, error) =>
      rareLog.write('WARN', `agent.mdns: Failed to ${what}: ${error.message}`),
  });
  const stopped = new AbortController();
  const { signal } = stopped;
  const joiner = new HostJoiner({ ...parts, component: 'agent.mdns', replay, signal });

  const asked = families.filter(
    ({ type }) => !(type === 'udp4' ? config.mdnsDisableIPv4 : config.mdnsDisableIPv6),
  );
  const failed = 'agent.mdns: Failed to poll for new hosts';
  async function pollOnce(): Promise<void> {
    const { found, failures } = await poll({
      families: asked,
      interface: name,
      serviceName: offered.name,
      isNew: (host) => !joiner.isKnown(host),
      signal,
    });
    const reasons = [...new Set(failures.map(errorText))].join('; ');
    // Many hosts support only one IP family, so log an error only if every family failed.
    const level = failures.length < asked.length ? 'DEBUG' : 'ERR';
    if (failures.length > 0) rareLog.write(level, `${failed}: ${reasons}`);
    const others = found.filter((host) => !isSame(host, self));
    await joiner.joinAll(others);
  }
  let pollsAlone = 0;
  function wait(): Promise<void> {
    pollsAlone = parts.alive().length <= 1 ? pollsAlone + 1 : 0;
    if (pollsAlone === 0) return pause(pollIntervalMs, signal);
    return pause(searchDelayMs(pollsAlone, alonePollIntervalMs, Math.random), signal);
  }
  const searched = Promise.withResolvers<void>();
  if (asked.length > 0)
    void supervise('mDNS discovery', () => pollOnce().finally(searched.resolve), { wait, signal });
  else log('ERR', `${failed}: Must enable at least one of IPv4 and IPv6 querying`);
  return {
    searched: asked.length > 0 ? searched.promise : undefined,
    stop() {
      stopped.abort();
      responder.stop();
    },
  };
}

/**
 * Returns the interface that gossip is bound to, or undefined if it is not bound to a specific one.
 * mDNS queries must use the same interface.
 */
function interfaceOf(boundHost: string): string | undefined {
  for (const [name, addresses = []] of Object.entries(networkInterfaces())) {
    if (addresses.some(({ address }) => address === boundHost)) return name;
  }
  return undefined;
}
