import { addressOf } from '../shared/pool/back-ends.js';
import type { PoolTarget } from '../shared/pool/pool-keeper.js';

/**
 * Throttles weight-only changes to one per `intervalMs`, because every nginx reload leaves old
 * workers running. Adding or removing a server is never delayed. The periodic `apply` call delivers
 * throttled changes later.
 */
export function throttleWeights(target: PoolTarget, intervalMs: number): PoolTarget {
  let lastChange: { readonly servers: string; readonly atMs: number } | undefined;
  return {
    ...target,
    async apply(backEnds, signal) {
      const servers = backEnds.map(addressOf).sort().join();
      if (servers === lastChange?.servers && performance.now() - lastChange.atMs < intervalMs)
        return false;
      // Reset the throttle first, because the target's state is unknown if `apply` fails.
      lastChange = undefined;
      const hasChanged = await target.apply(backEnds, signal);
      if (hasChanged) lastChange = { servers, atMs: performance.now() };
      return hasChanged;
    },
  };
}
