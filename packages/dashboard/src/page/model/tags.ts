import { computed } from '@preact/signals';
import type { Node } from '../../api/schemas.js';
import { nodes } from '../agent/state.js';
import { naturalOrder } from '../format/words.js';

/** The value of a tag, or nothing. A tag may be called `constructor`. */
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

/** The tag that says what a node does. */
export const roleKey = firstInUse('role', 'service', 'app', 'type');
/** The tag that says where a node is. */
export const siteKey = firstInUse('dc', 'datacenter', 'site', 'zone', 'az', 'region', 'rack');

/** The rarest tag that all of these nodes have and most others lack. For failed nodes, it often names the cause. */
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
