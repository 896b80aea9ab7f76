import { createSocket } from 'node:dgram';
import { createServer } from 'node:net';

/**
 * The port range for tests. A process reserves port N by listening on N + `count`. The range starts
 * above 10080, which `fetch` blocks.
 */
const first = 10_100;
const count = 10_000;

/** Like `freePorts`, for one port. */
export function freePort(): Promise<number> {
  return freePorts(1);
}

/**
 * Finds consecutive ports on 127.0.0.1 that are free for both TCP and UDP, reserves them until this
 * process exits, and returns the first.
 */
export async function freePorts(length: number): Promise<number> {
  for (let attempt = 0; attempt < 200; attempt += 1) {
    const port = first + Math.floor(Math.random() * (count - length + 1));
    const reserved = await Promise.all(Array.from({ length }, (_, index) => reserve(port + index)));
    if (reserved.every(Boolean)) return port;
  }
  throw new Error(`no free port between ${first} and ${first + count} after 200 tries`);
}

async function reserve(port: number): Promise<boolean> {
  return (await claim(port + count)) && (await tcpIsFree(port)) && (await udpIsFree(port));
}

/** Listens on `port` until this process exits. Returns false if the port is in use. */
function claim(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer().unref();
    server.once('error', () => resolve(false));
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => resolve(true));
  });
}

function tcpIsFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen({ port, host: '127.0.0.1', exclusive: true }, () => {
      server.close(() => resolve(true));
    });
  });
}

function udpIsFree(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket('udp4');
    socket.once('error', () => resolve(false));
    socket.bind({ port, address: '127.0.0.1', exclusive: true }, () => {
      socket.close(() => resolve(true));
    });
  });
}
