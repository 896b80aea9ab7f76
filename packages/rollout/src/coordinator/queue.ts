// See docs/internals/protocol/rollouts.md, "Queueing".

import type { LeaseHolder } from '@tserf/agent/plugin';
import { inBackground, type RolloutHost } from '../host/host.js';
import type { Census } from './census.js';

/** The queue is kept on the first few nodes of a service, so waiting is cheap in a large cluster. */
const keepersLimit = 3;

/** A ticket that its client has not used for this long is dropped. Its places on the nodes have expired by then. */
const idleMs = 60_000;

const ticketsLimit = 1_000;

interface Ticket {
  readonly holder: LeaseHolder;
  readonly keys: readonly string[];
  /** The token of its place, by node. */
  readonly places: Map<string, string>;
  seq: number;
  usedMs: number;
}

/** The places of this agent's clients in the queues of services. The order is advisory: only the leases keep rollouts apart. */
export class Queue {
  readonly #host: RolloutHost;
  readonly #tickets = new Map<string, Ticket>();

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  /** Keeps the places of a ticket. Resolves to who is ahead of it; undefined if nobody is, or if the ticket is not queued. */
  async ahead(id: string | undefined): Promise<LeaseHolder | undefined> {
    const host = this.#host;
    const ticket = id === undefined ? undefined : this.#tickets.get(id);
    if (ticket === undefined) return undefined;
    const { holder, keys, places } = ticket;
    ticket.usedMs = host.nowMs();
    ticket.seq += 1;
    const waits = [...places].map(async ([node, token]) => {
      const { reply } = await host.askAgent(node, 'wait', { token, seq: ticket.seq, keys, holder });
      if (reply === undefined || reply.status === 'expired') places.delete(node);
      return reply?.status === 'behind' ? reply.holder : undefined;
    });
    return (await Promise.all(waits)).find((each) => each !== undefined);
  }

  /** Takes a place for `holder`, whose ID is the ticket, or keeps its seniority if it had one. Resolves like `ahead`. */
  enter(holder: LeaseHolder, census: Census): Promise<LeaseHolder | undefined> {
    const host = this.#host;
    for (const [id, { usedMs }] of this.#tickets)
      if (host.nowMs() - usedMs > idleMs) this.#tickets.delete(id);
    const known = this.#tickets.get(holder.id);
    if (known === undefined && this.#tickets.size >= ticketsLimit)
      throw new Error(`${ticketsLimit} commands are already waiting on this agent`);
    const ticket = known ?? {
      holder,
      keys: census.scope.keys,
      places: new Map(),
      seq: 0,
      usedMs: 0,
    };
    const offers = new Map(
      census.nodes.flatMap(({ name, offer }) => (offer ? [[name, offer]] : [])),
    );
    const keepers = [...offers.keys()].sort().slice(0, keepersLimit);
    for (const node of [...keepers, ...census.ahead.slice(0, 1).map(({ node }) => node)]) {
      const offer = offers.get(node);
      if (offer !== undefined && !ticket.places.has(node)) ticket.places.set(node, offer);
    }
    this.#tickets.set(holder.id, ticket);
    return this.ahead(holder.id);
  }

  /** Gives up the places of a ticket. */
  leave(id: string | undefined): void {
    const ticket = id === undefined ? undefined : this.#tickets.get(id);
    if (ticket === undefined) return;
    this.#tickets.delete(ticket.holder.id);
    for (const [node, token] of ticket.places)
      inBackground(this.#host, this.#host.askAgent(node, 'release', { token, peers: [] }));
  }
}
