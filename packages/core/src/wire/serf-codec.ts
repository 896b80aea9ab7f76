import { DecodeError } from './decode-error.js';
import { MsgpackReader } from './msgpack-reader.js';
import { MsgpackWriter } from './msgpack-writer.js';
import {
  conflictResponse,
  crashReport,
  joinIntent,
  keyRequest,
  keyResponse,
  leaveIntent,
  query,
  queryResponse,
  type SerfMessage,
  serfMessageType,
  userEvent,
} from './serf-messages.js';
import { decodeSerfState, encodeSerfState } from './serf-state-codec.js';
import { runSync } from './steps.js';
import {
  type Codec,
  int,
  listOf,
  lossyText,
  plainBytes,
  struct,
  text,
  u16,
} from './struct-codec.js';

/** The port is a signed field here, unlike everywhere else (protocol/serf §4.1). */
const signedPort: Codec<number> = { ...int, read: u16.read };

/** The header that precedes a relayed message. */
const relayHeader = struct({
  to: [
    'DestAddr',
    struct({ address: ['IP', plainBytes], port: ['Port', signedPort], zone: ['Zone', text] }),
  ],
  node: ['DestName', text],
});

const writer = new MsgpackWriter();

/**
 * Encodes a Serf message, including Serf's type byte but not memberlist's (protocol/serf §3, §4).
 */
export function encodeSerfMessage(message: SerfMessage): Uint8Array {
  if (message.type === 'state') return runSync(encodeSerfState(message));
  writer.reset();
  writer.byte(serfMessageType[message.type]);
  switch (message.type) {
    case 'leave':
      leaveIntent.write(writer, message);
      break;
    case 'join':
      joinIntent.write(writer, message);
      break;
    case 'userEvent':
      userEvent.write(writer, message);
      break;
    case 'query':
      query.write(writer, message);
      break;
    case 'queryResponse':
      queryResponse.write(writer, message);
      break;
    case 'conflictResponse':
      conflictResponse.write(writer, message.member);
      break;
    case 'keyRequest':
      keyRequest.write(writer, message);
      break;
    case 'keyResponse':
      keyResponse.write(writer, message);
      break;
    case 'crashReport':
      crashReport.write(writer, message);
      break;
    case 'relay':
      relayHeader.write(writer, { to: message, node: message.node });
      writer.raw(message.inner);
      break;
  }
  return writer.finish();
}

/**
 * Decodes a Serf message. `body` starts with Serf's type byte. Payloads are copied so that a stored
 * message doesn't retain its packet, but a relay's `inner` is a view.
 *
 * @throws {DecodeError} For malformed input, a Lamport time of 2^53 or more (except in a state), an
 *   array body, a query with an empty filter, or a relay without a valid address.
 */
export function decodeSerfMessage(body: Uint8Array): SerfMessage {
  const type = body[0];
  if (type === undefined) throw new DecodeError('EMPTY', 'Serf message without a type byte');
  const reader = new MsgpackReader(body, 1);
  switch (type) {
    case serfMessageType.leave:
      return leaveIntent.read(reader);
    case serfMessageType.join:
      return joinIntent.read(reader);
    case serfMessageType.state:
      return runSync(decodeSerfState(body));
    case serfMessageType.userEvent:
      return userEvent.read(reader);
    case serfMessageType.query:
      return query.read(reader);
    case serfMessageType.queryResponse:
      return queryResponse.read(reader);
    case serfMessageType.conflictResponse:
      return { type: 'conflictResponse', member: conflictResponse.read(reader) };
    case serfMessageType.keyRequest:
      return keyRequest.read(reader);
    case serfMessageType.keyResponse:
      return keyResponse.read(reader);
    case serfMessageType.relay:
      return readRelay(reader);
    case serfMessageType.crashReport:
      return crashReport.read(reader);
    default:
      throw new DecodeError('UNKNOWN_TYPE', `unknown Serf message type ${type}`);
  }
}

function readRelay(reader: MsgpackReader): SerfMessage {
  const { to, node } = relayHeader.read(reader);
  const { length } = to.address;
  if (length !== 4 && length !== 16) {
    throw new DecodeError('BAD_ADDRESS', `invalid relay address length: ${length} bytes`);
  }
  if (reader.remaining === 0) throw new DecodeError('EMPTY', 'relay without a message');
  return { type: 'relay', ...to, node, inner: reader.rest() };
}

/**
 * Selects the members that a query targets. All of a query's filters must match (protocol/serf
 * §14.3).
 */
export type QueryFilter =
  /** Matches members with one of these names. */
  | { readonly type: 'node'; readonly nodes: readonly string[] }
  /**
   * Matches members whose tag contains a match for the RE2 pattern `expression`. A missing tag
   * counts as empty.
   */
  | { readonly type: 'tag'; readonly tag: string; readonly expression: string };

const nodeFilter = 0;
const tagFilter = 1;
const names = listOf(lossyText);
const tagExpression = struct({ tag: ['Tag', text], expression: ['Expr', text] });

export function encodeFilter(filter: QueryFilter): Uint8Array {
  writer.reset();
  if (filter.type === 'node') names.write(writer.byte(nodeFilter), filter.nodes);
  else tagExpression.write(writer.byte(tagFilter), filter);
  return writer.finish();
}

/**
 * Decodes a query filter.
 *
 * @throws {DecodeError} If the filter is empty, malformed or of an unknown type. Such a filter
 *   matches no member.
 */
export function decodeFilter(bytes: Uint8Array): QueryFilter {
  const type = bytes[0];
  if (type === undefined) throw new DecodeError('BAD_FILTER', 'empty query filter');
  const reader = new MsgpackReader(bytes, 1);
  if (type === nodeFilter) return { type: 'node', nodes: names.read(reader) };
  if (type === tagFilter) return { type: 'tag', ...tagExpression.read(reader) };
  throw new DecodeError('BAD_FILTER', `unknown query filter type ${type}`);
}

/** Like `decodeSerfMessage`, but returns the DecodeError instead of throwing it. */
export function readMessage(body: Uint8Array): SerfMessage | DecodeError {
  try {
    return decodeSerfMessage(body);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return error;
  }
}
