import { printable } from '../common/printable.js';
import type { MemberEvent, MemberEventType } from '../serf/member.js';
import type { ClusterError } from './cluster-error.js';

/** Any event that a node receives: a membership change, a user event or a query. */
export type ClusterEvent = MemberEvent | UserEvent | QueryEvent;

/**
 * Raw bytes, or a string that is sent as UTF-8. Serf distinguishes an empty payload from no payload
 * (`undefined`).
 */
export type Payload = Uint8Array | string | undefined;

/** A value that is serialized as JSON. The receiver reads it with `json()`. */
export type Json = number | boolean | object;

/**
 * Serializes numbers, booleans, arrays and ordinary objects as JSON. Anything else is returned
 * unchanged, because objects such as a Map would serialize to `{}`, and a stream to its internals.
 */
export function withJson(value: Payload | Json): Payload {
  if (typeof value === 'string' || ArrayBuffer.isView(value)) return value as Payload;
  // Unlike `instanceof`, the tag also works for values from another realm, as under Jest.
  const tag = Object.prototype.toString.call(value).slice('[object '.length, -1);
  // Unsupported values are rejected later, by argument validation.
  const isJson = jsonTags.has(tag) && !(Symbol.asyncIterator in Object(value));
  return isJson ? JSON.stringify(value) : (value as Payload);
}

/** An instance of an application's class has the tag `Object`. */
const jsonTags: ReadonlySet<string> = new Set(['Number', 'Boolean', 'Array', 'Object']);

const decoder = new TextDecoder();

/** Exposes the payload of an event, query or response as bytes, text and JSON. */
class Message {
  readonly payload: Uint8Array | undefined;

  constructor(payload: Payload) {
    this.payload = typeof payload === 'string' ? new TextEncoder().encode(payload) : payload;
  }

  /** The payload decoded as UTF-8, or an empty string if there is no payload. */
  get text(): string {
    return decoder.decode(this.payload);
  }

  /**
   * Parses the payload as JSON.
   *
   * @throws {SyntaxError} If the payload is not valid JSON.
   */
  json(): unknown {
    try {
      return JSON.parse(this.text);
    } catch {
      // Don't pass on the parser's message. It quotes the payload, and handler errors can reach
      // clients that aren't allowed to see payloads.
      const reason = this.text === '' ? ': it is empty' : '';
      throw new SyntaxError(printable(`payload of ${this.toString()} is not JSON${reason}`));
    }
  }
}

/**
 * A custom event that a member sent to the whole cluster or to selected members. Each recipient
 * receives it once.
 *
 * To test a handler, construct one yourself: `new UserEvent({ name: 'deploy', payload: 'v1.2' })`.
 */
export class UserEvent extends Message {
  readonly type = 'user';
  /** The event's Lamport time. */
  readonly ltime: number;
  readonly name: string;
  /**
   * Whether receivers may keep only the latest event of this name when several arrive within a few
   * seconds.
   */
  readonly coalesce: boolean;
  /**
   * Whether it may have been sent before this process met the cluster. If so, an earlier process of
   * this node may have received it too.
   */
  readonly isReplayed: boolean;
  /** The sender's name. Only set on targeted events; cluster-wide events are anonymous. */
  readonly from: string | undefined;
  /** The ID that the sender assigned. Only set on targeted events. */
  readonly id: number | undefined;
  /** The operator who signed the event. Only set for agent handlers with `signed: true`. */
  readonly signer: string | undefined;

  constructor(fields: {
    readonly name: string;
    readonly payload?: Payload;
    readonly ltime?: number;
    readonly coalesce?: boolean;
    readonly isReplayed?: boolean | undefined;
    readonly from?: string | undefined;
    readonly id?: number | undefined;
    readonly signer?: string | undefined;
  }) {
    super(fields.payload);
    this.ltime = fields.ltime ?? 0;
    this.name = fields.name;
    this.coalesce = fields.coalesce ?? false;
    this.isReplayed = fields.isReplayed ?? false;
    this.from = fields.from;
    this.id = fields.id;
    this.signer = fields.signer;
  }

  override toString(): string {
    return `user event '${this.name}'`;
  }
}

/**
 * An incoming query. This node can respond to it once, before the deadline.
 *
 * To test a handler, construct one yourself: `new QueryEvent({ name: 'load', respond: async
 * (payload) => { … } })`.
 */
export class QueryEvent extends Message {
  readonly type = 'query';
  /** Identifies the query on this node. */
  readonly query: number;
  /** The ID that the sender assigned. */
  readonly id: number;
  /** The query's Lamport time. */
  readonly ltime: number;
  readonly name: string;
  /** The sender's name. Empty if the sender runs a Serf version older than 0.9.0. */
  readonly from: string;
  /** The deadline for responses, in milliseconds since the epoch. */
  readonly deadline: number;
  /** The operator who signed the query. Only set for agent handlers with `signed: true`. */
  readonly signer: string | undefined;
  /** Private, so that the event can be cloned into another thread. */
  readonly #respond: (payload: Payload) => Promise<void>;

  constructor(fields: {
    readonly name: string;
    readonly payload?: Payload;
    readonly from?: string;
    readonly query?: number;
    readonly id?: number;
    readonly ltime?: number;
    readonly signer?: string | undefined;
    /** Default: one minute from now. */
    readonly deadline?: number;
    /** Default: accepts and discards the response. */
    readonly respond?: (payload: Payload) => Promise<void>;
  }) {
    super(fields.payload);
    this.query = fields.query ?? 0;
    this.id = fields.id ?? 0;
    this.ltime = fields.ltime ?? 0;
    this.name = fields.name;
    this.from = fields.from ?? '';
    this.signer = fields.signer;
    this.deadline = fields.deadline ?? Date.now() + 60_000;
    this.#respond = fields.respond ?? (() => Promise.resolve());
  }

  /**
   * Responds to the query.
   *
   * @param payload Up to 1 MiB. Objects and numbers are sent as JSON.
   * @throws {ClusterError} With `code` `REFUSED` if the response is too large, the deadline has
   *   passed, or this node has already responded.
   */
  respond(payload?: Payload | Json): Promise<void> {
    return this.#respond(withJson(payload));
  }

  override toString(): string {
    return `query '${this.name}'`;
  }
}

/**
 * A request that a member sent to this node.
 *
 * To test a responder, construct one yourself: `new IncomingRequest({ name: 'get', payload:
 * 'user:42' })`.
 */
export class IncomingRequest extends Message {
  readonly name: string;
  /** The sender's name, as claimed by the sender. */
  readonly from: string;
  /** When the sender stops waiting for the response or its first item, in milliseconds since the epoch. */
  readonly deadline: number;
  /** Creating a signal costs more than the rest of a request, and most responders don't use it. */
  readonly #signalSource: { readonly signal?: AbortSignal };
  #signal: AbortSignal | undefined;

  constructor(fields: {
    readonly name: string;
    readonly payload?: Payload;
    readonly from?: string;
    /** Default: one minute from now. */
    readonly deadline?: number | undefined;
    readonly signal?: AbortSignal;
  }) {
    super(fields.payload);
    this.name = fields.name;
    this.from = fields.from ?? '';
    this.deadline = fields.deadline ?? Date.now() + 60_000;
    this.#signalSource = fields;
  }

  /**
   * Aborted when the sender stops waiting, or this node shuts down. Pass it to `fetch` and similar
   * APIs.
   */
  get signal(): AbortSignal {
    this.#signal ??= this.#signalSource.signal ?? new AbortController().signal;
    return this.#signal;
  }

  override toString(): string {
    return `request '${this.name}'`;
  }
}

/** A member's response to a query or a request. */
export class QueryResponse extends Message {
  readonly type = 'response';
  /** The name of the member that responded. */
  readonly from: string;

  constructor(fields: { readonly from: string; readonly payload?: Payload }) {
    super(fields.payload);
    this.from = fields.from;
  }

  override toString(): string {
    return `response from '${this.from}'`;
  }
}

/** Maps each event type that a `Cluster` emits to its listener arguments. */
export type ClusterEvents = { readonly [Type in MemberEventType]: [event: MemberEvent] } & {
  readonly user: [event: UserEvent];
  readonly query: [event: QueryEvent];
  /** Emitted for every member event, user event and query. */
  readonly event: [event: ClusterEvent];
  /**
   * The node stopped unexpectedly. Unlike with other emitters, an unhandled `error` event doesn't
   * throw.
   */
  readonly error: [error: ClusterError];
};
