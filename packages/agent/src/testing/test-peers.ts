import {
  ClusterError,
  type IncomingRequest,
  type Json,
  type Payload,
  type Requests,
  type RequestTarget,
  type SerfMember,
  serfDefaults,
} from '@tserf/core';
import {
  Calls,
  Metrics,
  nodeMetrics,
  Ownership,
  withDeclarations,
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
  readonly #calls = new Map<string, Calls>();
  readonly #ownership: Ownership;
  readonly #listenerErrors: unknown[] = [];

  constructor(parts: TestPeersParts) {
    this.#parts = parts;
    this.#ownership = new Ownership({
      members: parts.members,
      excluded: () => undefined,
      listenerFailed: (error) => this.#listenerErrors.push(error),
    });
  }

  get node(): string {
    return this.#parts.node;
  }

  readonly request: Peers['request'] = (target, name, payload, options) => {
    this.#record(target, name, payload);
    return this.#own.sent.send(target, name, payload, options);
  };
  readonly requestStream: Peers['requestStream'] = (target, name, payload, options) => {
    this.#record(target, name, payload);
    return this.#own.sent.stream(target, name, payload, options);
  };
  readonly onRequest: Peers['onRequest'] = (...args) => this.#own.received.add(...args);
  readonly offRequest: Peers['offRequest'] = (name) => this.#own.received.remove(name);
  readonly ownerOf: Peers['ownerOf'] = (...args) => this.#ownership.ownerOf(...args);
  readonly ownersOf: Peers['ownersOf'] = (...args) => this.#ownership.ownersOf(...args);
  readonly watchOwners: Peers['watchOwners'] = (...args) => this.#ownership.watchOwners(...args);

  /** Returns the functions with which another member sends requests. */
  requestsOf(member: string): Requests {
    return withDeclarations(this.#callsOf(member).named);
  }

  /** Ends the requests that are still in progress, whose timers would keep the process alive. */
  stop(): void {
    for (const calls of this.#calls.values())
      calls.end(new ClusterError('SHUT_DOWN', 'the node is shut down'));
    this.#calls.clear();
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

  #record(target: RequestTarget, name: string, payload: Payload | Json): void {
    const ownerOf = ({ key, ...options }: Exclude<RequestTarget, string>) =>
      this.#ownership.ownerOf(key, options)?.name;
    const member = typeof target === 'string' ? target : ownerOf(target);
    if (member !== undefined) this.sent.push({ member, name, payload: withJson(payload) });
  }

  get #own(): Calls {
    return this.#callsOf(this.#parts.node);
  }

  #callsOf(member: string): Calls {
    return this.#calls.getOrInsertComputed(member, () => this.#newCalls(member));
  }

  #newCalls(from: string): Calls {
    const { node, members, responders = {} } = this.#parts;
    // Microtasks also run while a test fakes the timers.
    const calls: Calls = new Calls({
      responseLimitBytes: serfDefaults.queryResponseStreamLimit,
      member: (name) => members().find((member) => member.name === name),
      owners: this.#ownership,
      metrics: new Metrics(nodeMetrics),
      tracing: false,
      assertRunning() {},
      afterTurn: queueMicrotask,
      debug() {},
      warn() {},
      send: (batches) =>
        queueMicrotask(() => {
          for (const { batch, node: to, content, made: arrived } of batches) {
            const arrival = { from, replyTo: undefined, content, arrived, stalledMs: 0 };
            this.#callsOf(to).handleNotice({ type: 'batch', ...arrival });
            calls.handleNotice({ type: 'batchSettled', batch, failure: undefined });
          }
        }),
    });
    for (const name of from === node ? [] : Object.keys(responders))
      calls.received.add(name, (request) => responders[name]?.(request, from));
    calls.received.open();
    return calls;
  }
}
