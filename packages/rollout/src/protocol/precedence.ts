// Which of a resource's specs count. See docs/internals/protocol/rollouts.md, "Specs".

import { hasSameTargets, hasVersion, isForAll, type Spec } from './spec.js';

/** Maximum number of specs (for different targets) stored per resource. The newest are kept. */
export const specsLimit = 100;

type Dated = Pick<Spec, 'id' | 'atMs' | 'overrides'>;

/** Compares two specs by age. The result is positive if `one` is newer. */
export function compare(one: Dated, other: Dated): number {
  if (overrides(one, other)) return 1;
  if (overrides(other, one)) return -1;
  return one.atMs - other.atMs || (one.id < other.id ? -1 : Number(one.id > other.id));
}

/**
 * Whether a spec ends a stop, which it then does on all nodes. Being newer isn't enough, because its
 * signer may not have known of the stop, as in a partition.
 */
export function endsStop(spec: Spec, stop: Dated): boolean {
  const startedMs = startedMsOf(spec);
  if (startedMs === undefined || compare(spec, stop) <= 0) return false;
  return startedMs >= stop.atMs || overrides(spec, stop);
}

/** Returns the time up to which a spec has ended all stops, if any. */
export function startedMsOf(spec: Spec): number | undefined {
  if (spec.type === 'start' || spec.type === 'forget') return spec.atMs;
  return hasVersion(spec) ? spec.startedMs : undefined;
}

/** Like `startedMsOf`, but also covers the postdated stops that these specs override. */
export function stopsEndedMs(specs: readonly Spec[]): number | undefined {
  const timesMs = specs.flatMap((spec) => {
    const startedMs = startedMsOf(spec);
    if (startedMs === undefined) return [];
    return [startedMs, ...(spec.overrides ?? []).map(({ atMs }) => atMs)];
  });
  return timesMs.length > 0 ? Math.max(...timesMs) : undefined;
}

/**
 * Adds a committed spec, and drops those that it supersedes. Returns `specs` itself if nothing
 * changes.
 */
export function remember(specs: readonly Spec[], spec: Spec): readonly Spec[] {
  if (specs.some((known) => known.id === spec.id || supersedes(known, spec))) return specs;
  const others = specs.filter((known) => !supersedes(spec, known));
  const all = oldestFirst([...others, spec]);
  // A known action for all nodes is never evicted, or those that it has superseded could come back.
  const isEvictable = (each: Spec) => !isForAll(each) || each.type === 'unknown';
  const evicted = all.length > specsLimit ? all.find(isEvictable) : undefined;
  return evicted === spec ? specs : all.filter((each) => each !== evicted);
}

/** A spec stays as long as it is needed to keep a postdated one from coming back. */
function supersedes(one: Spec, other: Spec): boolean {
  if (!replaces(one, other)) return false;
  if (!isForAll(one) && !hasSameTargets(one, other)) return false;
  return [other, ...(other.overrides ?? [])].every((each) => compare(one, each) > 0);
}

/** Whether a spec decides all that an older one has decided. */
function replaces(one: Spec, older: Spec): boolean {
  if (older.type === 'unknown')
    return one.type === 'unknown' && one.signedType === older.signedType;
  switch (one.type) {
    case 'update':
    case 'rollback':
      if (older.type === 'stop') return endsStop(one, older);
      // The older one may be the only proof that a stop has ended, which an absent node still has.
      return (one.startedMs ?? 0) >= Math.min(startedMsOf(older) ?? 0, one.atMs - 1);
    case 'forget':
      return true;
    case 'stop':
    case 'start':
      return older.type === 'stop' || older.type === 'start';
    case 'restart':
    case 'unknown':
      return false;
  }
}

/** A postdated spec goes before the first one that overrides it, even if later ones don't list it. */
function oldestFirst(specs: readonly Spec[]): Spec[] {
  const signedByMs = (spec: Spec) =>
    Math.min(spec.atMs, ...specs.flatMap((each) => (overrides(each, spec) ? each.atMs : [])));
  return specs.toSorted((one, other) => signedByMs(one) - signedByMs(other) || compare(one, other));
}

function overrides(one: Dated, other: Dated): boolean {
  return one.overrides?.some(({ id }) => id === other.id) ?? false;
}
