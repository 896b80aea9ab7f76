import { after } from '@tserf/agent/experimental';
import type { RolloutHost } from '../host/host.js';

/**
 * Implements the host's `pause` with real timers. A large rollout has thousands of timers, so they
 * all share one abort listener, because adding or removing a listener takes time linear in the
 * number of listeners.
 */
export function pausesUntil(signal: AbortSignal): RolloutHost['pause'] {
  const pending = new Set<() => void>();
  signal.addEventListener('abort', () => {
    for (const finish of pending) finish();
  });
  return async (ms, work) => {
    signal.throwIfAborted();
    await new Promise<void>((resolve) => {
      const finish = () => {
        timer.cancel();
        pending.delete(finish);
        resolve();
      };
      const timer = after(ms, finish);
      pending.add(finish);
      work?.then(finish, finish);
    });
    signal.throwIfAborted();
  };
}
