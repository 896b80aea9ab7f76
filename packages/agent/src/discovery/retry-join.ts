import { ClusterError, JoinError } from '@tserf/core';
import { errorText, formatGoDuration, pause } from '@tserf/core/internal';
import type { Agent } from '../node/agent.js';
import { type JoiningAgent, joinListed } from './providers/join-listed.js';
import { findOtherSeeds, hasMetOthers } from './seeds.js';
import type { DiscoveryConfig } from './settings.js';

export type RetryJoinResult = 'joined' | 'gave up' | 'stopped';

/**
 * Delay before the first retry, which then doubles up to the configured interval. It starts short
 * because nodes that start together are usually ready within seconds.
 */
const firstPauseMs = 1_000;

/**
 * Retries joining in the background until an address responds (protocol/agent §8.2). Only retries
 * that waited a full interval count toward the limit.
 */
export async function retryJoin(
  agent: JoiningAgent,
  config: Pick<
    DiscoveryConfig,
    'retryJoin' | 'retryIntervalMs' | 'retryMaxAttempts' | 'replayOnJoin'
  >,
  signal: AbortSignal,
): Promise<RetryJoinResult> {
  const { retryIntervalMs, retryMaxAttempts, replayOnJoin: replay } = config;
  let pauseMs = firstPauseMs;
  let retries = 0;
  while (!signal.aborted) {
    agent.log('INFO', `agent: Joining cluster...(replay: ${replay})`);
    try {
      const count = await joinListed(agent, config.retryJoin, { replay, signal });
      agent.log('INFO', `agent: Join completed. Synced with ${count} initial agents`);
      return 'joined';
    } catch (error) {
      if (signal.aborted || hasEnded(error)) break;
      if (retryMaxAttempts > 0 && retries === retryMaxAttempts) {
        agent.log('ERR', 'agent: maximum retry join attempts made, exiting');
        return 'gave up';
      }
      if (pauseMs >= retryIntervalMs) {
        pauseMs = retryIntervalMs;
        retries += 1;
      }
      const interval = formatGoDuration(pauseMs);
      const reason = errorText(error);
      agent.log('WARN', `agent: Join failed: ${reason}, retrying in ${interval}`);
      await pause(pauseMs, signal);
      pauseMs *= 2;
    }
  }
  return 'stopped';
}

/**
 * Keeps trying to join after `retryJoin` reached only the agent itself, which Serf counts as
 * success. This is common when one DNS name resolves to all members. Stops once the agent knows
 * another member, or the seeds resolve to no other address.
 */
export async function joinOtherSeeds(
  agent: JoiningAgent & Pick<Agent, 'members'>,
  config: Pick<DiscoveryConfig, 'retryJoin' | 'retryIntervalMs' | 'replayOnJoin'>,
  signal: AbortSignal,
): Promise<void> {
  let pauseMs = firstPauseMs;
  for (;;) {
    await pause(pauseMs, signal);
    if (signal.aborted || hasMetOthers(agent)) return;
    try {
      const { addresses, problems } = await findOtherSeeds(agent, config.retryJoin, signal);
      if (addresses.length > 0) await agent.join(addresses, { replay: config.replayOnJoin });
      else if (problems.length > 0) throw new JoinError(problems);
      return;
    } catch (error) {
      if (signal.aborted || hasEnded(error)) return;
      pauseMs = Math.min(2 * pauseMs, config.retryIntervalMs);
      const retry = `retrying in ${formatGoDuration(pauseMs)}`;
      agent.log(
        'WARN',
        `agent: Not connected to any other member yet: ${errorText(error)}, ${retry}`,
      );
    }
  }
}

/** Whether a request failed because the agent has shut down. */
export function hasEnded(error: unknown): boolean {
  return (
    error instanceof ClusterError && (error.code === 'SHUT_DOWN' || error.code === 'ENGINE_DIED')
  );
}
