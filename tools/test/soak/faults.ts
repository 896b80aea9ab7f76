import { setTimeout as sleep } from 'node:timers/promises';
import type { RandomSource } from '@tserf/simulator';
import type { Node } from './node.ts';

/** These nodes are never restarted, so that leaks can accumulate. The others join through them. */
export const seedCount = 3;

/** Temporarily disrupts some nodes. Resolves once all of them are running and reachable again. */
type Fault = (nodes: readonly Node[], random: RandomSource) => Promise<void>;

/** Long enough for a node to be declared failed. */
const longestMs = 25_000;

export const faults: Readonly<Record<string, Fault>> = {
  async kill(nodes, random) {
    const killed = someOf(nodes.slice(seedCount), random);
    await Promise.all(killed.map(({ agent }) => agent.kill()));
    await sleep(random.between(0, longestMs));
    await Promise.all(killed.map((node) => node.start(nodes.slice(0, seedCount))));
  },

  async freeze(nodes, random) {
    const frozen = someOf(nodes, random);
    for (const { agent } of frozen) agent.freeze();
    await sleep(random.between(0, longestMs));
    for (const { agent } of frozen) agent.thaw();
  },

  async restart(nodes, random) {
    for (const node of someOf(nodes.slice(seedCount), random)) {
      await node.agent.leave();
      await node.start(nodes.slice(0, seedCount));
    }
  },

  async partition(nodes, random) {
    const half = random.sample(nodes, nodes.length >> 1);
    const rest = nodes.filter((node) => !half.includes(node));
    for (const node of half) node.refuse(rest);
    for (const node of rest) node.refuse(half);
    await sleep(random.between(0, longestMs));
    for (const node of nodes) node.refuse([]);
  },
};

/** Picks at least one node and at most a quarter of them. */
function someOf(nodes: readonly Node[], random: RandomSource): Node[] {
  return random.sample(nodes, random.integer(1, Math.max(1, nodes.length >> 2)));
}
