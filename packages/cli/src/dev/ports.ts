import { createServer } from 'node:net';
import { CommandError } from '@tserf/command';

/** The agents listen on loopback only. */
export const HOST = '127.0.0.1';

/**
 * How far to shift the range when one of its ports is in use. Shifting by ten means that the last
 * digit still identifies the agent.
 */
const STEP = 10;

/**
 * Finds `length` consecutive free ports at or above `preferred`, and returns the first. Consecutive
 * ports are easier to type than random ones.
 */
export async function findPorts(preferred: number, length: number): Promise<number> {
  for (let first = preferred; first + length <= 65_536; first += STEP) {
    const ports = Array.from({ length }, (_, index) => first + index);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return first;
  }
  throw new CommandError(
    `cannot find ${length} consecutive free ports from ${preferred} on ${HOST}`,
  );
}

function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, HOST, () => server.close(() => resolve(true)));
  });
}
