import { RequestError } from '@tserf/core';
import { LRUCache } from 'lru-cache';

/** The members with these tags share the cache. */
export const tags = { role: 'cache' };

/** A key lives on its owner. While that is unreachable, the member that would take over from it steps in. */
const replicas = 2;

/** How long a dead machine delays a read, until the cluster declares it failed. A dead process refuses at once. */
const timeoutMs = 1_000;

/**
 * A read-through cache in which each key is kept by one member.
 *
 * @param {import('@tserf/core').Cluster} cluster
 * @param {(key: string) => Promise<unknown>} load Reads a value from the source of truth.
 */
export function shardedCache(cluster, load) {
  // Promises, so that concurrent misses share one load, and an invalidation also discards a load in progress.
  // The TTL bounds how long a value stays stale on a member that missed an invalidation.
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

  // This member no longer hears about changes to a key that has moved, so it must not keep its value.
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
     * Call it after a write. Resolves when no reachable member has the old value.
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
 * A `REMOTE_ERROR` is a failure of `load`, which another member would have, too.
 * @param {unknown} error
 */
function isDown(error) {
  return error instanceof RequestError && error.code !== 'REMOTE_ERROR';
}
