import { createMutex, within } from '@tserf/agent/experimental';
import { type AppConsole, outputSlackBytes } from '../app/console.js';

/** How long to wait for the reader, and then for the pause. Together, well under two seconds. */
const patienceMs = 500;

/**
 * Adapts backpressure to Docker, which silently drops the output that is still unread two seconds
 * after a container has exited. If the reader stalls, this pauses the container, so that it cannot
 * exit, and takes the output that is already on its way, in case it just has.
 */
export function pausingWriter(
  write: AppConsole['write'],
  control: (verb: 'pause' | 'unpause') => Promise<unknown>,
): AppConsole['write'] {
  const serialize = createMutex();
  // Both fail once the container has exited.
  const attempt = (verb: 'pause' | 'unpause') =>
    serialize(() => control(verb).catch(() => undefined));
  let stall:
    | { readonly caughtUp: Promise<void>; readonly paused: Promise<void>; bytes: number }
    | undefined;

  async function pauseUntil(caughtUp: Promise<void>): Promise<void> {
    if ((await within(patienceMs, caughtUp, 'stalled')) !== 'stalled') return;
    const pausing = attempt('pause');
    void caughtUp.then(() => attempt('unpause'));
    await within(patienceMs, pausing, undefined);
  }

  return (name, chunk) => {
    const caughtUp = write(name, chunk);
    if (caughtUp === undefined) return undefined;
    if (stall?.caughtUp !== caughtUp) stall = { caughtUp, paused: pauseUntil(caughtUp), bytes: 0 };
    stall.bytes += chunk.length;
    return stall.bytes < outputSlackBytes ? stall.paused : caughtUp;
  };
}
