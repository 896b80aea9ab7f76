/*
 * Wire format of declared requests and queries.
 *
 *   name of a query   _serf_tserf_plugin/PERMISSION/PLUGIN/NAME
 *   its payload       {"version":…,"signedCommand":…,"isOneWay":…} \n INPUT AS JSON \n BYTES
 *   any reply         {"output":…} \n BYTES     or     {"code":…,"message":…} \n
 *
 * The permission is part of the name because the agent that checks a client's token may not have
 * the plugin. The receiving agent responds only if the permission matches the plugin's declaration.
 * The version is omitted if it is 1. A request carries the same parts as fields of `handler-request`.
 */
import { validate } from '@tserf/core/schema';
import { CallError, type CallErrorCode, callErrorCodes } from '../wire/rpc-error.js';
import {
  type CallAddress,
  type CallSpec,
  callName,
  isVersion,
  type Parsed,
  type Permission,
  permissions,
  type Schema,
} from './define-protocol.js';
import { droppedFields, withoutDropped } from './dropped-fields.js';

/** The prefix of every declared query's name. */
export const declaredQueryPrefix = '_serf_tserf_plugin/';

/** Maximum size of the input of a call with the permission `read`, attached bytes included. */
export const readInputLimitBytes = 4_096;

/** Maximum length of an error reply's message. */
const messageLimit = 4_000;

const newline = 0x0a;
const noBytes = new Uint8Array();

/** A declared query's address, plus the permission that a client needs to send it. */
export interface QueryAddress extends Omit<CallAddress<'query'>, 'version'> {
  readonly permission: Permission;
}

export function wireName({ permission, plugin, name }: QueryAddress): string {
  return `${declaredQueryPrefix}${permission}/${plugin}/${name}`;
}

/**
 * The inverse of `wireName`. Returns undefined for any name that `wireName` could not have
 * produced.
 */
export function parseWireName(text: string): QueryAddress | undefined {
  if (!text.startsWith(declaredQueryPrefix)) return undefined;
  const [first, plugin = '', name = '', extra] = text
    .slice(declaredQueryPrefix.length)
    .split('/', 4);
  const permission = permissions.find((each) => each === first);
  if (!permission || !callName.test(plugin) || !callName.test(name) || extra !== undefined)
    return undefined;
  return { kind: 'query', permission, plugin, name };
}

/** Data sent along with the input of a request or query. */
export interface Attachments {
  /** Binary data, which the plugin receives as `call.bytes`. Up to 16 MiB for a request. */
  readonly bytes?: Uint8Array | undefined;
  /** Required for a call that is declared as `signed`. Created by `@tserf/command`. */
  readonly signedCommand?: string | undefined;
}

/** The body of a request or query. A received body has not been validated yet. */
export interface CallBody {
  /** The sender's version of the protocol. */
  readonly version: number;
  /** The input as JSON; empty for `undefined`. */
  readonly json: Uint8Array;
  readonly bytes: Uint8Array;
  /** Empty if the call is not signed. */
  readonly signedCommand: string;
}

export function callBody(
  { version = 1 }: Pick<CallAddress, 'version'>,
  input: unknown,
  attachments: Attachments,
): CallBody {
  const { bytes = noBytes, signedCommand = '' } = attachments;
  return { version, json: Buffer.from(JSON.stringify(input) ?? ''), bytes, signedCommand };
}

export function encodeQuery(body: CallBody, isOneWay: boolean): Uint8Array {
  const header = {
    version: body.version === 1 ? undefined : body.version,
    signedCommand: body.signedCommand || undefined,
    isOneWay: isOneWay || undefined,
  };
  const parts = [Buffer.from(`${JSON.stringify(header)}\n`), body.json, Buffer.of(newline)];
  return Buffer.concat([...parts, body.bytes]);
}

/** Returns undefined if the payload is malformed. */
export function decodeQuery(
  payload: Uint8Array = noBytes,
): (CallBody & { readonly isOneWay: boolean }) | undefined {
  const first = splitLine(payload);
  const second = first && splitLine(first.rest);
  const header = first && parseObject(first.line);
  if (second === undefined || header === undefined) return undefined;
  const { version = 1, signedCommand = '', isOneWay } = header;
  if (!isVersion(version) || typeof signedCommand !== 'string') return undefined;
  return {
    version,
    json: second.line,
    bytes: second.rest,
    signedCommand,
    isOneWay: isOneWay === true,
  };
}

/**
 * The scope of a signature. A request goes to a single `handler`, which defaults to the plugin's
 * name.
 */
type SignedAddress = CallAddress & { readonly handler?: string | undefined };

export function bodyDigest(address: Omit<SignedAddress, 'version'>, body: CallBody): string {
  const { kind, plugin, name, handler = plugin } = address;
  // Loaded lazily because most clients never sign, and the module slows down startup.
  const { createHash } = process.getBuiltinModule('node:crypto');
  return createHash('sha256')
    .update(`${JSON.stringify([kind, plugin, handler, name, body.version, body.json.length])}\n`)
    .update(body.json)
    .update(body.bytes)
    .digest('base64url');
}

/**
 * Computes the `inputSha256` field of the signed command for a request or query. The digest binds
 * the signature to the plugin, the handler, the call, its version, input and its attached bytes.
 *
 * @returns A SHA-256 hash in base64url.
 */
export function inputDigest(call: SignedAddress, input: unknown, bytes?: Uint8Array): string {
  return bodyDigest(call, callBody(call, input, { bytes }));
}

/**
 * Reads and validates the input of a call.
 *
 * @throws {CallError} With the code `INVALID_INPUT`.
 */
export async function parseInput<S extends Schema>(
  schema: S,
  json: Uint8Array,
): Promise<Parsed<S>> {
  let input: unknown;
  try {
    input = json.length === 0 ? undefined : JSON.parse(textOf(json));
  } catch (cause) {
    throw new CallError('INVALID_INPUT', 'invalid input: not JSON', { cause });
  }
  const result = await validate(schema, input);
  if ('problem' in result) throw new CallError('INVALID_INPUT', `invalid input: ${result.problem}`);
  return result.value as Parsed<S>;
}

/**
 * Returns the parts of JSON data that look as if a newer version had added them: the fields that
 * the schema ignores and, with Zod, the keys and enum values that it rejects.
 *
 * @returns Paths such as `plan.pauseMs`, with the value if that is what is unknown: `verb=archive`.
 */
export async function unknownParts(schema: Schema, sent: unknown): Promise<string[]> {
  const { issues } = await schema['~standard'].validate(sent);
  if (issues === undefined) return (await withoutIgnored(schema, sent)).ignored;
  return issues.flatMap((issue) => {
    const { code, keys = [], path = [] } = issue as ZodIssue;
    const named = path.filter((step) => typeof step === 'string');
    if (code === 'unrecognized_keys') return keys.map((key) => [...named, key].join('.'));
    const value = path.reduce<unknown>((inner, step) => Object(inner)[step], sent);
    return code === 'invalid_value' && typeof value === 'string'
      ? `${named.join('.')}=${value}`
      : [];
  });
}

interface ZodIssue {
  readonly code?: string;
  readonly keys?: readonly string[];
  readonly path?: readonly (string | number)[];
}

/**
 * Removes the fields that the sender's own schema ignores, so that the receiver can take any field
 * that it doesn't know for an instruction from a newer version. A signed input stays as it is.
 */
export async function declaredInput(call: CallSpec, input: unknown): Promise<unknown> {
  if (call.permission === 'member' || call.signed !== undefined || input === undefined)
    return input;
  return (await withoutIgnored(call.input, JSON.parse(JSON.stringify(input)))).rest;
}

async function withoutIgnored(schema: Schema, sent: unknown) {
  const read = await validate(schema, sent);
  const ignored = 'value' in read ? droppedFields(sent, read.value) : [];
  if ('problem' in read || ignored.length === 0) return { rest: sent, ignored };
  // A schema that transforms its input may use a field without keeping it.
  const rest = withoutDropped(sent, read.value);
  // Loaded lazily, because the module slows down startup.
  const { isDeepStrictEqual } = process.getBuiltinModule('node:util');
  const isUnused = isDeepStrictEqual(await validate(schema, rest), read);
  return isUnused ? { rest, ignored } : { rest: sent, ignored: [] };
}

/**
 * Returns the resource for a call's signed command, given its validated input, or an empty string
 * if the declaration has no `resource`.
 *
 * @throws {CallError} With the code `INVALID_INPUT` if `resource` returns nothing. Otherwise the
 *   input could select the role `ACTION@tserf`, which an exclusion such as `!ACTION.*@tserf` does
 *   not match.
 */
export function signedResource(signed: NonNullable<CallSpec['signed']>, input: unknown): string {
  if (signed.resource === undefined) return '';
  const resource = signed.resource(input);
  if (typeof resource === 'string' && resource !== '') return resource;
  const problem = `missing resource for the action '${signed.action}'`;
  throw new CallError('INVALID_INPUT', `invalid input: ${problem}`);
}

/** A call that succeeded. */
export interface Success<Output> {
  readonly status: 'ok';
  readonly output: Output;
  /** The bytes that the plugin attached with `call.attach`. Empty if there are none. */
  readonly bytes: Uint8Array;
}

/** A call that failed. The message comes from another process, so escape it before you print it. */
export interface Failure {
  readonly status: 'error';
  readonly code: CallErrorCode;
  readonly message: string;
}

export function encodeSuccess(output: unknown, bytes: Uint8Array = noBytes): Uint8Array {
  return Buffer.concat([Buffer.from(`${JSON.stringify({ output })}\n`), bytes]);
}

export function encodeFailure({ code, message }: Omit<Failure, 'status'>): Uint8Array {
  return Buffer.from(`${JSON.stringify({ code, message: message.slice(0, messageLimit) })}\n`);
}

/** Decodes and validates an untrusted reply. Never rejects. */
export async function decodeReply(
  { output: schema }: CallSpec,
  payload: Uint8Array = noBytes,
): Promise<Success<unknown> | Failure> {
  const parts = splitLine(payload);
  const reply = parts && parseObject(parts.line);
  if (parts === undefined || reply === undefined) return invalidReply('not JSON');
  if ('code' in reply) {
    const { message } = reply;
    const code = callErrorCodes.find((each) => each === reply['code']) ?? 'FAILED';
    if (typeof message !== 'string') return invalidReply('unknown error');
    return { status: 'error', code, message: message.slice(0, messageLimit) };
  }
  const result = schema ? await validate(schema, reply['output']) : { value: undefined };
  if ('problem' in result) return invalidReply(result.problem);
  return { status: 'ok', output: result.value, bytes: parts.rest };
}

function invalidReply(problem: string): Failure {
  const message = `invalid reply: ${problem} (is the node running a different version of the plugin?)`;
  return { status: 'error', code: 'INVALID_REPLY', message };
}

function splitLine(bytes: Uint8Array): { line: Uint8Array; rest: Uint8Array } | undefined {
  const end = bytes.indexOf(newline);
  return end === -1 ? undefined : { line: bytes.subarray(0, end), rest: bytes.subarray(end + 1) };
}

function parseObject(json: Uint8Array): Readonly<Record<string, unknown>> | undefined {
  try {
    const value = JSON.parse(textOf(json));
    return typeof value === 'object' && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

const utf8 = new TextDecoder();
const textOf = (bytes: Uint8Array) => utf8.decode(bytes);
