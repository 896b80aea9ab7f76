import { setTimeout as sleep } from 'node:timers/promises';
import { type Cluster, defineCall, Owners, RequestError, ResponderError } from '@tserf/core';
import { z } from 'zod';

/** A page must fit in a response of 1 MiB, and a character can take three bytes. */
const pageCharacters = 300_000;
const retryMs = 20;

const entry = z.object({ key: z.string(), version: z.number(), value: z.unknown() });
type Entry = z.infer<typeof entry>;

/**
 * Keeps each key's value in the memory of its owner. Whenever the owners change, each fetches its new
 * keys from the others, and serves them only once it has heard from all. A member hands keys over only
 * if it agrees on the owners, so it has stopped serving them. It forgets them only once they have
 * arrived, so any step can be repeated.
 *
 * @param name The prefix of its request's name. Values travel as JSON, and must stay below 1 MB each.
 * @param tags Every member with these tags must call this function.
 */
export function ownedValues<Value>(cluster: Cluster, name: string, tags: Record<string, string>) {
  const nextPage = defineCall({
    name: `${name}.handoff`,
    input: z.object({ owners: z.string(), received: z.string() }),
    output: z.object({ id: z.string(), entries: z.array(entry) }),
  });
  const entries = new Map<string, Entry>();
  /** The owners now, and all that there have been since this member last heard from all others. */
  let current: Owners = new Owners([]);
  let history = [current];
  /** What each owner has yet to get, and the page that it was last sent. */
  let outgoing = new Map<string | undefined, Entry[]>();
  const sent = new Map<string, { id: string; entries: Entry[] }>();
  let fetching = new AbortController();
  let handedOver: PromiseWithResolvers<void> | undefined;

  cluster.onRequest(nextPage, ({ owners, received }, { from }) => {
    if (owners !== current.fingerprint) throw new ResponderError('OTHER_OWNERS');
    const last = sent.get(from);
    if (last !== undefined && last.id !== received) return last;
    for (const { key } of last?.entries ?? []) entries.delete(key);
    if (entries.size === 0) handedOver?.resolve();
    const page = { id: crypto.randomUUID(), entries: takePage(outgoing.get(from) ?? []) };
    sent.set(from, page);
    return page;
  });

  cluster.watchOwners({ tags }, async (owners) => {
    current = owners;
    history.push(owners);
    outgoing = Map.groupBy(entries.values(), ({ key }) => owners.ownerOf(key)?.name);
    sent.clear();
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
    } else if (entries.size > 0) {
      // This member has released its keys, and `releaseKeys` waits for this.
      handedOver ??= Promise.withResolvers();
      // If it is the last, another may have just started.
      if (owners.members.length === 0) await sleep(1_000, undefined, { ref: false });
      if (current.members.length === 0) handedOver.resolve();
      await handedOver.promise;
    }
  });

  async function fetchFrom(member: string, owners: string, signal: AbortSignal) {
    for (let received = ''; !signal.aborted && cluster.member(member)?.status === 'alive';) {
      try {
        const page = await cluster.request(member, nextPage, { owners, received }, { signal });
        if (signal.aborted || page.entries.length === 0) return;
        for (const each of page.entries)
          if (each.version > (entries.get(each.key)?.version ?? 0)) entries.set(each.key, each);
        received = page.id;
      } catch (error) {
        // These would only happen again. The node logs what its listener throws.
        if (error instanceof RequestError && /^(INVALID|REMOTE)_/.test(error.code)) throw error;
        await sleep(retryMs);
      }
    }
  }

  /** Throws `NOT_OWNER` if the key is elsewhere, or may be on its way here. */
  function get(key: string): Value | undefined {
    if (history.every((owners) => owners.ownerOf(key)?.name === cluster.name))
      return entries.get(key)?.value as Value | undefined;
    throw new ResponderError('NOT_OWNER', 'the key is moving to another member');
  }

  /** Replaces a key's value. `undefined` deletes it. Throws like `get`. */
  function update<Next extends Value | undefined>(key: string, change: (value?: Value) => Next) {
    const value = change(get(key));
    if (value === undefined) entries.delete(key);
    else entries.set(key, { key, version: (entries.get(key)?.version ?? 0) + 1, value });
    return value;
  }

  return { get, update, entries: () => entries.values() as Iterable<Entry & { value: Value }> };
}

function takePage(waiting: Entry[]): Entry[] {
  let characters = 0;
  const full = waiting.findIndex((each) => {
    characters += JSON.stringify(each).length;
    return characters > pageCharacters;
  });
  return waiting.splice(0, full === -1 ? waiting.length : Math.max(1, full));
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
