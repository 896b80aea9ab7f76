// See docs/internals/protocol/rollouts.md, "Service peers".

import { type Member, type RolloutHost, shuffled } from '../host/host.js';
import { peersLimit } from '../protocol/limits.js';

/** Number of members queried at a time when searching for a service's other nodes. */
export const searchWidth = 32;

/**
 * Tells a service's other nodes that this node now runs the service, and finds out which nodes they
 * are. A node that reconciled on its own never took part in a rollout, so without this exchange, it
 * and its peers would not notice each other's absence after a crash.
 *
 * @param isTarget Selects members that probably run the service, which are asked first.
 */
export async function introduce(
  host: RolloutHost,
  service: string,
  isTarget: (member: Member) => boolean,
): Promise<void> {
  const self = host.self.name;
  const others = host.members().filter(({ name, status }) => name !== self && status === 'alive');
  const candidates = shuffled(host, others).sort(
    (one, other) => Number(isTarget(other)) - Number(isTarget(one)),
  );
  const servers: string[] = [];
  const remembered: string[] = [];
  const answered = new Set([self]);
  for (let start = 0; start < candidates.length && servers.length === 0; start += searchWidth) {
    const introductions = candidates.slice(start, start + searchWidth).map(async ({ name }) => {
      const { reply } = await host.askAgent(name, 'introduce', { service, peers: [self] });
      if (reply === undefined) return;
      answered.add(name);
      if (reply.status === 'not-running') return;
      if (reply.availability !== 'empty') servers.push(name);
      remembered.push(...reply.peers);
    });
    await Promise.all(introductions);
  }

  // Also include the peers that other nodes remember, since that is the only way to learn about a
  // node that is down.
  const absent = remembered.filter(
    (name) => !answered.has(name) && host.member(name)?.status !== 'left',
  );
  const peers = [...new Set([...servers, ...absent])].slice(0, peersLimit);
  await host.askAgent(self, 'introduce', { service, peers });
}
