import { errorText } from '../common/error-text.js';
import { within } from '../common/timer.js';
import { closeLimitMs } from './calls/limits.js';
import type { ClusterState } from './cluster-state.js';

type Steps = Record<'releaseKeys' | 'leave' | 'shutdown', () => Promise<void>>;

/** How long the listeners of `watchOwners` get to hand over their keys. */
const handOverLimitMs = 3_000;

/** See `Cluster.close`. */
export async function closeGracefully(
  node: Steps,
  state: ClusterState,
  isLeaving: () => boolean,
): Promise<void> {
  const isRunning = () => state.link.end === undefined;
  const warn = (text: string) => state.listeners.report('WARN', `cluster: ${text}`);

  // If the listeners need no time, the leave itself tells the others soon enough.
  const handedOver = state.stopOwning().then(() => true);
  if (isRunning() && !isLeaving() && !(await within(0, handedOver, false))) {
    const released = node.releaseKeys().catch((error) => {
      if (isRunning() && !isLeaving()) warn(`The keys could not be released: ${errorText(error)}`);
    });
    const stopped = state.link.closed.catch(() => undefined);
    const ended = Promise.race([handedOver, released, stopped]).then(() => true);
    if (!(await within(handOverLimitMs, ended, false)))
      warn(
        `Leaving although a listener of watchOwners has not finished within ${handOverLimitMs / 1_000} s of close(). To give it more time, await releaseKeys() first`,
      );
  }

  const leaving = isRunning() ? node.leave() : Promise.resolve();
  const drained = leaving.catch(() => undefined).then(() => state.calls.idle());
  await within(closeLimitMs, drained, undefined);
  if (!state.calls.received.isIdle)
    warn(
      `Abandoning the requests that were not answered within ${closeLimitMs / 1_000} s of close()`,
    );
  await node.shutdown();
}
