// See docs/internals/protocol/rollouts.md, "Queueing".

import type { LeaseHolder } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { inBackground, type RolloutHost } from '../host/host.js';
import type { Census } from './census.js';

/**
 * The queue is stored on only the first few nodes of a service, which keeps waiting cheap in a
 * large cluster.
 */
const keepersLimit = 3;

/**
 * A ticket is dropped after being idle for this long. By then, its queue entries on the nodes have
 * expired.
 */
const idleMs = 60_000;

const ticketsLimit = 1_000;

interface Ticket {
  readonly holder: LeaseHolder;
  readonly keys: readonly string[];
  /** The token of the ticket's queue entry on each node. */
  readonly entries: Map<string, string>;
  seq: number;
  usedMs: number;
}

/**
 * Tracks the positions of this agent's clients in the service queues. The order is advisory; only
 * leases provide mutual exclusion.
 */
export class Queue {
  readonly #host: RolloutHost;
  readonly #tickets = new Map<string, Ticket>();

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  /**
   * Renews a ticket's queue entries. Resolves to the holder ahead of it, or to undefined if there
   * is none or the ticket is not queued.
   */
  async ahead(id: string | undefined): Promise<LeaseHolder | undefined> {
    const host = this.#host;
    const ticket = id === undefined ? undefined : this.#tickets.get(id);
    if (ticket === undefined) return undefined;
    const { holder, keys, entries } = ticket;
    ticket.usedMs = host.nowMs();
    ticket.seq += 1;
    const waits = [...entries].map(async ([node, token]) => {
      const { reply } = await host.askAgent(node, 'wait', { token, seq: ticket.seq, keys, holder });
      if (reply === undefined || reply.status === 'expired') entries.delete(node);
      return reply?.status === 'behind' ? reply.holder : undefined;
    });
    return (await Promise.all(waits)).find((each) => each !== undefined);
  }

  /**
   * Enqueues `holder`, whose ID is the ticket. If it is already queued, it keeps its position.
   * Returns the same result as `ahead`.
   */
  enter(holder: LeaseHolder, census: Census): Promise<LeaseHolder | undefined> {
    const host = this.#host;
    for (const [id, { usedMs }] of this.#tickets)
      if (host.nowMs() - usedMs > idleMs) this.#tickets.delete(id);
    const known = this.#tickets.get(holder.id);
    if (known === undefined && this.#tickets.size >= ticketsLimit)
      throw new TserfError('BUSY', `${ticketsLimit} commands are already waiting on this agent`);
    const ticket = known ?? {
      holder,
      keys: census.scope.keys,
      entries: new Map(),
      seq: 0,
      usedMs: 0,
    };
    const offers = new Map(
      census.nodes.flatMap(({ name, offer }) => (offer ? [[name, offer]] : [])),
    );
    const keepers = [...offers.keys()].sort().slice(0, keepersLimit);
    for (const node of [...keepers, ...census.ahead.slice(0, 1).map(({ node }) => node)]) {
      const offer = offers.get(node);
      if (offer !== undefined && !ticket.entries.has(node)) ticket.entries.set(node, offer);
    }
    this.#tickets.set(holder.id, ticket);
    return this.ahead(holder.id);
  }

  /** Removes a ticket from all queues. */
  leave(id: string | undefined): void {
    const ticket = id === undefined ? undefined : this.#tickets.get(id);
    if (ticket === undefined) return;
    this.#tickets.delete(ticket.holder.id);
    for (const [node, token] of ticket.entries)
      inBackground(this.#host, this.#host.askAgent(node, 'release', { token }));
  }
}
