import type { IncomingRequest, Json, Payload, QueryResponse, SerfMember } from '@tserf/core';
import { Ownership, ReceivedRequests, SentRequests, withJson } from '@tserf/core/internal';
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
  readonly #sender: SentRequests;
  readonly #receiver = this.#newReceiver();
  /** The sender of each request that hasn't been answered yet, by its ID. */
  readonly #callers = new Map<number, { readonly sender: SentRequests; readonly to: string }>();
  readonly #ownership: Ownership;
  readonly #listenerErrors: unknown[] = [];

  constructor(parts: TestPeersParts) {
    this.#parts = parts;
    this.#sender = this.#newSender(parts.node);
    this.#ownership = new Ownership({
      members: parts.members,
      excluded: () => undefined,
      listenerFailed: (error) => this.#listenerErrors.push(error),
    });
  }

  readonly request: Peers['request'] = (member, name, payload, options) => {
    this.sent.push({ member, name, payload: withJson(payload) });
    return this.#sender.send(member, name, payload, options);
  };
  readonly onRequest: Peers['onRequest'] = (...args) => this.#receiver.add(...args);
  readonly offRequest: Peers['offRequest'] = (name) => this.#receiver.remove(name);
  readonly ownerOf: Peers['ownerOf'] = (...args) => this.#ownership.ownerOf(...args);
  readonly ownersOf: Peers['ownersOf'] = (...args) => this.#ownership.ownersOf(...args);
  readonly watchOwners: Peers['watchOwners'] = (...args) => this.#ownership.watchOwners(...args);

  /** Delivers a request from another member to this node. */
  receive(from: string, name: string, payload: Payload | Json): Promise<QueryResponse> {
    return this.#newSender(from).send(this.#parts.node, name, payload);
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

  #newSender(from: string): SentRequests {
    const sender: SentRequests = new SentRequests({
      member: (name) => this.#parts.members().find((member) => member.name === name),
      call: (call) => {
        const { id, node: to, name } = call;
        this.#callers.set(id, { sender, to });
        this.#receiverOf(to, name).receive({ ...call, from, replyTo: noAddress });
      },
    });
    return sender;
  }

  #newReceiver(): ReceivedRequests {
    return new ReceivedRequests({
      log() {},
      // A refusal comes at once, before the sender has begun to wait for it.
      reply: (reply) =>
        queueMicrotask(() => {
          const caller = this.#callers.get(reply.id);
          this.#callers.delete(reply.id);
          caller?.sender.handleNotice({ ...reply, from: caller.to });
        }),
    });
  }

  #receiverOf(member: string, name: string): ReceivedRequests {
    const { node, responders = {} } = this.#parts;
    if (member === node) return this.#receiver;
    const receiver = this.#newReceiver();
    if (Object.hasOwn(responders, name))
      receiver.add(name, (request) => responders[name]?.(request, member));
    return receiver;
  }
}

const noAddress = { host: '', port: 0 };
