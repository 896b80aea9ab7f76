/**
 * The entry point `@tserf/client/protocol`: what the client and the agent's RPC server share of Serf's RPC protocol
 * (protocol/rpc). It can change in any version.
 */
import { DecodeError, Encoder } from '@msgpack/msgpack';
import { protoKey } from './wire/object-reader.js';

export type { CallAddress, CallKind } from './calls/define-protocol.js';
export { askerOver, requestOutput } from './calls/send.js';
export {
  bodyDigest,
  type CallBody,
  callBody,
  declaredQueryPrefix,
  decodeQuery,
  decodeReply,
  encodeFailure,
  encodeQuery,
  encodeSuccess,
  type Failure,
  parseInput,
  parseWireName,
  type QueryAddress,
  readInputLimitBytes,
  signedResource,
  wireName,
} from './calls/wire.js';
export { ObjectReader } from './wire/object-reader.js';
export { ownerTokenFile } from './wire/owner-token.js';
export { isPrivateDir, privateDirs, privateSocketName } from './wire/sockets.js';

export const protocolVersion = 1;

/** The commands whose reply has a body (protocol/rpc §7). */
export const commandsWithReply: ReadonlySet<string> = new Set([
  'join',
  'members',
  'members-filtered',
  'get-coordinate',
  'stats',
  'token',
  'install-key',
  'use-key',
  'remove-key',
  'list-keys',
  'handler-request',
  'handlers',
  'reload',
]);

/** The error messages of an agent, in Serf's words (protocol/rpc §15). */
export const refusals = {
  unsupportedCommand: 'Unsupported command',
  unsupportedVersion: 'Unsupported IPC version',
  handshakeDone: 'Handshake already performed',
  handshakeRequired: 'Handshake required',
  monitorExists: 'Monitor already exists',
  invalidFilter: 'Invalid event filter',
  streamExists: 'Stream with given sequence exists',
  noPendingQuery: 'No pending queries matching ID',
  reservedQueryName: "Queries cannot contain the '_serf_' prefix",
  authRequired: 'Authentication required',
  invalidToken: 'Invalid authentication token',
  /** The beginning of a message that Serf does not have. */
  permissionDenied: 'Permission denied',
  unknownLogLevel: (level: string) => `Unknown log level: ${level}`,
} as const;

/**
 * The query that every tserf agent answers with its handlers. Event handlers do not see it, and members of Serf only acknowledge
 * it.
 */
export const handlersQuery = '_serf_tserf_handlers';

/**
 * The query that asks a tserf agent how its handlers do with the next event of a name, which is the payload. The answer is a
 * JSON list, sent when all of them have finished.
 */
export const eventResultsQuery = '_serf_tserf_event-results';

/** What a handler has done with an event. */
export interface EventResult {
  readonly handler: string;
  /** `unhandled`: the handler skipped the event or had no room for it, or another member handles it. */
  readonly outcome: 'succeeded' | 'failed' | 'unhandled';
  /** Why it has failed. */
  readonly error?: string | undefined;
}

/** Parses a member's answer to `eventResultsQuery`. Undefined if it is not a list of results. */
export function parseEventResults(json: string): readonly EventResult[] | undefined {
  try {
    const results: unknown = JSON.parse(json);
    return Array.isArray(results) && results.every(isEventResult) ? results : undefined;
  } catch {
    return undefined;
  }
}

function isEventResult(value: unknown): value is EventResult {
  const { handler, outcome, error = '' } = Object(value) as Readonly<Record<string, unknown>>;
  return (
    typeof handler === 'string' &&
    (outcome === 'succeeded' || outcome === 'failed' || outcome === 'unhandled') &&
    typeof error === 'string'
  );
}

export const memberEventTypes = [
  'member-join',
  'member-leave',
  'member-failed',
  'member-update',
  'member-reap',
] as const;

export type MemberEventType = (typeof memberEventTypes)[number];

export function isMemberEventType(type: string): type is MemberEventType {
  return (memberEventTypes as readonly string[]).includes(type);
}

/** An unsigned 64-bit integer. Only numbers above 32 bits are bigints, so equal values are `===`. */
export type Unsigned64 = number | bigint;

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });
const encoder = new Encoder();
/** Writes a bigint as an integer, but a larger number as a float. */
const headerEncoder = new Encoder({ useBigInt64: true });

export function encode(body: unknown): Uint8Array {
  return encoder.encode(body);
}

/** Like `encode`, but faster: the next call overwrites the bytes. */
export function encodeShared(body: unknown): Uint8Array {
  return encoder.encodeSharedRef(body);
}

/** Encodes a request, a reply or a record: a header, and a body unless it is undefined. */
export function encodeMessage(
  header: { readonly Seq: Unsigned64 } & (
    | { readonly Command: string }
    | { readonly Error: string }
  ),
  body?: unknown,
): Uint8Array {
  const head = headerEncoder.encode(header);
  return body === undefined ? head : Buffer.concat([head, encodeShared(body)]);
}

/** The fields of a decoded map. */
export type Fields = Readonly<Record<string, unknown>>;

/*
 * These functions read a field that the other side sent. As in Go, a missing field and nil are the zero value. They throw a
 * DecodeError for a value of another kind.
 */

export function fields(value: unknown): Fields {
  if (isNil(value)) return {};
  if (typeof value === 'object' && Object.getPrototypeOf(value) === Object.prototype) {
    return value as Fields;
  }
  throw unexpected('a map', value);
}

/** Bytes that are not UTF-8 become U+FFFD. */
export function text(value: unknown): string {
  if (isNil(value)) return '';
  if (typeof value === 'string') return value;
  if (value instanceof Uint8Array) return utf8.decode(value);
  throw unexpected('text', value);
}

/** A copy, which does not keep other received bytes in memory. No bytes are not the same as an empty payload. */
export function bytes(value: unknown): Uint8Array | undefined {
  if (isNil(value)) return undefined;
  if (value instanceof Uint8Array) return new Uint8Array(value);
  throw unexpected('bytes', value);
}

export function bool(value: unknown): boolean {
  if (isNil(value) || typeof value === 'boolean') return value === true;
  throw unexpected('a boolean', value);
}

export function number(value: unknown): number {
  if (isNil(value)) return 0;
  if (typeof value === 'number' || typeof value === 'bigint') return Number(value);
  throw unexpected('a number', value);
}

/** An integer from 0 to `max`. */
export function count(value: unknown, max: number = Number.MAX_SAFE_INTEGER): number {
  const found = number(value);
  if (Number.isInteger(found) && found >= 0 && found <= max) return found;
  throw unexpected(`an integer from 0 to ${max}`, value);
}

export function unsigned64(value: unknown): Unsigned64 {
  if (typeof value === 'bigint' && value > 0xffff_ffffn) return value;
  return count(value, 0xffff_ffff);
}

export function list<T>(value: unknown, read: (element: unknown) => T): T[] {
  if (isNil(value)) return [];
  if (Array.isArray(value)) return value.map((element) => read(element));
  throw unexpected('a list', value);
}

export function map<T>(value: unknown, read: (element: unknown) => T): Record<string, T> {
  const entries = Object.entries(fields(value));
  return Object.fromEntries(
    entries.map(([key, element]) => [key === protoKey ? '__proto__' : key, read(element)]),
  );
}

/** A value that may be absent. */
export function optional<T>(value: unknown, read: (value: unknown) => T): T | undefined {
  return isNil(value) ? undefined : read(value);
}

function isNil(value: unknown): value is null | undefined {
  return value === null || value === undefined;
}

function unexpected(expected: string, value: unknown): DecodeError {
  // The sender chooses the value, also a key `constructor`, and the message goes into a log.
  const isObject = typeof value === 'object' && value !== null;
  const found = isObject
    ? Object.getPrototypeOf(value).constructor.name
    : String(value).slice(0, 64);
  return new DecodeError(`expected ${expected}, got ${found}`);
}
