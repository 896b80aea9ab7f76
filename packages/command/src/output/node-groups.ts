import { byCodePoint, plural } from '@tserf/core/internal';

/** Nodes that share a value. */
interface NodeGroup<Value> {
  readonly value: Value;
  readonly nodes: readonly string[];
}

/** Groups nodes whose values serialize to the same JSON. Nodes are sorted by name. */
export function groupNodes<Value>(
  values: Iterable<readonly [node: string, value: Value]>,
): readonly NodeGroup<Value>[] {
  const groups = new Map<string, { value: Value; nodes: string[] }>();
  for (const [node, value] of [...values].sort(([a], [b]) => byCodePoint(a, b))) {
    const key = JSON.stringify(value);
    const group = groups.get(key) ?? { value, nodes: [] };
    if (group.nodes.at(-1) !== node) group.nodes.push(node);
    groups.set(key, group);
  }
  return [...groups.values()];
}

/** Formats a node count, such as `1 node` or `3 nodes`. */
export function countNodes(count: number): string {
  return plural(count, 'node');
}
