import { byCodePoint, printable, shortList } from '@tserf/core/internal';

/**
 * A short digest of each setting of a service, by name, in up to 1,000 characters of JSON. Null
 * marks a setting that may differ on this node. Every member can read the digests.
 */
export type SettingDigests = Readonly<Record<string, string | null>>;

const limitCharacters = 1_000;

/** Whether digests are printable, and small enough to be declared. */
export function areValidDigests(settings: SettingDigests): boolean {
  const isValid = ([name, digest]: [string, unknown]) =>
    printable(name) === name && (digest === null || typeof digest === 'string');
  return (
    JSON.stringify(settings).length <= limitCharacters && Object.entries(settings).every(isValid)
  );
}

/**
 * Compares the settings of a service's nodes. Returns the names of the settings in which each node
 * differs from the majority, omitting nodes that don't. Without a majority, all nodes differ.
 */
export function differingSettings(
  byNode: ReadonlyMap<string, SettingDigests>,
): ReadonlyMap<string, readonly string[]> {
  const differing = new Map<string, string[]>();
  for (const name of namesIn(byNode)) {
    const digests = [...byNode]
      .map(([node, all]) => ({ node, digest: Object.hasOwn(all, name) ? all[name] : undefined }))
      .filter(({ digest }) => digest !== null);
    const counts = new Map<unknown, number>();
    for (const { digest } of digests) counts.set(digest, (counts.get(digest) ?? 0) + 1);
    for (const { node, digest } of digests)
      if (2 * (counts.get(digest) ?? 0) <= digests.length)
        differing.set(node, [...(differing.get(node) ?? []), name]);
  }
  return differing;
}

/** Describes the result of `differingSettings`. Undefined if all nodes agree. */
export function describeDifferences(
  differing: ReadonlyMap<string, readonly string[]>,
): string | undefined {
  if (differing.size === 0) return undefined;
  const nodes = [...differing.keys()].sort(byCodePoint);
  const names = [...new Set([...differing.values()].flat())].sort(byCodePoint);
  return `settings differ on ${shortList(nodes, 3)}: ${shortList(names, 3)}`;
}

/** More names than one node can declare. This bounds the work if members invent names. */
const namesLimit = 200;

function namesIn(byNode: ReadonlyMap<string, SettingDigests>): string[] {
  const names = new Set([...byNode.values()].flatMap((settings) => Object.keys(settings)));
  return [...names].sort(byCodePoint).slice(0, namesLimit);
}
