import type { NodeReport } from '@tserf/agent/plugin';
import { byCodePoint } from '@tserf/core/internal';
import { rolloutTrait } from '@tserf/rollout/protocol';

/** Maximum number of rollout kinds. Each costs memory and a periodic query, and any member can invent some. */
const kindLimit = 12;

/** The names of the rollout plugins in the cluster. Above the limit, those of this node win, and then those that most nodes run. */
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
