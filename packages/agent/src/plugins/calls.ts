import type { CallError, CallSpec, Parsed, Permission, Protocol, Unparsed } from '@tserf/client';
import {
  type CallAddress,
  type CallBody,
  type CallKind,
  encodeSuccess,
  type Failure,
  parseInput,
  readInputLimitBytes,
  signedResource,
} from '@tserf/client/protocol';
import { freeBytes } from '@tserf/core/free-bytes';
import { unsupportedText } from '@tserf/core/internal';
import { unsupportedData } from './unsupported-data.js';

/**
 * The context that a declared request or query function receives along with its validated input.
 */
export interface Call {
  /**
   * The member that sent the query, or this node for a request. The name is self-reported, but the
   * reply goes only to that member's address. Use `from` to authorize reads, and `signed` to
   * authorize changes.
   */
  readonly from: string;
  /**
   * The operator who signed the call. Undefined if the call is not declared as `signed`, or was
   * allowed only because of `signatures: log`.
   */
  readonly signer: string | undefined;
  /** Aborted when the handler stops or, for a query, when the entry's `timeout` expires. */
  readonly signal: AbortSignal;
  /**
   * Aborted when the RPC connection that sent a request closes, even after the reply. All requests
   * of a connection get the same object. Undefined for other calls, and with `thread: true`.
   */
  readonly disconnected?: AbortSignal | undefined;
  /** The binary data that the sender attached; empty if there is none. */
  readonly bytes: Uint8Array;
  /**
   * Attaches binary data to the reply. The whole reply is limited to 1 MiB for a query and 16 MiB
   * for a request. With `transfer`, the buffer is detached once the reply is built, which empties
   * every view of it.
   */
  attach(bytes: Uint8Array, options?: { readonly transfer?: boolean }): void;
}

type MaybePromise<T> = T | Promise<T>;

/**
 * One function per declared call. A thrown error becomes a reply with the code `FAILED`, unless it
 * is a `CallError`.
 */
export type CallFunctions<Calls> = {
  readonly [Name in keyof Calls]: Calls[Name] extends CallSpec
    ? (input: Parsed<Calls[Name]['input']>, call: Call) => ResultOf<Calls[Name]>
    : never;
};

type ResultOf<Spec> = Spec extends { readonly output: infer Output }
  ? MaybePromise<Unparsed<Output>>
  : unknown;

/** The `requests` and `queries` that a plugin's `setup` returned. */
export interface Implementation {
  readonly requests?: Readonly<Record<string, AnyCallFunction>>;
  readonly queries?: Readonly<Record<string, AnyCallFunction>>;
}

type AnyCallFunction = (input: never, call: Call) => unknown;

/** A request or query as it arrived. It is plain data, so it can be passed to a thread. */
export interface IncomingCall extends CallBody {
  readonly kind: CallKind;
  readonly name: string;
  /** The handler that a request was addressed to. */
  readonly handler?: string | undefined;
  readonly from: string;
  /** The name of this node. */
  readonly node: string;
  /**
   * When the sender stops waiting, in milliseconds since the epoch. Requests and one-way queries
   * have none.
   */
  readonly deadline?: number | undefined;
}

/**
 * Whether the sender has stopped waiting. An expired call must not start, because the sender may
 * already have acted on the timeout.
 */
export function isExpired({ deadline = Infinity }: Pick<IncomingCall, 'deadline'>): boolean {
  return Date.now() >= deadline;
}

/** An encoded reply, or a failure. */
export type Outcome = { readonly status: 'ok'; readonly reply: Uint8Array } | Failure;

export const failure = (code: Failure['code'], message: string): Failure => ({
  status: 'error',
  code,
  message,
});

/** The reply to a call that needs something that this node's version lacks. */
export function incompatible(node: string, what: string): Failure {
  return failure('INCOMPATIBLE', unsupportedText(node, what));
}

/** The agent's decision about a signed call. */
export type Authorization =
  { readonly status: 'accepted'; readonly signer: string | undefined } | Failure;

/** What the agent provides for one call. */
export interface CallHooks {
  readonly signal: AbortSignal;
  readonly disconnected?: AbortSignal | undefined;
  /** Verifies the call's signed command against the resource named in the input. */
  authorize(resource: string): Promise<Authorization>;
}

/** Handles a call. Rejects if the plugin fails. */
export type Dispatch = (call: IncomingCall, hooks: CallHooks) => Promise<Outcome>;

/** A protocol without its schemas and functions, which stay in the plugin's thread. */
export interface ProtocolShape {
  readonly traits: readonly string[];
  readonly calls: readonly CallShape[];
}

export interface CallShape {
  readonly kind: CallKind;
  readonly name: string;
  readonly permission: Permission;
  /** The action of the signed command that the call requires, if it requires one. */
  readonly signedAction: string | undefined;
}

export function protocolShape(protocol: Protocol | undefined): ProtocolShape {
  const { traits = [], requests = {}, queries = {} } = protocol ?? {};
  const calls = [...Object.values(requests), ...Object.values(queries)].map(
    ({ kind, name, permission, signed }) => ({
      kind,
      name,
      permission,
      signedAction: signed?.action,
    }),
  );
  return { traits, calls };
}

/**
 * Returns the roles that a protocol's signed calls require: `ACTION.*` if they name a resource,
 * otherwise `ACTION`.
 */
export function signedRoles(protocol: Protocol | undefined): string[] {
  const { requests = {}, queries = {} } = protocol ?? {};
  return [...Object.values(requests), ...Object.values(queries)].flatMap(({ signed }) => {
    if (signed === undefined) return [];
    return signed.resource === undefined ? signed.action : `${signed.action}.*`;
  });
}

export function findCall(
  { calls }: ProtocolShape,
  kind: CallKind,
  name: string,
): CallShape | undefined {
  return calls.find((call) => call.kind === kind && call.name === name);
}

/** Whether this query lets any member trigger a write without a signature. */
export function isUnsignedWrite({ kind, permission, signedAction }: CallShape): boolean {
  return kind === 'query' && permission !== 'read' && signedAction === undefined;
}

/** Maximum size of the JSON input of a request. Large data belongs in the attached bytes. */
const inputLimitBytes = 1_024 * 1_024;

/**
 * Validates and authorizes calls, and runs their functions. It runs in the plugin's thread, if the
 * plugin has one.
 */
export function dispatcher(protocol: Protocol | undefined, functions: Implementation): Dispatch {
  return async (incoming, hooks) => {
    const group = incoming.kind === 'request' ? 'requests' : 'queries';
    const spec = protocol?.[group][incoming.name];
    const run = functions[group]?.[incoming.name]?.bind(functions[group]);
    if (spec === undefined || run === undefined)
      throw new Error(`no function for the ${incoming.kind} '${incoming.name}'`);
    try {
      return await dispatch(spec, run, incoming, hooks);
    } catch (error) {
      if (isCallError(error) && error.code !== 'FAILED') return failure(error.code, error.message);
      throw error;
    }
  };
}

async function dispatch(
  spec: CallSpec & CallAddress,
  run: AnyCallFunction,
  { version, json, bytes, from, node }: IncomingCall,
  { signal, disconnected, authorize }: CallHooks,
): Promise<Outcome> {
  const subject = `the ${spec.kind} '${spec.name}' of '${spec.plugin}'`;
  // A declaration that was written without `defineProtocol` has no version.
  const { version: ownVersion = 1 } = spec;
  if (version !== ownVersion)
    return incompatible(
      node,
      `protocol version ${version} of ${subject}, only version ${ownVersion}`,
    );
  const isRead = spec.permission === 'read';
  const limitBytes = isRead ? readInputLimitBytes : inputLimitBytes;
  if (json.length + (isRead ? bytes.length : 0) > limitBytes)
    return failure('INVALID_INPUT', `invalid input: larger than ${limitBytes} bytes`);
  const input = await parseInput(spec.input, json);
  // Agents must go on working together during an upgrade, so they ignore what they don't know in
  // each other's messages. What a client asks for, or an operator has signed, must be understood.
  if (json.length > 0 && (spec.permission !== 'member' || spec.signed)) {
    const sent: unknown = JSON.parse(new TextDecoder().decode(json));
    const unsupported = await unsupportedData(node, spec.input, sent, subject);
    if (unsupported !== undefined) return failure('INCOMPATIBLE', unsupported);
  }
  const authorization = spec.signed && (await authorize(signedResource(spec.signed, input)));
  if (authorization?.status === 'error') return authorization;

  let attached: { readonly bytes: Uint8Array; readonly transfer: boolean } | undefined;
  const output = await run(input as never, {
    from,
    signer: authorization?.signer,
    signal,
    disconnected,
    bytes,
    attach(bytes, { transfer = false } = {}) {
      attached = { bytes, transfer };
    },
  });
  const reply = encodeSuccess(spec.output && output, attached?.bytes);
  if (attached?.transfer) freeBytes(attached.bytes);
  return { status: 'ok', reply };
}

/**
 * Checks the error's name instead of using `instanceof`, because a plugin may have its own copy of
 * the class.
 */
function isCallError(error: unknown): error is CallError {
  return error instanceof Error && error.name === 'CallError';
}

/** Checks that `setup` returned exactly the functions that the protocol declares. */
export function implementationProblem(
  { calls }: ProtocolShape,
  functions: Implementation,
): string | undefined {
  for (const [kind, group] of [
    ['request', 'requests'],
    ['query', 'queries'],
  ] as const) {
    const declared = calls.filter((call) => call.kind === kind).map(({ name }) => name);
    const missing = declared.find((name) => typeof functions[group]?.[name] !== 'function');
    if (missing !== undefined)
      return `the protocol declares the ${kind} '${missing}', but setup returned no ${group}.${missing}`;
    const extra = Object.keys(functions[group] ?? {}).find((name) => !declared.includes(name));
    if (extra !== undefined)
      return `setup returned ${group}.${extra}, but the protocol declares no ${kind} '${extra}'`;
  }
  return undefined;
}
