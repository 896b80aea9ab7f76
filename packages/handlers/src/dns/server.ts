import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer, isIPv6, type Socket } from 'node:net';
import { framed, messagesOf } from './wire.js';

/** Clients with a connection that is idle for longer must connect again. */
const idleLimitMs = 10_000;
const connectionLimit = 128;
/** Queries have at most some 300 bytes; cookies and padding may make them longer. */
const longestQueryBytes = 4_096;

export interface ServerOptions {
  readonly host: string;
  readonly port: number;
  /** Returns undefined to send no answer. Must not throw. */
  readonly respond: (query: Buffer, transport: 'udp' | 'tcp') => Buffer | undefined;
  /** Called for errors of the UDP socket while it runs. */
  readonly onError: (error: Error) => void;
}

/**
 * Listens for DNS queries by UDP and TCP. Resolves to the function that stops the server. Rejects with the system's error if the address
 * cannot be used.
 */
export async function listen({ host, port, respond, onError }: ServerOptions) {
  const udp = createSocket(isIPv6(host) ? 'udp6' : 'udp4', (query, client) => {
    const response = client.port === 0 ? undefined : respond(query, 'udp');
    // A client that cannot be reached gets no answer. The callback keeps that from being an error of the socket.
    if (response !== undefined) udp.send(response, client.port, client.address, () => {});
  });
  const connections = new Set<Socket>();
  const tcp = createServer((connection) => {
    connections.add(connection);
    connection.on('close', () => connections.delete(connection));
    connection.setTimeout(idleLimitMs, () => connection.destroy());
    // Clients may break off at any time.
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

/** Answers queries until the connection ends. */
async function answerAll(connection: Socket, respond: ServerOptions['respond']): Promise<void> {
  for await (const query of messagesOf(connection, longestQueryBytes)) {
    const response = respond(query, 'tcp');
    if (response === undefined) continue;
    // Without waiting, a client that does not read its answers would fill the memory.
    if (!connection.write(framed(response))) await once(connection, 'drain');
  }
}
