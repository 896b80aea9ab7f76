import type { NodeReport } from '@tserf/agent/experimental';
import { byCodePoint } from '@tserf/core/internal';
import { rolloutTrait } from '@tserf/rollout/protocol';

/**
 * Maximum number of rollout kinds. Each costs memory and a periodic query, and any member can
 * report made-up ones.
 */
const kindLimit = 12;

/**
 * Returns the names of the cluster's rollout plugins. Above the limit, local plugins take priority,
 * followed by those that run on the most nodes.
 */
export function rolloutPlugins(
  reports: Iterable<[node: string, report: Pick<NodeReport, 'plugins'>]>,
  selfName: string,
): string[] {
  const weights = new Map<string, number>();
  for (const [node, { plugins }] of reports) {
    const kinds = plugins.filter(({ traits }) => traits.includes(rolloutTrait));
    const weight = node === selfName ? Number.MAX_SAFE_INTEGER : 1;
    for (const name of new Set(kinds.map(({ name }) => name)))
      weights.set(name, (weights.get(name) ?? 0) + weight);
  }
  return [...weights]
    .sort(([nameA, a], [nameB, b]) => b - a || byCodePoint(nameA, nameB))
    .slice(0, kindLimit)
    .map(([name]) => name)
    .sort(byCodePoint);
}
