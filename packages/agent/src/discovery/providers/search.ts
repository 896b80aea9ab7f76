import { pause } from '@tserf/core/internal';
import type { Agent } from '../../node/agent.js';
import { isProviderAddress, ProviderError } from '../../node/provider-address.js';
import type { Service } from '../../node/service.js';
import { RareLog } from '../../system/log/rare-log.js';
import { HostJoiner, joinerParts } from '../host-joiner.js';
import type { DiscoveryConfig } from '../settings.js';
import { findHosts, someOf } from './find-hosts.js';

/** Not more often: clouds limit requests. */
const longestIntervalMs = 30_000;

/** About this many members of a cluster search in each round. One might not reach the members that are missing. */
const searchersPerRound = 2;

/**
 * Asks the providers of `start_join` and `retry_join` again and again, and joins what is no member yet. So a cluster becomes one
 * again when its parts have lost each other, even if all have new addresses.
 */
export function startSearch(agent: Agent<DiscoveryConfig>): Service {
  void search(agent);
  return { stop: () => undefined };
}

async function search(agent: Agent<DiscoveryConfig>): Promise<void> {
  const { leaving: signal, config } = agent;
  const { startJoin, retryJoin, reconnectIntervalMs } = config;
  const providers = [...new Set([...startJoin, ...retryJoin])].filter(isProviderAddress);
  const troubles = new RareLog(agent.log);
  const parts = joinerParts(agent);
  const component = 'agent.search';
  const replay = config.replayOnJoin;
  const joiner = new HostJoiner({ ...parts, component, replay, signal });
  for (;;) {
    // Nodes that were started together must not search together.
    const intervalMs = Math.min(reconnectIntervalMs || longestIntervalMs, longestIntervalMs);
    await pause(intervalMs * (0.5 + Math.random()), signal);
    if (signal.aborted) return;
    if (Math.random() > searchersPerRound / parts.alive().length) continue;
    for (const provider of providers) {
      try {
        const hosts = await findHosts(agent, provider, signal);
        await joiner.joinAll(someOf(hosts.filter((host) => !joiner.isKnown(host))));
      } catch (error) {
        if (!(error instanceof ProviderError)) throw error;
        if (!signal.aborted) troubles.write('WARN', `${component}: ${error.message}`);
      }
    }
  }
}
