import { createServer } from 'node:net';
import { CommandError } from '@tserf/command';

/** The agents listen on this machine only. */
export const HOST = '127.0.0.1';

/** How far to move when a port of a row is in use. With ten, the last digit still shows the agent's number. */
const STEP = 10;

/** The first of `length` free ports in a row, from `preferred` on. They are easier to type than random ones. */
export async function findPorts(preferred: number, length: number): Promise<number> {
  for (let first = preferred; first + length <= 65_536; first += STEP) {
    const ports = Array.from({ length }, (_, index) => first + index);
    if ((await Promise.all(ports.map(isFree))).every(Boolean)) return first;
  }
  throw new CommandError(`no ${length} free ports in a row from ${preferred} on ${HOST}`);
}

function isFree(port: number): Promise<boolean> {
  const server = createServer();
  return new Promise((resolve) => {
    server.once('error', () => resolve(false));
    server.listen(port, HOST, () => server.close(() => resolve(true)));
  });
}
