import { DecodeError } from './decode-error.js';
import { messageType, type PushPullNode, type PushPullState } from './messages.js';
import { MsgpackReader } from './msgpack-reader.js';
import { MsgpackWriter } from './msgpack-writer.js';
import { isNextStep, runSync, type Steps } from './steps.js';
import { bool, type Codec, int, plainBytes, struct, text, u16, u32 } from './struct-codec.js';
import { decodeVersions, encodeVersions, type NodeVersions } from './versions.js';

/** The limits that the latest memberlist version enforces (protocol/wire §12). */
const maxPushPullNodes = 1_048_576;
const maxUserStateBytes = 20 * 1024 * 1024;

/** The index of a state is its number on the wire. */
const states = ['alive', 'suspect', 'dead', 'left'] as const;

/** A signed field that holds a count of at most `max`. */
function count(max: number): Codec<number> {
  return { ...int, read: (reader) => reader.uint(max) };
}

/** Encodes one side's state for a stream, type byte first (protocol/wire §10.4). */
export function* encodePushPullInSteps(state: PushPullState): Steps<Uint8Array> {
  const { nodes, userState, join } = state;
  const writer = new MsgpackWriter();
  writer.byte(messageType.pushPull);
  header.write(writer, { nodeCount: nodes.length, userStateBytes: userState.length, join });
  for (const [index, member] of nodes.entries()) {
    if (isNextStep(index)) yield;
    node.write(writer, member);
  }
  return writer.raw(userState).finish();
}

export function encodePushPull(state: PushPullState): Uint8Array {
  return runSync(encodePushPullInSteps(state));
}

/**
 * Decodes a complete state. `body` excludes the type byte, and the returned `userState` is a view
 * of it.
 *
 * @throws {DecodeError} If it is malformed. The code is TRUNCATED if it is shorter than its header
 *   declares.
 */
export function decodePushPull(body: Uint8Array): PushPullState {
  const reader = new MsgpackReader(body);
  const { nodeCount, userStateBytes, join } = decodePushPullHeader(reader);
  if (nodeCount > reader.remaining) {
    throw new DecodeError('TRUNCATED', 'truncated push/pull: fewer members than announced');
  }
  const nodes: PushPullNode[] = [];
  for (let left = nodeCount; left > 0; left -= 1) nodes.push(decodePushPullNode(reader));
  const rest = reader.rest();
  if (rest.length < userStateBytes) {
    throw new DecodeError('TRUNCATED', 'truncated push/pull: less user state than announced');
  }
  return { join, nodes, userState: rest.subarray(0, userStateBytes) };
}

/** The first part of a push/pull. Both numbers must be checked against the bytes that follow. */
export interface PushPullHeader {
  readonly nodeCount: number;
  readonly userStateBytes: number;
  readonly join: boolean;
}

const header = struct({
  nodeCount: ['Nodes', count(maxPushPullNodes)],
  userStateBytes: ['UserStateLen', count(maxUserStateBytes)],
  join: ['Join', bool],
});

export function decodePushPullHeader(reader: MsgpackReader): PushPullHeader {
  return header.read(reader);
}

const state: Codec<PushPullNode['state']> = {
  zero: 'alive',
  write(writer, value) {
    const number = states.indexOf(value as (typeof states)[number]);
    if (number < 0) throw new RangeError(`the state '${value}' cannot be encoded`);
    writer.int(number);
  },
  read: (reader) => states[reader.integer()] ?? 'unknown',
};

const versions: Codec<NodeVersions> = {
  zero: decodeVersions(undefined),
  write: (writer, value) => void writer.bytes(encodeVersions(value)),
  read: (reader) => decodeVersions(reader.bytes()),
};

const node = struct({
  name: ['Name', { ...text, read: (reader): string | undefined => reader.readableText() }],
  address: ['Addr', plainBytes],
  port: ['Port', u16],
  meta: ['Meta', plainBytes],
  incarnation: ['Incarnation', u32],
  state: ['State', state],
  versions: ['Vsn', versions],
});

/**
 * Decodes one member of a push/pull. An invalid entry must not affect the others, so an invalid
 * state or a non-UTF-8 name yields the state `unknown`, and an invalid address is left for the
 * merge to reject. The result holds no views of the input.
 */
export function decodePushPullNode(reader: MsgpackReader): PushPullNode {
  const member = node.read(reader);
  if (member.name === undefined) return { ...member, name: '', state: 'unknown' };
  return member as PushPullNode;
}
