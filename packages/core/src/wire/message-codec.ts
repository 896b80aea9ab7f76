import { DecodeError } from './decode-error.js';
import { isUnspecified } from './endpoint.js';
import { memberNameProblem } from './member-name.js';
import {
  type Ack,
  type Alive,
  type GossipMessage,
  type IndirectPing,
  messageType,
  type Ping,
  type UserMessage,
} from './messages.js';
import { MsgpackReader } from './msgpack-reader.js';
import { MsgpackWriter } from './msgpack-writer.js';
import {
  bool,
  bytes,
  bytesView,
  type Codec,
  messageStruct,
  plainBytes,
  struct,
  text,
  u16,
  u32,
} from './struct-codec.js';
import { metaLimitBytes } from './tags.js';
import { decodeVersions, encodeVersions, versionsLength } from './versions.js';

export { memberNameProblem } from './member-name.js';

const writer = new MsgpackWriter();

/**
 * Encodes a message for a packet, starting with the type byte. As in Go, map keys are in byte order
 * (protocol/wire §2.1, §3). It allocates nothing but the result.
 */
export function encodeMessage(message: GossipMessage): Uint8Array {
  writer.reset();
  switch (message.type) {
    case 'ping':
      return encodePing(message);
    case 'indirectPing':
      return encodeIndirectPing(message);
    case 'ack':
      ack.write(writer.byte(messageType.ack), message);
      return writer.finish();
    case 'nack':
      nack.write(writer.byte(messageType.nack), message);
      return writer.finish();
    case 'suspect':
    case 'dead':
      accusation.write(writer.byte(messageType[message.type]), message);
      return writer.finish();
    case 'alive':
      alive.write(writer.byte(messageType.alive), {
        ...message,
        versions: encodeVersions(message.versions),
      });
      return writer.finish();
    case 'user':
      return encodeUser(message);
  }
}

/**
 * Decodes one part of a packet. Payloads, user message bodies and the source addresses of pings are
 * views of `part`. A member's address and metadata are copied.
 *
 * @throws {DecodeError} For malformed input, and for messages that no agent sends: an array body,
 *   an address that isn't 4 or 16 bytes long, or an alive message that violates protocol/membership
 *   M25.
 */
export function decodeMessage(part: Uint8Array): GossipMessage {
  const type = part[0];
  if (type === undefined) throw new DecodeError('EMPTY', 'message without a type byte');
  if (type === messageType.user) return { type: 'user', body: viewFrom(part, 1) };
  const reader = new MsgpackReader(part, 1);
  switch (type) {
    case messageType.ping:
      return decodePing(reader);
    case messageType.indirectPing:
      return decodeIndirectPing(reader);
    case messageType.ack:
      return decodeAck(reader);
    case messageType.nack:
      return nack.read(reader);
    case messageType.suspect:
      return { type: 'suspect', ...accusation.read(reader) };
    case messageType.alive:
      return decodeAlive(reader);
    case messageType.dead:
      return { type: 'dead', ...accusation.read(reader) };
    default:
      throw new DecodeError('UNKNOWN_TYPE', `unexpected message type ${type}`);
  }
}

function encodePing(ping: Ping): Uint8Array {
  const { sourceAddress } = ping;
  const count = 2 + countSourceFields(sourceAddress, ping.sourceNode, ping.sourcePort);
  writer.byte(messageType.ping).mapHeader(count);
  writer.key('Node').text(ping.node).key('SeqNo').uint(ping.sequence);
  encodeSource(sourceAddress, ping.sourceNode, ping.sourcePort);
  return writer.finish();
}

function encodeIndirectPing(request: IndirectPing): Uint8Array {
  const { sourceAddress } = request;
  const count = 5 + countSourceFields(sourceAddress, request.sourceNode, request.sourcePort);
  writer.byte(messageType.indirectPing).mapHeader(count);
  writer.key('Nack').bool(request.nack).key('Node').text(request.node);
  writer.key('Port').uint(request.port).key('SeqNo').uint(request.sequence);
  encodeSource(sourceAddress, request.sourceNode, request.sourcePort);
  writer.key('Target').bytes(request.target);
  return writer.finish();
}

/** Counts the source fields to encode. Empty ones are omitted from the map. */
function countSourceFields(address: Uint8Array | undefined, node: string, port: number): number {
  return (isNonEmpty(address) ? 1 : 0) + (node === '' ? 0 : 1) + (port === 0 ? 0 : 1);
}

function encodeSource(address: Uint8Array | undefined, node: string, port: number): void {
  if (isNonEmpty(address)) writer.key('SourceAddr').bytes(address);
  if (node !== '') writer.key('SourceNode').text(node);
  if (port !== 0) writer.key('SourcePort').uint(port);
}

function isNonEmpty(address: Uint8Array | undefined): boolean {
  return address !== undefined && address.length > 0;
}

function encodeUser(message: UserMessage): Uint8Array {
  const part = new Uint8Array(1 + message.body.length);
  part[0] = messageType.user;
  part.set(message.body, 1);
  return part;
}

/** Where to send the ack. If it is missing or empty, the ack goes to the packet's sender. */
const source: Codec<Uint8Array | undefined> = {
  ...bytes,
  read(reader) {
    const address = reader.bytes();
    return address === undefined || address.length === 0 ? undefined : checkedAddress(address);
  },
};

const pingFields = {
  sequence: ['SeqNo', u32],
  node: ['Node', text],
  sourceAddress: ['SourceAddr', source],
  sourcePort: ['SourcePort', u16],
  sourceNode: ['SourceNode', text],
} as const;
const ping = messageStruct('ping', pingFields);
const indirectPing = messageStruct('indirectPing', {
  ...pingFields,
  target: ['Target', bytes],
  port: ['Port', u16],
  nack: ['Nack', bool],
});

/** Decodes the body of a ping, from a packet or a stream. */
export function decodePing(reader: MsgpackReader): Ping {
  return ping.read(reader);
}

function decodeIndirectPing(reader: MsgpackReader): IndirectPing {
  const body = indirectPing.read(reader);
  return { ...body, target: checkedAddress(body.target) };
}

const ack = messageStruct('ack', { sequence: ['SeqNo', u32], payload: ['Payload', bytesView] });

/** Decodes the body of an ack, from a packet or a stream. */
export function decodeAck(reader: MsgpackReader): Ack {
  return ack.read(reader);
}

const nack = messageStruct('nack', { sequence: ['SeqNo', u32] });

/** The body of `suspect` and `dead`. */
const accusation = struct({
  incarnation: ['Incarnation', u32],
  node: ['Node', text],
  from: ['From', text],
});

const alive = messageStruct('alive', {
  incarnation: ['Incarnation', u32],
  node: ['Node', text],
  address: ['Addr', plainBytes],
  port: ['Port', u16],
  meta: ['Meta', plainBytes],
  versions: ['Vsn', plainBytes],
});

function decodeAlive(reader: MsgpackReader): Alive {
  const body = alive.read(reader);
  checkAlive(body);
  return { ...body, versions: decodeVersions(body.versions) };
}

/** Validates an alive message (protocol/membership M25). */
function checkAlive({ node, port, meta, versions, address }: ReturnType<typeof alive.read>): void {
  const problem = memberNameProblem(node);
  if (problem !== undefined) throw new DecodeError('BAD_NAME', `invalid member name: ${problem}`);
  if (port === 0) throw new DecodeError('BAD_PORT', 'a member has port 0');
  if (versions.length < versionsLength) {
    throw new DecodeError('BAD_VERSIONS', `expected 6 version bytes, got ${versions.length}`);
  }
  if (meta.length > metaLimitBytes) {
    throw new DecodeError(
      'BAD_META',
      `metadata is ${meta.length} bytes, over the limit of ${metaLimitBytes}`,
    );
  }
  if (isUnspecified(checkedAddress(address))) {
    throw new DecodeError('BAD_ADDRESS', 'a member has the address 0.0.0.0 or ::');
  }
}

function checkedAddress(address: Uint8Array | undefined): Uint8Array {
  if (address?.length === 4 || address?.length === 16) return address;
  const length = address?.length ?? 0;
  throw new DecodeError('BAD_ADDRESS', `expected an address of 4 or 16 bytes, got ${length}`);
}

/** Returns a plain Uint8Array, even if `bytes` is a Buffer. */
function viewFrom(bytes: Uint8Array, from: number): Uint8Array {
  return new Uint8Array(bytes.buffer, bytes.byteOffset + from, bytes.length - from);
}
