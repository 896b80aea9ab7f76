import { decodePingPayload } from '../../src/coordinates/ping-payload.js';
import { decodeSnapshotLine } from '../../src/serf/snapshot/snapshot-record.js';
import type { Random } from '../../src/swim/random.js';
import { decodeCompressed } from '../../src/wire/compression.js';
import { DecodeError } from '../../src/wire/decode-error.js';
import { decodeMessage, encodeMessage } from '../../src/wire/message-codec.js';
import { MsgpackReader } from '../../src/wire/msgpack-reader.js';
import { sealPacket } from '../../src/wire/packet.js';
import { FrameDecoder } from '../../src/wire/pipeline-frames.js';
import { decodePushPull } from '../../src/wire/push-pull.js';
import { decodeFilter, decodeSerfMessage, encodeSerfMessage } from '../../src/wire/serf-codec.js';
import { decodeTags } from '../../src/wire/tags.js';
import { encryptedSeal, plainSeal, sealFor } from '../wire/vectors.js';
import { takeBatch } from './call-intake.js';
import { randomInput } from './mutate.js';
import { NodeIntake } from './node-intake.js';
import {
  answers,
  batches,
  coordinates,
  filters,
  frames,
  messages,
  metadata,
  pipelines,
  plainPackets,
  requests,
  serfMessages,
  snapshotLines,
} from './seeds.js';

/**
 * Consumes an input and returns a short description of its effects. Throws if an invariant is
 * violated.
 */
export type Take = (input: Uint8Array) => string | Promise<string>;

/** A consumer of bytes from the network or from a file. */
export interface Target {
  readonly name: string;
  /** Valid and invalid inputs, which are mutated to produce new ones. */
  readonly seeds: readonly Uint8Array[];
  /** Generates inputs that aren't mutations of the seeds. */
  readonly generate?: (random: Random) => Uint8Array;
  /** Creates a fresh instance of the target. */
  readonly create: () => Take;
}

/** Seals packets for another cluster with different keys, which this node must ignore. */
const foreignSeal = sealFor(Buffer.alloc(32, 1).toString('base64'));
const foreignPackets = messages.map((message) => sealPacket([message], false, foreignSeal));

const withoutType = (bytes: Uint8Array) => bytes.subarray(1);
const states = [...requests, ...answers].map(withoutType);
const bodies = messages.map(withoutType);

export const targets: readonly Target[] = [
  node('packet', plainPackets, (intake, input) => intake.packet(input)),
  node('message', messages, (intake, input) => intake.packet(input)),
  {
    ...node('random-packet', [], (intake, input) => intake.harmlessPacket(input)),
    generate: randomInput,
  },
  {
    name: 'foreign-packet',
    seeds: foreignPackets,
    create: () => {
      const intake = new NodeIntake(encryptedSeal.keyring);
      return (input) => intake.harmlessPacket(input);
    },
  },
  node('stream', requests, (intake, input) => intake.stream(input)),
  node('answer', answers, (intake, input) => intake.answer(input)),
  node('pipeline', pipelines, (intake, input) => intake.stream(input)),
  node('pipeline-answer', frames, (intake, input) => intake.pipelineAnswer(input)),
  { name: 'calls', seeds: batches, create: () => takeBatch },
  // Anything that decodes must also encode.
  decoder('decode-message', messages, (input) => {
    const message = decodeMessage(input);
    encodeMessage(message);
    return message;
  }),
  decoder('decode-serf-message', serfMessages, (input) => {
    const message = decodeSerfMessage(input);
    // Don't re-encode states. Their Lamport times may be out of range, and a node never re-encodes
    // another node's state anyway.
    if (message.type !== 'state') encodeSerfMessage(message);
    return message;
  }),
  decoder('decode-frames', frames, (input) =>
    new FrameDecoder(plainSeal).push(input.slice()).flatMap(({ messages }) => messages),
  ),
  decoder('decode-state', states, decodePushPull),
  decoder('decode-compressed', states, (input) => decodeCompressed(input, 1024 * 1024)),
  decoder('decode-filter', filters, decodeFilter),
  decoder('decode-tags', metadata, decodeTags),
  decoder('decode-coordinate', coordinates, decodePingPayload),
  decoder('skip-value', bodies, (input) => new MsgpackReader(input).skip()),
  decoder('decode-snapshot', snapshotLines, (input) =>
    decodeSnapshotLine(new TextDecoder().decode(input)),
  ),
];

function node(
  name: string,
  seeds: readonly Uint8Array[],
  take: (intake: NodeIntake, input: Uint8Array) => string | Promise<string>,
): Target {
  return {
    name,
    seeds,
    create: () => {
      const intake = new NodeIntake();
      return (input) => take(intake, input);
    },
  };
}

/** Creates a target for a decoder, which may only reject its input by throwing a DecodeError. */
function decoder(
  name: string,
  seeds: readonly Uint8Array[],
  decode: (input: Uint8Array) => unknown,
): Target {
  const take: Take = (input) => {
    try {
      return shapeOf(decode(input), 2);
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error;
      return `${error.code} ${error.message.replaceAll(/\d+/g, 'N')}`;
    }
  };
  return { name, seeds, create: () => take };
}

/**
 * Describes a value's shape. Inputs that decode to the same shape have probably taken the same code
 * path.
 */
function shapeOf(value: unknown, levels: number): string {
  if (typeof value !== 'object' || value === null) return value ? typeof value : 'zero';
  if (levels === 0 || value instanceof Uint8Array) return 'object';
  return Object.entries(value)
    .slice(0, 12)
    .map(([key, each]) => (key === 'type' ? each : shapeOf(each, levels - 1)))
    .join();
}
