import { choose } from '../../swim/random.js';
import { type Endpoint, endpointOf } from '../../wire/endpoint.js';
import { encodeSerfMessage } from '../../wire/serf-codec.js';
import {
  type QueryMessage,
  type QueryResponse,
  type Relay,
  serfMessageType,
} from '../../wire/serf-messages.js';
import type { SerfContext } from '../context.js';
import { endpointOfMember, isAt, type SerfMember } from '../member.js';
import type { Members } from '../members.js';
import { programPrefix } from './query-names.js';

/** A query that this node received. Responses after the deadline are ignored. */
export interface ReceivedQuery extends QueryMessage {
  readonly deadlineMs: number;
  /** Whether the sender delivered the query directly over a stream. */
  readonly isDirect: boolean;
}

/** The fields needed to respond to a query. */
export type ReplyTo = Pick<
  ReceivedQuery,
  | 'name'
  | 'ltime'
  | 'id'
  | 'address'
  | 'port'
  | 'sourceNode'
  | 'relayFactor'
  | 'deadlineMs'
  | 'isDirect'
>;

export interface RepliesParts {
  readonly members: Members;
  /** Delivers a response to one of this node's own queries. */
  readonly deliver: (response: QueryResponse) => void;
  /** Whether a packet with this message crosses every network in one piece. */
  readonly isUnfragmented: (message: Uint8Array) => boolean;
  /** Delivers a relayed message that is addressed to this node. */
  readonly receive: (body: Uint8Array) => void;
}

/** A reply that is ready to be sent. */
interface Reply {
  readonly to: Endpoint;
  readonly query: ReplyTo;
  readonly encoded: Uint8Array;
}

/** The bit in a response's `flags` that marks it as an ack. */
const ackFlag = 1;

/**
 * Maximum size of a response in a packet. A larger one wouldn't fit in a datagram together with its
 * framing.
 */
const packetLimitBytes = 60_000;

/**
 * Replies are delayed in clusters above this size. A socket's receive buffer holds 185 small
 * packets, and each member may send both an ack and a response.
 */
const jitterAboveMembers = 50;

/** The maximum delay grows by this much per member. */
const delayMsPerMember = 0.1;

/** Maximum number of delayed replies. Additional replies are sent immediately. */
const delayedLimit = 1_024;

/** The first memberlist protocol version that supports relaying (protocol/serf §14.8). */
const relayingVersion = 5;

/**
 * Sends acks and responses to the nodes that sent a query, and relays those of other members
 * (protocol/serf §14.5, §14.8).
 */
export class Replies {
  readonly #context: SerfContext;
  readonly #parts: RepliesParts;
  readonly #delayed = new Map<number, Reply>();
  #lastDelayed = 0;

  constructor(context: SerfContext, parts: RepliesParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Acknowledges that the query arrived and matched this node. */
  ack(query: ReplyTo): void {
    this.#send(query, this.#response(query, ackFlag, undefined));
  }

  /** Encodes a response for the wire, including the type byte. */
  encode(query: ReplyTo, payload: Uint8Array): Uint8Array {
    return encodeSerfMessage(this.#response(query, 0, payload));
  }

  /** Sends a copy of `payload` as a response. On failure, returns the error in Serf's wording. */
  respond(query: ReplyTo, payload: Uint8Array | undefined): string | undefined {
    if (this.#isFromImpostor(query)) return `the query did not come from ${query.sourceNode}`;
    const response = this.#response(query, 0, payload);
    const { queryResponseSizeLimit, queryResponseStreamLimit } = this.#context.options;
    const limit = Math.max(queryResponseSizeLimit, queryResponseStreamLimit);
    const encoded = encodeSerfMessage(response);
    if (encoded.length > limit) return `response exceeds limit of ${limit} bytes`;
    this.#send(query, response, encoded);
    return undefined;
  }

  /**
   * Relays only query responses, and only to members, so that this node cannot be used as a
   * reflector (protocol/serf §24, 9).
   */
  relay(relay: Relay): void {
    const context = this.#context;
    if (relay.inner[0] !== serfMessageType.queryResponse) {
      context.refuse(`cannot relay a message of type ${relay.inner[0]} to ${relay.node}`);
      return;
    }
    const member = this.#destination(relay);
    if (member === undefined) {
      context.refuse(`cannot relay to ${relay.node}: no member has its address`);
    } else if (member.name === context.self) {
      this.#parts.receive(relay.inner);
    } else {
      this.#sendPacket(endpointOfMember(member), member.name, relay.inner.slice());
    }
  }

  /**
   * Whether the sender's name in a query doesn't match its address. Responses to tserf's reserved
   * queries may be meant for certain members only, so they are withheld in that case. Other queries
   * are answered as in Serf.
   */
  #isFromImpostor({ name, sourceNode, address, port }: ReplyTo): boolean {
    const member = this.#parts.members.get(sourceNode);
    const to = endpointOf(address, port);
    return name.startsWith(programPrefix) && !!member && !!to && !isAt(member, to);
  }

  #response(query: ReplyTo, flags: number, payload: Uint8Array | undefined): QueryResponse {
    const { ltime, id } = query;
    return { type: 'queryResponse', ltime, id, from: this.#context.self, flags, payload };
  }

  #send(query: ReplyTo, response: QueryResponse, encoded = encodeSerfMessage(response)): void {
    const to = endpointOf(query.address, query.port);
    if (to === undefined) return;
    const own = this.#parts.members.get(this.#context.self);
    if (own !== undefined && isAt(own, to)) {
      this.#parts.deliver({ ...response, payload: response.payload?.slice() });
      return;
    }
    const delayMs = this.#delayMs(query);
    if (delayMs === 0) {
      this.#sendTo({ to, query, encoded });
      return;
    }
    this.#lastDelayed += 1;
    this.#delayed.set(this.#lastDelayed, { to, query, encoded });
    this.#context.schedule({ type: 'reply', reply: this.#lastDelayed }, delayMs);
  }

  /** Handles the `reply` timer. */
  due(id: number): void {
    const reply = this.#delayed.get(id);
    this.#delayed.delete(id);
    if (reply !== undefined) this.#sendTo(reply);
  }

  /**
   * Adds jitter in large clusters. All members receive a query within milliseconds, and the sender
   * would drop most replies if they arrived simultaneously. Replies over TCP don't have this
   * problem.
   */
  #delayMs({ deadlineMs, isDirect }: ReplyTo): number {
    if (isDirect) return 0;
    const { swim, random, nowMs } = this.#context;
    if (swim.aliveCount <= jitterAboveMembers || this.#delayed.size >= delayedLimit) return 0;
    const longestMs = Math.min(delayMsPerMember * swim.aliveCount, (deadlineMs - nowMs) / 4);
    return Math.max(0, longestMs) * random();
  }

  #sendTo({ to, query, encoded }: Reply): void {
    const { options, emit } = this.#context;
    const { sourceNode: node, deadlineMs, isDirect, relayFactor } = query;
    const fitsPacket = encoded.length <= Math.min(options.queryResponseSizeLimit, packetLimitBytes);
    // A direct query is also answered over TCP, so that it works for a member that can't receive
    // UDP. A response that would be fragmented is safer there too.
    if (fitsPacket && !isDirect && this.#parts.isUnfragmented(encoded))
      this.#sendPacket(to, node, encoded);
    else emit({ type: 'streamUser', to, node, message: encoded, deadlineMs });
    if (fitsPacket && relayFactor > 0) this.#askForRelays(query, to, encoded);
  }

  /** Sends copies through other members, in case only the direct path from this node is broken. */
  #askForRelays(query: ReplyTo, to: Endpoint, inner: Uint8Array): void {
    const { self, random, options, emit } = this.#context;
    const { members } = this.#parts;
    const { address, port, sourceNode: node, relayFactor } = query;
    if (members.size < relayFactor + 1) return;
    const message = encodeSerfMessage({ type: 'relay', address, port, zone: '', node, inner });
    const limit = options.queryResponseSizeLimit;
    if (message.length > limit) {
      emit({ type: 'report', code: 'relayTooLarge', limit });
      return;
    }
    const relays = choose(
      relayFactor,
      members.all(),
      (member) =>
        member.status === 'alive' &&
        member.name !== self &&
        member.versions.protocolMax >= relayingVersion &&
        !isAt(member, to),
      random,
    );
    for (const relay of relays) this.#sendPacket(endpointOfMember(relay), relay.name, message);
  }

  #sendPacket(to: Endpoint, node: string, body: Uint8Array): void {
    this.#context.feedSwim({ type: 'sendUser', to, node, body });
  }

  #destination({ address, port, node }: Relay): SerfMember | undefined {
    const { members } = this.#parts;
    const to = endpointOf(address, port);
    if (to === undefined) return undefined;
    const named = members.get(node);
    if (named !== undefined && isAt(named, to)) return named;
    return members.all().find((member) => isAt(member, to));
  }
}
