import { type Cluster, RequestError } from '@tserf/core';
import { LRUCache } from 'lru-cache';

/** The members with these tags share the cache. */
export const tags = { role: 'cache' };

/** A key lives on its owner. While the owner is unreachable, the next member in line takes over. */
const replicas = 2;

/**
 * How long an unreachable machine can delay a read before the cluster declares it failed. If only
 * the process has died, the connection is refused immediately.
 */
const timeoutMs = 1_000;

interface Lookup<Value> {
  readonly value: Value;
  readonly hit: boolean;
}

/**
 * A read-through cache in which each key is kept by one member. Values travel as JSON.
 *
 * @param load Reads a value from the source of truth.
 */
export function shardedCache<Value>(cluster: Cluster, load: (key: string) => Promise<Value>) {
  // Store promises, so that concurrent misses share one load and an invalidation also discards a
  // load in progress. The TTL bounds how long a value stays stale on a member that missed an
  // invalidation.
  const entries = new LRUCache<string, Promise<Value>>({ max: 10_000, ttl: 60_000 });

  cluster.onRequest('cache.get', async ({ text: key }): Promise<Lookup<Value>> => {
    const cached = entries.get(key);
    if (cached !== undefined) return { value: await cached, hit: true };
    const loading = load(key);
    entries.set(key, loading);
    loading.catch(() => entries.delete(key));
    return { value: await loading, hit: false };
  });
  cluster.onRequest('cache.delete', ({ text: key }) => entries.delete(key));
  cluster.on('user', ({ name }) => {
    if (name === 'cache.clear') entries.clear();
  });

  // Drop keys that have moved, because this member no longer receives their invalidations.
  cluster.watchOwners({ tags }, (owners) => {
    for (const key of [...entries.keys()])
      if (owners.ownerOf(key)?.name !== cluster.name) entries.delete(key);
  });

  return {
    async get(key: string): Promise<Lookup<Value> & { from: string }> {
      for (const { name } of cluster.ownersOf(key, { tags, replicas })) {
        try {
          const response = await cluster.request(name, 'cache.get', key, { timeoutMs });
          return { ...(response.json() as Lookup<Value>), from: name };
        } catch (error) {
          if (!isDown(error)) throw error;
        }
      }
      return { value: await load(key), hit: false, from: cluster.name };
    },

    /** Call this after a write. Resolves once no reachable member has the old value. */
    async invalidate(key: string): Promise<void> {
      const requests = cluster.ownersOf(key, { tags, replicas }).map(async ({ name }) => {
        try {
          await cluster.request(name, 'cache.delete', key);
        } catch (error) {
          if (!isDown(error)) throw error;
        }
      });
      await Promise.all(requests);
    },

    /** Empties the cache on all members, within about a second. */
    clear: () => cluster.event('cache.clear', undefined, { to: tags }),
  };
}

/** A `REMOTE_ERROR` means that `load` failed, which would also happen on another member. */
function isDown(error: unknown): boolean {
  return error instanceof RequestError && error.code !== 'REMOTE_ERROR';
}
