import { createSocket } from 'node:dgram';
import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { createConnection } from 'node:net';

/** A connection to a metrics server. */
export interface MetricsWire {
  /** Resolves to the reason when the connection closes. */
  readonly broken: Promise<string>;
  /** Bytes that the system has not accepted yet. */
  readonly waitingBytes: number;
  write(lines: readonly string[]): void;
  close(): void;
}

/** Maximum datagram size that avoids fragmentation, even in a tunnel with an MTU of 1,280. */
const datagramBytes = 1_232;

/** Connects to statsd. Rejects if the host name cannot be resolved. */
export async function dialUdp(host: string, port: number): Promise<MetricsWire> {
  // The address decides between IPv4 and IPv6. An empty host means this machine.
  const { address, family } = await lookup(host || '127.0.0.1', { order: 'ipv4first' });
  const socket = createSocket(family === 6 ? 'udp6' : 'udp4').unref();
  let isClosed = false;
  const close = (): void => {
    if (!isClosed) socket.close();
    isClosed = true;
  };
  const broken = new Promise<string>((resolve) => {
    socket.on('error', ({ message }) => {
      resolve(message);
      close();
    });
    socket.once('close', () => resolve('the socket was closed'));
  });
  socket.connect(port, address);
  await once(socket, 'connect');
  return {
    broken,
    waitingBytes: 0,
    write(lines) {
      for (const datagram of packed(lines)) if (!isClosed) socket.send(datagram);
    },
    close,
  };
}

/** Connects to statsite. Rejects when the connection is refused. */
export async function dialTcp(host: string, port: number): Promise<MetricsWire> {
  const socket = createConnection({ host, port, noDelay: true }).unref();
  await once(socket, 'connect');
  let reason = 'the connection was closed by the server';
  const broken = new Promise<string>((resolve) => {
    socket.on('error', ({ message }) => {
      reason = message;
    });
    socket.once('close', () => resolve(reason));
  });
  // Statsite sends nothing, but a disconnect is detected only while reading.
  socket.resume();
  return {
    broken,
    get waitingBytes() {
      return socket.writableLength;
    },
    write: (lines) => void (socket.writable && socket.write(lines.join(''))),
    close: () => void socket.destroy(),
  };
}

function packed(lines: readonly string[]): string[] {
  const datagrams: string[] = [];
  let last = '';
  for (const line of lines) {
    if (last !== '' && Buffer.byteLength(last) + Buffer.byteLength(line) > datagramBytes) {
      datagrams.push(last);
      last = '';
    }
    last += line;
  }
  return last === '' ? datagrams : [...datagrams, last];
}
