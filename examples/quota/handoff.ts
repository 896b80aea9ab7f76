import { setTimeout as sleep } from 'node:timers/promises';
import { type Cluster, defineCall, Owners, RequestError, ResponderError } from '@tserf/core';
import { z } from 'zod';

/** A page's keys must fit in a request, and its values in a response. */
const pageSize = 100;
const retryMs = 20;

/**
 * Keeps each key's value in the memory of its owner. Whenever the owners change, each fetches its new
 * keys from the others, and serves them only once it has heard from all. A member hands keys over only
 * if it agrees on the owners, so it has stopped serving them. It forgets them only once they have
 * arrived, so any step can be repeated.
 *
 * @param name The prefix of its request's name. Values travel as JSON.
 * @param tags Every member with these tags must call this function.
 */
export function ownedValues<Value>(cluster: Cluster, name: string, tags: Record<string, string>) {
  const stamp = z.object({ key: z.string(), version: z.number() });
  const nextPage = defineCall({
    name: `${name}.handoff`,
    input: z.object({ owners: z.string(), received: z.array(stamp) }),
    output: z.array(stamp.extend({ value: z.unknown() })),
  });
  const entries = new Map<string, { key: string; version: number; value: unknown }>();
  /** The owners now, and all that there have been since this member last heard from all others. */
  let current: Owners = new Owners([]);
  let history = [current];
  let keysByOwner = new Map<string | undefined, Set<string>>();
  let fetching = new AbortController();
  let handedOver: PromiseWithResolvers<void> | undefined;

  cluster.onRequest(nextPage, ({ owners, received }, { from }) => {
    if (owners !== current.fingerprint) throw new ResponderError('OTHER_OWNERS');
    const keys = keysByOwner.get(from) ?? new Set();
    for (const { key, version } of received)
      if (version === entries.get(key)?.version && keys.delete(key)) entries.delete(key);
    if (entries.size === 0) handedOver?.resolve();
    return [...keys.values().take(pageSize)].flatMap((key) => entries.get(key) ?? []);
  });

  cluster.watchOwners({ tags }, async (owners) => {
    current = owners;
    history.push(owners);
    keysByOwner = new Map();
    for (const key of entries.keys())
      keysByOwner.getOrInsertComputed(owners.ownerOf(key)?.name, () => new Set()).add(key);
    fetching.abort();
    fetching = new AbortController();
    const { signal } = fetching;

    if (owners.members.some(({ name }) => name === cluster.name)) {
      const others = cluster.members.filter(
        (member) =>
          member.name !== cluster.name &&
          Object.entries(tags).every(([tag, value]) => member.tags[tag] === value),
      );
      await Promise.all(others.map(({ name }) => fetchFrom(name, owners.fingerprint, signal)));
      if (!signal.aborted) history = [owners];
    } else if (entries.size > 0 && owners.members.length > 0) {
      // This member has released its keys, and `close` waits for this.
      handedOver ??= Promise.withResolvers();
      await handedOver.promise;
    } else handedOver?.resolve();
  });

  async function fetchFrom(member: string, owners: string, signal: AbortSignal) {
    let received: { key: string; version: number }[] = [];
    while (!signal.aborted && cluster.member(member)?.status === 'alive') {
      try {
        const page = await cluster.request(member, nextPage, { owners, received }, { signal });
        if (signal.aborted || page.length === 0) return;
        for (const each of page)
          if (each.version > (entries.get(each.key)?.version ?? 0)) entries.set(each.key, each);
        received = page.map(({ key, version }) => ({ key, version }));
      } catch (error) {
        if (error instanceof RequestError && error.code.startsWith('INVALID')) throw error;
        await sleep(retryMs);
      }
    }
  }

  return {
    /** Replaces a key's value. Throws `NOT_OWNER` if it is elsewhere, or may be on its way here. */
    update(key: string, change: (value: Value | undefined) => Value): Value {
      if (!history.every((owners) => owners.ownerOf(key)?.name === cluster.name))
        throw new ResponderError('NOT_OWNER', 'the key is moving to another member');
      const { version = 0, value: before } = entries.get(key) ?? {};
      const value = change(before as Value | undefined);
      entries.set(key, { key, version: version + 1, value });
      return value;
    },
    entries: () => entries.values() as Iterable<{ key: string; value: Value }>,
  };
}

/** Repeats a request by key for up to five seconds, while its key is on the move. */
export async function afterHandoff<Output>(request: () => Promise<Output>): Promise<Output> {
  for (const untilMs = performance.now() + 5_000; ; await sleep(retryMs)) {
    try {
      return await request();
    } catch (error) {
      const isMoving = error instanceof ResponderError && error.code === 'NOT_OWNER';
      if (!isMoving || performance.now() > untilMs) throw error;
    }
  }
}
