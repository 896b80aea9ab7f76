import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { RpcError } from '../wire/rpc-error.js';
import { isSocketPath, socketsFor } from '../wire/sockets.js';

const defaultPort = 7373;

/**
 * Connects to the Unix socket of the agent at this address, if it has one that the current user may
 * open.
 */
export async function dialLocal(address: string | undefined, signal: AbortSignal) {
  for (const path of socketsFor(address)) {
    const socket = await dial(path, signal).catch(() => undefined);
    if (socket !== undefined) return socket;
  }
  return undefined;
}

/** Opens a connection to `host:port` or to a socket path. */
export async function dial(address: string, signal: AbortSignal): Promise<Socket> {
  const socket = isSocketPath(address) ? connect(address) : connectTcp(parse(address));
  try {
    await once(socket, 'connect', { signal });
    return socket;
  } catch (error) {
    // A second error on this socket must not crash the process.
    socket.on('error', () => {}).destroy();
    const cause = signal.aborted ? signal.reason : error;
    if (signal.aborted && !(cause instanceof RpcError)) throw cause;
    throw new RpcError(
      'CONNECT_FAILED',
      `cannot connect to ${address}: ${cause.message || cause.code}`,
      { cause },
    );
  }
}

function connectTcp({ hostname, port }: URL): Socket {
  return connect({
    // Use 127.0.0.1 for `localhost`, which also resolves to ::1, where any other user could be
    // listening.
    host: hostname === 'localhost' ? '127.0.0.1' : hostname.replace(/^\[(.*)\]$/, '$1'),
    port: Number(port || defaultPort),
    noDelay: true,
    // A stream may be idle for days, so rely on TCP keepalive to detect a dead agent.
    keepAlive: true,
    keepAliveInitialDelay: 15_000,
  });
}

function parse(address: string): URL {
  try {
    return new URL(`tcp://${address}`);
  } catch (cause) {
    const message = `invalid address "${address}" (example: 127.0.0.1:${defaultPort})`;
    throw new RpcError('CONNECT_FAILED', message, { cause });
  }
}
