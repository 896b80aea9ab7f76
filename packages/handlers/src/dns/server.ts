import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, isIPv6, type Socket } from 'node:net';
import { framed, messagesOf } from './wire.js';

/** Idle connections are closed after this time. */
const idleLimitMs = 10_000;
const connectionLimit = 128;
/** A query is at most about 300 bytes, plus any cookies and padding. */
const maxQueryBytes = 4_096;

export interface ServerOptions {
  readonly host: string;
  readonly port: number;
  /** Returns undefined to send no response. Must not throw. */
  readonly respond: (query: Buffer, transport: 'udp' | 'tcp') => Buffer | undefined;
  /** Called for socket errors while the server is running. */
  readonly onError: (error: Error) => void;
}

/**
 * Listens for DNS queries over UDP and TCP. Resolves to a function that stops the server. Rejects
 * with the system error if it cannot listen on the address.
 */
export async function listen({ host, port, respond, onError }: ServerOptions) {
  const udp = createSocket(isIPv6(host) ? 'udp6' : 'udp4', (query, client) => {
    const response = client.port === 0 ? undefined : respond(query, 'udp');
    // The callback swallows send errors, so that an unreachable client doesn't raise an error on
    // the socket.
    if (response !== undefined) udp.send(response, client.port, client.address, () => {});
  });
  const connections = new Set<Socket>();
  const tcp = createServer((connection) => {
    connections.add(connection);
    connection.on('close', () => connections.delete(connection));
    connection.setTimeout(idleLimitMs, () => connection.destroy());
    // Clients may disconnect at any time.
    answerAll(connection, respond).catch(() => connection.destroy());
  });
  tcp.maxConnections = connectionLimit;
  const stop = async () => {
    for (const connection of connections) connection.destroy();
    await Promise.all([udp[Symbol.asyncDispose](), tcp[Symbol.asyncDispose]()]);
  };
  try {
    await once(udp.bind({ port, address: host }), 'listening');
    udp.on('error', onError);
    await once(tcp.listen({ port, host }), 'listening');
    tcp.on('error', onError);
    return stop;
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Answers queries until the connection closes. */
async function answerAll(connection: Socket, respond: ServerOptions['respond']): Promise<void> {
  for await (const query of messagesOf(connection, maxQueryBytes)) {
    const response = respond(query, 'tcp');
    if (response === undefined) continue;
    // Apply backpressure, or a client that never reads its responses could exhaust memory.
    if (!connection.write(framed(response))) await once(connection, 'drain');
  }
}
