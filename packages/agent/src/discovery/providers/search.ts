import { pause, searchDelayMs } from '@tserf/core/internal';
import type { Agent } from '../../node/agent.js';
import { isProviderAddress, ProviderError } from '../../node/provider-address.js';
import type { Service } from '../../node/service.js';
import { RareLog } from '../../system/log/rare-log.js';
import { HostJoiner, joinerParts } from '../host-joiner.js';
import type { DiscoveryConfig } from '../settings.js';
import { findHosts, someOf } from './find-hosts.js';

/**
 * Searches run every `reconnect_interval`, but at least this often. The cap is fairly high because
 * cloud APIs are rate-limited.
 */
const maxIntervalMs = 30_000;

/**
 * Expected number of members that search in each round. It is more than one because a single member
 * might be unable to reach the missing members.
 */
const searchersPerRound = 2;

/**
 * Periodically polls the providers in `start_join` and `retry_join`, and joins any hosts that are
 * not members. This heals a split cluster even if every node's address has changed. A node that
 * is alone searches at the pace at which the engine retries its other seeds.
 *
 * @param firstJoin The attempt that takes the place of the first search, if there is one.
 */
export function startSearch(agent: Agent<DiscoveryConfig>, firstJoin?: Promise<void>): Service {
  const { leaving: signal, config } = agent;
  const { startJoin, retryJoin, reconnectIntervalMs } = config;
  const providers = [...new Set([...startJoin, ...retryJoin])].filter(isProviderAddress);
  const rareLog = new RareLog(agent.log);
  const parts = joinerParts(agent);
  const component = 'agent.search';
  const replay = config.replayOnJoin;
  const joiner = new HostJoiner({ ...parts, component, replay, signal });
  const intervalMs = Math.min(reconnectIntervalMs || maxIntervalMs, maxIntervalMs);
  const searched = Promise.withResolvers<void>();
  let roundsAlone = 0;
  void agent.supervise('the search for members', () => search().finally(searched.resolve), {
    wait,
    waitsFirst: firstJoin !== undefined,
    signal,
  });
  return { stop: () => undefined, searched: firstJoin ?? searched.promise };

  async function wait(): Promise<void> {
    await firstJoin;
    roundsAlone = parts.alive().length === 1 ? roundsAlone + 1 : 0;
    // Add jitter so that nodes that started together don't search in lockstep.
    const delayMs =
      roundsAlone > 0
        ? searchDelayMs(roundsAlone, intervalMs, Math.random)
        : intervalMs * (0.5 + Math.random());
    await pause(delayMs, signal);
  }

  async function search(): Promise<void> {
    if (Math.random() > searchersPerRound / parts.alive().length) return;
    for (const provider of providers) {
      try {
        const hosts = await findHosts(agent, provider, signal);
        await joiner.joinAll(someOf(hosts.filter((host) => !joiner.isKnown(host))));
      } catch (error) {
        if (!(error instanceof ProviderError)) throw error;
        if (!signal.aborted) rareLog.write('WARN', `${component}: ${error.message}`);
      }
    }
  }
}
