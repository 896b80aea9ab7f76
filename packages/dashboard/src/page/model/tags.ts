import { computed } from '@preact/signals';
import type { Node } from '../../api/schemas.js';
import { nodes } from '../agent/state.js';
import { naturalOrder } from '../format/words.js';

/** Returns a tag's value. Checks own properties, because a tag may be named `constructor`. */
export const tagOf = ({ tags }: Node, key: string | undefined) =>
  key !== undefined && Object.hasOwn(tags, key) ? tags[key] : undefined;

/** The names of all tags in the cluster. */
export const tagKeys = computed(() => {
  const keys = new Set<string>();
  for (const { tags } of nodes.value) for (const key in tags) keys.add(key);
  return [...keys].sort(naturalOrder);
});

const firstInUse = (...keys: readonly string[]) =>
  computed(() => keys.find((key) => tagKeys.value.includes(key)));

/** The tag that describes a node's role. */
export const roleKey = firstInUse('role', 'service', 'app', 'type');
/** The tag that describes a node's location. */
export const siteKey = firstInUse('dc', 'datacenter', 'site', 'zone', 'az', 'region', 'rack');

/**
 * Returns the rarest tag that all of these nodes have and most others lack. For failed nodes, it
 * often points to the cause.
 */
export function commonTag(some: readonly Node[]): string | undefined {
  if (some.length < 2) return undefined;
  const candidates = Object.entries(some[0]?.tags ?? {}).flatMap(([key, value]) => {
    const hasIt = (node: Node) => tagOf(node, key) === value;
    if (!some.every(hasIt)) return [];
    return { tag: `${key}=${value}`, others: nodes.value.filter(hasIt).length - some.length };
  });
  return candidates
    .filter(({ others }) => others < (nodes.value.length - some.length) / 4)
    .sort((a, b) => a.others - b.others)[0]?.tag;
}
