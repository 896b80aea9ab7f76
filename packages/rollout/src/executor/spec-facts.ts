import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import type { RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import type { Facts } from '../node-plan/facts.js';

interface SpecParts {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly verifier: Verifier;
}

/** What the accepted and the rejected specs say about a resource on this node. */
export function specFactsOf(
  { host, store, verifier }: SpecParts,
  name: string,
  { resource, isInstalled }: { resource: ManagedResource | undefined; isInstalled: boolean },
): Pick<Facts, 'specs' | 'rejected'> {
  const { self } = host;
  const all = store.allOf(name);
  const desired = store.desiredFor(self, name);
  const latest = store.latestFor(self, name);
  const forgetting = desired ? undefined : store.lastForget(name);
  const stop = store.stopOf(name);
  const dueForget = isInstalled ? forgetting : undefined;
  const doubtful = latest?.type === 'unknown' ? latest : dueForget;
  return {
    specs: {
      all,
      versions: store.of(name),
      desired,
      latest,
      forgetting,
      stop: stop && resource?.stop && stop,
      unsupported: doubtful && verifier.unsupported(doubtful)?.message,
    },
    rejected: {
      version: store.rejected.versionAfter(name, desired ?? forgetting),
      stop: stop ? undefined : store.rejected.stopOf(name, all),
      start: stop && store.rejected.endOf(stop),
    },
  };
}
