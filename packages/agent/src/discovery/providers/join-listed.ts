import { JoinError } from '@tserf/core';
import { joinHostPort } from '@tserf/core/internal';
import type { Agent } from '../../node/agent.js';
import { isProviderAddress, maskSecrets, ProviderError } from '../../node/provider-address.js';

/** The parts of an agent that joining needs. */
export type JoiningAgent = Pick<Agent, 'join' | 'log' | 'local' | 'bindAddress'>;

interface JoinListedOptions {
  readonly replay: boolean;
  readonly signal: AbortSignal;
}

/**
 * Joins the entries of `start_join` or `retry_join`, resolving provider entries first. A failing
 * provider does not prevent joining the other entries. Resolves to the number of addresses that
 * responded.
 *
 * @throws {JoinError} If none responded.
 */
export async function joinListed(
  agent: JoiningAgent,
  entries: readonly string[],
  { replay, signal }: JoinListedOptions,
): Promise<number> {
  const problems: string[] = [];
  const found = entries.map(async (entry) => {
    if (!isProviderAddress(entry)) return [entry];
    // Imported lazily, because most agents don't need it.
    const { findHosts, someOf } = await import('./find-hosts.js');
    try {
      const hosts = await findHosts(agent, entry, signal);
      if (hosts.length === 0) problems.push(`${maskSecrets(entry)}: no other member found`);
      return someOf(hosts).map(({ host, port }) => joinHostPort(host, port));
    } catch (error) {
      if (!(error instanceof ProviderError)) throw error;
      problems.push(error.message);
      return [];
    }
  });
  const addresses = [...new Set((await Promise.all(found)).flat())];
  if (addresses.length === 0) throw new JoinError(problems);
  for (const problem of problems) agent.log('WARN', `agent: ${problem}`);
  return agent.join(addresses, { replay });
}
