import { RequestError } from '@tserf/core';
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

/**
 * A read-through cache in which each key is kept by one member.
 *
 * @param {import('@tserf/core').Cluster} cluster
 * @param {(key: string) => Promise<unknown>} load Reads a value from the source of truth.
 */
export function shardedCache(cluster, load) {
  // Store promises, so that concurrent misses share one load and an invalidation also discards a
  // load in progress. The TTL bounds how long a value stays stale on a member that missed an
  // invalidation.
  /** @type {LRUCache<string, Promise<unknown>>} */
  const entries = new LRUCache({ max: 10_000, ttl: 60_000 });

  cluster.onRequest('cache.get', async ({ text: key }) => {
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
    /** @param {string} key */
    async get(key) {
      for (const { name } of cluster.ownersOf(key, { tags, replicas })) {
        try {
          const response = await cluster.request(name, 'cache.get', key, { timeoutMs });
          return { ...Object(response.json()), from: name };
        } catch (error) {
          if (!isDown(error)) throw error;
        }
      }
      return { value: await load(key), hit: false, from: cluster.name };
    },

    /**
     * Call this after a write. Resolves once no reachable member has the old value.
     * @param {string} key
     */
    async invalidate(key) {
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

/**
 * A `REMOTE_ERROR` means that `load` failed, which would also happen on another member.
 * @param {unknown} error
 */
function isDown(error) {
  return error instanceof RequestError && error.code !== 'REMOTE_ERROR';
}
