import { decodeMessage, encodeMessage } from '../../src/wire/message-codec.js';
import { openPacket } from '../../src/wire/packet.js';
import { encodeFrame } from '../../src/wire/pipeline-frames.js';
import { encodeMessages, type PipelineMessage } from '../../src/wire/pipeline-messages.js';
import { encodeFilter, encodeSerfMessage } from '../../src/wire/serf-codec.js';
import type { SerfMessage } from '../../src/wire/serf-messages.js';
import { joined } from '../../src/wire/stream.js';
import { frameOf, helloOf } from '../engine/shell-under-test.js';
import { aliveOf, deadOf, suspectOf } from '../swim/engine-under-test.js';
import {
  fromHex,
  joinRepeated,
  malformed,
  newestPackets,
  newestStreams,
  packets,
  plainSeal,
  sealFor,
  streams,
} from '../wire/vectors.js';

/* Seed inputs that the fuzzer mutates. Most were recorded between Serf agents. */

const isPlain = ({ key }: { readonly key: string | null }) => key === null;
const bytesOf = ({ hex }: { readonly hex: string }) => fromHex(hex);
const user = (message: SerfMessage) =>
  ({ type: 'user', body: encodeSerfMessage(message) }) as const;

/** Messages about the members of `NodeIntake`. */
const aboutMembers = [
  aliveOf('self', 1, { incarnation: 9 }),
  suspectOf('self', 1, 'b'),
  deadOf('self', 1, 'b'),
  suspectOf('b', 1, 'c'),
  deadOf('b', 1, 'b'),
  user({ type: 'leave', ltime: 5, node: 'self', prune: false }),
  user({ type: 'leave', ltime: 5, node: 'c', prune: true }),
  user({ type: 'join', ltime: 6, node: 'd' }),
  user({ type: 'crashReport', node: 'b', incarnation: 1, from: 'c' }),
].map(encodeMessage);

const recorded = [...packets, ...newestPackets].flatMap(
  (vector) => openPacket(bytesOf(vector), sealFor(vector.key)).parts,
);

/** Single messages, without packet framing. */
export const messages = [...aboutMembers, ...recorded];

const decoded = messages.map(decodeMessage);

/** Serf messages. */
export const serfMessages = decoded.flatMap((message) =>
  message.type === 'user' ? [message.body] : [],
);

/** The encoded tags of members. */
export const metadata = decoded.flatMap((message) =>
  message.type === 'alive' ? [message.meta] : [],
);

/** The coordinates that acks carry. */
export const coordinates = decoded.flatMap((message) =>
  message.type === 'ack' && message.payload !== undefined ? [message.payload] : [],
);

export const filters = [
  encodeFilter({ type: 'node', nodes: ['self', 'b'] }),
  encodeFilter({ type: 'tag', tag: 'role', expression: '^(web|db)-[0-9]+$' }),
];

/** Whole packets, many of them malformed. */
export const plainPackets = [...packets.filter(isPlain).map(bytesOf), ...malformedBy('udp')];

/** Requests sent by dialing nodes. */
export const requests = [
  ...[...streams, ...newestStreams]
    .flatMap(({ c2s }) => c2s ?? [])
    .filter(isPlain)
    .map(bytesOf),
  ...malformedBy('tcp'),
];

/** Responses sent by accepting nodes. */
export const answers = [...streams, ...newestStreams]
  .flatMap(({ s2c }) => s2c ?? [])
  .filter(isPlain)
  .map(bytesOf);

const someBytes = Uint8Array.of(1, 2, 3);

const call = {
  type: 'call',
  id: 1,
  timeoutMs: 5_000,
  limit: 2_000,
  trace: '{"traceparent":"00-1-2-01"}',
  payload: someBytes,
} as const;

/** The calls that `CallIntake` has open have the IDs 1 and 2. */
const callMessages: PipelineMessage[][] = [
  ...['get', 'hang', 'list', 'throw'].map((name): PipelineMessage[] => [
    { ...call, name },
    { type: 'pull', id: 1, limit: 9_000 },
    { type: 'wanted', id: 1 },
    { type: 'cancel', id: 1, isExpired: true },
    { ...call, name, id: 2 },
  ]),
  [{ type: 'reply', id: 1, outcome: 'REFUSED', payload: someBytes }],
  [{ type: 'reply', id: 1, outcome: 'coded', payload: Buffer.from('FULL: no room') }],
  [{ ...call, name: 'declared', payload: Buffer.from('{"count":1}') }],
  [
    { type: 'item', id: 2, index: 0, payload: someBytes },
    { type: 'ask', id: 2 },
    { type: 'end', id: 2, index: 1 },
    { type: 'reply', id: 1, outcome: 'ok', payload: undefined },
  ],
];

export const batches = callMessages.map((messages) => encodeMessages(messages).payload);

/** The frames of both directions of a pipeline. */
export const frames = [
  frameOf({
    type: 'call',
    id: 2 ** 40,
    name: 'get',
    timeoutMs: 5_000,
    limit: undefined,
    trace: undefined,
    payload: someBytes,
  }),
  ...callMessages.map((messages) => frameOf(...messages)),
  frameOf({ type: 'ack', receivedBytes: 300 }, { type: 'goodbye', reason: 'full' }),
  ...serfMessages.slice(0, 20).map((payload) => frameOf({ type: 'serf', payload })),
  ...encodeFrame([{ type: 'serf', payload: new Uint8Array(2_000) }], {
    ...plainSeal,
    compression: true,
  }).pieces,
];

/** What the dialer of a pipeline sends. */
export const pipelines = [
  helloOf({ node: 'self', isWatch: true }),
  ...frames.map((frame) => joined([helloOf({ node: 'self' }), frame, frame])),
];

function malformedBy(transport: 'udp' | 'tcp'): Uint8Array[] {
  return malformed
    .filter((vector) => vector.transport === transport && vector.target === 'plain')
    .map(({ hex, parts = [] }) => (hex === undefined ? joinRepeated(parts) : fromHex(hex)));
}

export const snapshotLines = [
  'alive: n0 127.0.0.1:27000',
  'alive: with two spaces [::1]:7946',
  'not-alive: n0',
  'clock: 12',
  'leave',
  '# failed: n0 127.0.0.1:27000',
  '# coordinate: {"vec":[0,0,0,0,0,0,0,1e9],"error":1,"adjustment":0,"height":1e-5}',
].map((line) => new TextEncoder().encode(line));
