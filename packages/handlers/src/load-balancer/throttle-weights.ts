import { addressOf } from '../shared/pool/back-ends.js';
import type { PoolTarget } from '../shared/pool/pool-keeper.js';

/**
 * Holds back changes of weights until the target's last change is `intervalMs` old, because every reload of nginx leaves workers behind.
 * Adding or removing a server is never delayed. The periodic call of `apply` delivers what was held back.
 */
export function throttleWeights(target: PoolTarget, intervalMs: number): PoolTarget {
  let lastChange: { readonly servers: string; readonly atMs: number } | undefined;
  return {
    ...target,
    async apply(backEnds, signal) {
      const servers = backEnds.map(addressOf).sort().join();
      if (servers === lastChange?.servers && performance.now() - lastChange.atMs < intervalMs)
        return false;
      // After a failure, the target's state is unknown.
      lastChange = undefined;
      const hasChanged = await target.apply(backEnds, signal);
      if (hasChanged) lastChange = { servers, atMs: performance.now() };
      return hasChanged;
    },
  };
}
