import { ClusterError } from '@tserf/core';
import { errorText, formatGoDuration, pause } from '@tserf/core/internal';
import { type JoiningAgent, joinListed } from './providers/join-listed.js';
import type { DiscoveryConfig } from './settings.js';

export type RetryJoinResult = 'joined' | 'gave up' | 'stopped';

/**
 * Delay before the first retry, which then doubles up to the configured interval. It starts short
 * because nodes that start together are usually ready within seconds.
 */
const firstPauseMs = 1_000;

/**
 * Retries joining in the background until an address responds (protocol/agent §8.2). Only retries
 * that waited a full interval count toward the limit. As in Serf, the agent's own address counts. The
 * engine goes on looking for the other seeds, and the search for members for those of providers.
 *
 * @param onFailure Called after each attempt that will be repeated.
 */
export async function retryJoin(
  agent: JoiningAgent,
  config: Pick<
    DiscoveryConfig,
    'retryJoin' | 'retryIntervalMs' | 'retryMaxAttempts' | 'replayOnJoin'
  >,
  signal: AbortSignal,
  onFailure?: () => void,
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
      onFailure?.();
      await pause(pauseMs, signal);
      pauseMs *= 2;
    }
  }
  return 'stopped';
}

/** Whether a request failed because the agent has shut down. */
export function hasEnded(error: unknown): boolean {
  return (
    error instanceof ClusterError && (error.code === 'SHUT_DOWN' || error.code === 'ENGINE_DIED')
  );
}
