import { createServer } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

/**
 * Runs `work` while no other process holds the lock of this name. The lock is one of Linux's
 * abstract sockets, so a process that dies releases it.
 */
export async function withLock<T>(name: string, work: () => Promise<T>): Promise<T> {
  for (;;) {
    const lock = createServer();
    const error = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
      lock.once('error', resolve).listen(`\0tserf-test-${name}`, () => resolve(undefined));
    });
    if (error === undefined) return work().finally(() => lock.close());
    if (error.code !== 'EADDRINUSE') throw error;
    await sleep(200);
  }
}
