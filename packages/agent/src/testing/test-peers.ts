import {
  type IncomingRequest,
  type Json,
  type Payload,
  QueryEvent,
  QueryResponse,
  type SerfMember,
} from '@tserf/core';
import {
  after,
  Ownership,
  Requests,
  RunningQuery,
  requestPrefix,
  withJson,
} from '@tserf/core/internal';
import type { Peers } from '../node/peers.js';

/** A request that the plugin has sent. */
export interface SentRequest {
  readonly member: string;
  readonly name: string;
  readonly payload: Payload;
}

/**
 * Responders for the simulated members, by request name. `member` is the member that received the
 * request.
 */
export type TestResponders = Readonly<
  Record<string, (request: IncomingRequest, member: string) => unknown>
>;

interface TestPeersParts {
  readonly node: string;
  members(): readonly SerfMember[];
  readonly responders?: TestResponders | undefined;
}

/**
 * Requests and key ownership among simulated members. It shares its code with `Cluster`, so errors
 * are identical; only the network is missing.
 */
export class TestPeers implements Peers {
  readonly sent: SentRequest[] = [];
  readonly #parts: TestPeersParts;
  readonly #own: Requests;
  readonly #ownership: Ownership;
  readonly #listenerErrors: unknown[] = [];

  constructor(parts: TestPeersParts) {
    this.#parts = parts;
    this.#own = this.#endpoint(parts.node);
    this.#ownership = new Ownership(parts.members, (error) => this.#listenerErrors.push(error));
  }

  readonly request: Peers['request'] = (member, name, payload, options) => {
    this.sent.push({ member, name, payload: withJson(payload) });
    return this.#own.send(member, name, payload, options);
  };
  readonly onRequest: Peers['onRequest'] = (...args) => this.#own.add(...args);
  readonly offRequest: Peers['offRequest'] = (name) => this.#own.remove(name);
  readonly ownerOf: Peers['ownerOf'] = (...args) => this.#ownership.ownerOf(...args);
  readonly ownersOf: Peers['ownersOf'] = (...args) => this.#ownership.ownersOf(...args);
  readonly watchOwners: Peers['watchOwners'] = (...args) => this.#ownership.watchOwners(...args);

  /** Delivers a request from another member to this node. */
  receive(from: string, name: string, payload: Payload | Json): Promise<QueryResponse> {
    return this.#endpoint(from).send(this.#parts.node, name, payload);
  }

  /** Resolves when the listeners of `watchOwners` have finished, and rejects if one has failed. */
  async membersChanged(): Promise<void> {
    await this.#ownership.membersChanged();
    if (this.#listenerErrors.length > 0) throw this.#listenerErrors.splice(0)[0];
  }

  /**
   * Called when the plugin changes a tag. Listener errors are reported by the next
   * `membersChanged`.
   */
  tagsChanged(): void {
    void this.#ownership.membersChanged();
  }

  #endpoint(from: string): Requests {
    return new Requests({
      member: (name) => this.#parts.members().find((member) => member.name === name),
      log() {},
      query: async (name, given, { filterNodes: [to = ''] = [], timeoutMs = 0, signal }) => {
        signal?.throwIfAborted();
        const query = new RunningQuery(name, () => {});
        const timer = after(timeoutMs, () => query.done(false));
        query.finished.then(timer.cancel, timer.cancel);
        query.endOnAbort(signal);
        const respond = async (payload: Payload) => {
          query.add(new QueryResponse({ from: to, payload }));
          query.done(true);
        };
        const deadline = Date.now() + timeoutMs;
        const event = new QueryEvent({ name, payload: withJson(given), from, deadline, respond });
        void this.#receiver(to, name.slice(requestPrefix.length)).answer(event);
        return query;
      },
    });
  }

  #receiver(member: string, name: string): Requests {
    const { node, responders = {} } = this.#parts;
    if (member === node) return this.#own;
    const receiver = this.#endpoint(member);
    if (Object.hasOwn(responders, name))
      receiver.add(name, (request) => responders[name]?.(request, member));
    return receiver;
  }
}
