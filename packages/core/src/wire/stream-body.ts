import { DecodeError } from './decode-error.js';
import { decodeAck, decodePing } from './message-codec.js';
import {
  type Ack,
  messageType,
  type Ping,
  type PushPullNode,
  type PushPullState,
} from './messages.js';
import { MsgpackReader } from './msgpack-reader.js';
import type { ObjectScanner } from './object-scanner.js';
import { type Hello, hello } from './pipeline-messages.js';
import {
  decodePushPull,
  decodePushPullHeader,
  decodePushPullNode,
  type PushPullHeader,
} from './push-pull.js';
import { maxStreamPayloadBytes } from './stream-frame.js';
import { lossyText, optional, struct, uint, type ValueOf } from './struct-codec.js';

/** A message in one direction of a stream. */
export type StreamMessage =
  | { readonly type: 'pushPull'; readonly state: PushPullState }
  | { readonly type: 'ping'; readonly ping: Ping }
  | { readonly type: 'ack'; readonly ack: Ack }
  | { readonly type: 'user'; readonly body: Uint8Array }
  | { readonly type: 'hello'; readonly hello: Hello }
  | { readonly type: 'error'; readonly error: string };

export type StreamRole = 'accepting' | 'dialing';

/**
 * Reads the body of a message, returning `undefined` until it is complete. Throws a DecodeError.
 */
export type ReadBody = (input: ObjectScanner) => StreamMessage | undefined;

const userHeader = struct({
  length: ['UserMsgLen', uint(maxStreamPayloadBytes)],
  hello: ['Pipeline', optional(hello)],
});
const errorReply = struct({ error: ['Error', lossyText] });

/**
 * Maximum total size of the members in a push/pull. Go has no limit without encryption
 * (protocol/wire §16 W11).
 */
const maxNodeStatesBytes = 40 * 1024 * 1024;

/**
 * Returns the reader for a message of `type`. `whole` means that the message has already arrived in
 * full. Throws UNKNOWN_TYPE for a type that this side doesn't expect (protocol/wire §10.2, §10.3).
 */
export function bodyOf(type: number, role: StreamRole, whole: boolean): ReadBody {
  if (type === messageType.pushPull) return whole ? wholePushPull : pushPullBody();
  if (role === 'accepting') {
    if (type === messageType.user) return userBody();
    if (type === messageType.ping) {
      return objectBody((reader) => ({ type: 'ping', ping: decodePing(reader) }));
    }
  } else {
    if (type === messageType.ack) {
      return objectBody((reader) => ({ type: 'ack', ack: decodeAck(reader) }));
    }
    if (type === messageType.error) {
      return objectBody((reader) => ({ type: 'error', ...errorReply.read(reader) }));
    }
  }
  throw new DecodeError('UNKNOWN_TYPE', `unexpected message type ${type} on a stream`);
}

function objectBody(decode: (reader: MsgpackReader) => StreamMessage): ReadBody {
  return (input) => {
    const object = input.next();
    return object && decode(new MsgpackReader(object));
  };
}

/** A complete push/pull can be decoded directly, without scanning for object boundaries. */
function wholePushPull(input: ObjectScanner): StreamMessage | undefined {
  const body = input.take(input.pending);
  return body && { type: 'pushPull', state: decodePushPull(body) };
}

/** Reads the header, the members and the user state, each as soon as it has arrived. */
function pushPullBody(): ReadBody {
  let header: PushPullHeader | undefined;
  let nodeStatesBytes = 0;
  const nodes: PushPullNode[] = [];
  return (input) => {
    if (header === undefined) {
      const object = input.next();
      if (object === undefined) return undefined;
      header = decodePushPullHeader(new MsgpackReader(object));
    }
    while (nodes.length < header.nodeCount) {
      const object = input.next();
      if (object === undefined) return undefined;
      nodeStatesBytes += object.length;
      if (nodeStatesBytes > maxNodeStatesBytes) {
        throw new DecodeError(
          'TOO_LARGE',
          `push/pull member list exceeds ${maxNodeStatesBytes} bytes`,
        );
      }
      nodes.push(decodePushPullNode(new MsgpackReader(object)));
    }
    const userState = input.take(header.userStateBytes);
    return userState && { type: 'pushPull', state: { join: header.join, nodes, userState } };
  };
}

function userBody(): ReadBody {
  let header: ValueOf<typeof userHeader> | undefined;
  return (input) => {
    if (header === undefined) {
      const object = input.next();
      if (object === undefined) return undefined;
      header = userHeader.read(new MsgpackReader(object));
    }
    if (header.hello !== undefined) return { type: 'hello', hello: header.hello };
    const body = input.take(header.length);
    return body && { type: 'user', body };
  };
}
