import { printable } from '../common/printable.js';
import type { MemberEvent, MemberEventType } from '../serf/member.js';
import type { ClusterError } from './cluster-error.js';

/** Everything that happens in the cluster: changes of members, user events, and queries that this node may answer. */
export type ClusterEvent = MemberEvent | UserEvent | QueryEvent;

/** Bytes, or text that is sent as UTF-8. Serf distinguishes an empty payload from none (`undefined`). */
export type Payload = Uint8Array | string | undefined;

/** A value that is sent as JSON. `json()` of the receiver returns it. */
export type Json = number | boolean | object;

/** JSON as text; anything else unchanged. Other objects, such as a Map, would become `{}`. */
export function withJson(value: Payload | Json): Payload {
  const isObject = typeof value === 'object' && value !== null;
  const prototype: unknown = isObject && Object.getPrototypeOf(value);
  const isPlain = [Object.prototype, Array.prototype, null].includes(prototype as object | null);
  const isJson = typeof value === 'number' || typeof value === 'boolean' || isPlain;
  // What is neither is refused by the check of the arguments.
  return isJson ? JSON.stringify(value) : (value as Payload);
}

/** The payload of an event, a query or an answer, in three forms. */
class Message {
  readonly payload: Uint8Array | undefined;

  constructor(payload: Payload) {
    this.payload = typeof payload === 'string' ? new TextEncoder().encode(payload) : payload;
  }

  /** The payload as text; empty without a payload. */
  get text(): string {
    return new TextDecoder().decode(this.payload);
  }

  /** The payload parsed as JSON. Throws a SyntaxError when it is not JSON. */
  json(): unknown {
    try {
      return JSON.parse(this.text);
    } catch {
      // The parser's message quotes the payload, and the errors of handlers reach clients that may not see payloads.
      const reason = this.text === '' ? ': it is empty' : '';
      throw new SyntaxError(printable(`payload of ${this.toString()} is not JSON${reason}`));
    }
  }
}

/**
 * An event that a member sent, to the whole cluster or to some members. Each of them receives it once.
 *
 * To test a handler, create one: `new UserEvent({ name: 'deploy', payload: 'v1.2' })`.
 */
export class UserEvent extends Message {
  readonly type = 'user';
  /** The event's Lamport time. */
  readonly ltime: number;
  readonly name: string;
  /** Whether the newest event of this name is enough when several arrive within seconds. */
  readonly coalesce: boolean;
  /** The name of the sender, if it sent the event to some members only. Events for the whole cluster do not name theirs. */
  readonly from: string | undefined;
  /** The number that this sender chose. */
  readonly id: number | undefined;
  /** The operator who has signed it. Only handlers of an agent with `signed: true` get one. */
  readonly signer: string | undefined;

  constructor(fields: {
    readonly name: string;
    readonly payload?: Payload;
    readonly ltime?: number;
    readonly coalesce?: boolean;
    readonly from?: string | undefined;
    readonly id?: number | undefined;
    readonly signer?: string | undefined;
  }) {
    super(fields.payload);
    this.ltime = fields.ltime ?? 0;
    this.name = fields.name;
    this.coalesce = fields.coalesce ?? false;
    this.from = fields.from;
    this.id = fields.id;
    this.signer = fields.signer;
  }

  override toString(): string {
    return `user event '${this.name}'`;
  }
}

/**
 * A query that a member asks, and that this node may answer once, until the deadline.
 *
 * To test a handler, create one: `new QueryEvent({ name: 'load', respond: async (answer) => { … } })`.
 */
export class QueryEvent extends Message {
  readonly type = 'query';
  /** The number of this query on this node. */
  readonly query: number;
  /** The number that the asking node chose. */
  readonly id: number;
  /** The query's Lamport time. */
  readonly ltime: number;
  readonly name: string;
  /** The name of the asking member; empty when that member runs Serf before 0.9.0. */
  readonly from: string;
  /** When the query ends, in milliseconds since the epoch. */
  readonly deadline: number;
  /** The operator who has signed it. Only handlers of an agent with `signed: true` get one. */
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
    /** Default: in one minute. */
    readonly deadline?: number;
    /** Default: accepts every answer. */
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
   * Answers the query. Rejects with a ClusterError `REFUSED` when the answer is too large or too late, or when this node
   * has already answered.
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
 * To test a responder, create one: `new IncomingRequest({ name: 'get', payload: 'user:42' })`.
 */
export class IncomingRequest extends Message {
  readonly name: string;
  /** The name of the sender, as it states it. */
  readonly from: string;
  /** When the sender stops waiting, in milliseconds since the epoch. */
  readonly deadline: number;
  /** Aborted at the deadline, and when this node shuts down. Pass it to `fetch` and the like. */
  readonly signal: AbortSignal;

  constructor(fields: {
    readonly name: string;
    readonly payload?: Payload;
    readonly from?: string;
    /** Default: in one minute. */
    readonly deadline?: number | undefined;
    readonly signal?: AbortSignal;
  }) {
    super(fields.payload);
    this.name = fields.name;
    this.from = fields.from ?? '';
    this.deadline = fields.deadline ?? Date.now() + 60_000;
    this.signal = fields.signal ?? new AbortController().signal;
  }

  override toString(): string {
    return `request '${this.name}'`;
  }
}

/** A member's answer to a query or a request. */
export class QueryResponse extends Message {
  readonly type = 'response';
  /** The name of the member that answered. */
  readonly from: string;

  constructor(fields: { readonly from: string; readonly payload?: Payload }) {
    super(fields.payload);
    this.from = fields.from;
  }

  override toString(): string {
    return `response from '${this.from}'`;
  }
}

/** The arguments of the listeners of a Cluster, by type. */
export type ClusterEvents = { readonly [Type in MemberEventType]: [event: MemberEvent] } & {
  readonly user: [event: UserEvent];
  readonly query: [event: QueryEvent];
  /** Every event of the types above. */
  readonly event: [event: ClusterEvent];
  /** The node ended by itself, as when `closed` rejects. Unlike with other emitters, nobody needs to listen. */
  readonly error: [error: ClusterError];
};
