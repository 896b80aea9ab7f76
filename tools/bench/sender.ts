import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { encodeMessage, encodeSerfMessage, type PacketSeal, sealPacket } from '@tserf/core/pure';

// Sends messages to an agent from a worker thread, so that the benchmark's receiving side can't
// slow it down.

export interface Flood {
  /** The agent's port on 127.0.0.1. */
  readonly port: number;
  readonly kind: 'ping' | 'event';
  readonly perSecond: number;
  readonly seconds: number;
  /**
   * Number of messages sent in earlier runs. Numbering continues from here, because agents drop
   * duplicate events.
   */
  readonly before: number;
}

export interface FloodResult {
  readonly sent: number;
  /** The number of pings that were answered. */
  readonly answered: number;
}

/** Under load, gossip packs several events into one packet. */
const eventsPerPacket = 5;

const seal: PacketSeal = {
  compression: false,
  keyring: undefined,
  label: '',
  verifyIncoming: true,
  verifyOutgoing: true,
};
const payload = new Uint8Array(100).fill(120);

const { port, kind, perSecond, seconds, before } = workerData as Flood;
const perPacket = kind === 'ping' ? 1 : eventsPerPacket;
const socket = createSocket('udp4');
let answered = 0;
socket.on('message', () => {
  answered += 1;
});
socket.connect(port, '127.0.0.1');
await once(socket, 'connect');

const fromMs = performance.now();
let sent = 0;
while (sent < perSecond * seconds) {
  const due = ((performance.now() - fromMs) / 1_000) * perSecond;
  for (; sent < Math.min(due, perSecond * seconds); sent += perPacket)
    socket.send(packetAt(before + sent));
  await sleep(1);
}
await sleep(1_000);
socket.close();
parentPort?.postMessage({ sent, answered } satisfies FloodResult);

function packetAt(index: number): Uint8Array {
  const parts = Array.from({ length: perPacket }, (_, part) =>
    encodeMessage(kind === 'ping' ? pingAt(index) : eventAt(index + part)),
  );
  return sealPacket(parts, false, seal);
}

function pingAt(sequence: number) {
  const source = { sourceAddress: undefined, sourcePort: 0, sourceNode: '' };
  return { type: 'ping', sequence, node: '', ...source } as const;
}

function eventAt(index: number) {
  const event = { name: 'bench', payload, coalesce: false };
  return {
    type: 'user',
    body: encodeSerfMessage({ type: 'userEvent', ltime: index + 1, ...event }),
  } as const;
}
