import type { RolloutHost } from '../host/host.js';
import type { News } from '../protocol/messages.js';
import type { OrderBook } from './spec-store.js';

/** How long a member waits before it tells the others what it knows. Meanwhile, another one may do it for all. */
const waitMs = { least: 1_000, perMember: 10 };

/** Even without news: some member may have missed them. */
const repeatMs = 600_000;

/** A member that claims to know more orders is not asked any further. */
const ordersLimit = 1_000_000;

const comparedLimit = 1_000;

/** Everybody hears news at the same time, but should not ask at the same time. */
const spreadPerMemberMs = 2;

/**
 * Brings all members to the same orders. A member tells the others a digest of what it knows. Those that know something else ask it for its
 * orders, and tell what they know if that is more.
 */
export class Exchange {
  readonly #host: RolloutHost;
  readonly #book: OrderBook;
  /** The last ones. */
  #heard: News | undefined;
  #isComparing = false;
  #isTelling = false;
  /** Pairs of digests. Members of different versions of tserf may never agree, and must not tell that all the time. */
  readonly #compared = new Set<string>();

  constructor(host: RolloutHost, book: OrderBook) {
    this.#host = host;
    this.#book = book;
  }

  /** Tells what this member knows from time to time. Never resolves. */
  async run(): Promise<void> {
    for (;;) {
      await this.#host.pause(repeatMs * (0.5 + this.#host.random()));
      this.#compared.clear();
      await this.tellSoon();
    }
  }

  tell(): void {
    const { digest, items } = this.#book;
    if (items.length > 0) this.#host.tellAll({ type: 'news', from: this.#host.self.name, digest });
  }

  /** Tells the others what this member knows, unless somebody else does it first. */
  async tellSoon(): Promise<void> {
    if (this.#isTelling) return;
    this.#isTelling = true;
    const before = this.#heard;
    const longestMs = 2 * (waitMs.least + waitMs.perMember * this.#host.members().length);
    await this.#host.pause(waitMs.least + longestMs * this.#host.random());
    this.#isTelling = false;
    if (this.#heard === before || this.#heard?.digest !== this.#book.digest) this.tell();
  }

  /** Several news at the same time are compared one after another, and old ones not at all. */
  async hear(news: News): Promise<void> {
    this.#heard = news;
    if (this.#isComparing) return;
    this.#isComparing = true;
    try {
      for (let last: News | undefined; last !== this.#heard; ) {
        last = this.#heard;
        await this.#compare(last);
      }
    } finally {
      this.#isComparing = false;
    }
  }

  /** Learns all orders that a member knows. */
  async fetchOrders(from: string): Promise<void> {
    for (let offset = 0; offset < ordersLimit; ) {
      const answer = await this.#host.ask(from, { type: 'orders', offset });
      const { orders = [] } = answer ?? {};
      if (orders.length === 0) break;
      await this.#book.learn(orders);
      offset += orders.length;
    }
  }

  async #compare({ from, digest }: News): Promise<void> {
    const host = this.#host;
    if (digest === this.#book.digest || from === host.self.name) return;
    await host.pause(host.random() * host.members().length * spreadPerMemberMs);
    await this.fetchOrders(from);
    const pair = `${digest} ${this.#book.digest}`;
    if (digest === this.#book.digest || this.#compared.has(pair)) return;
    if (this.#compared.size >= comparedLimit) this.#compared.clear();
    this.#compared.add(pair);
    void this.tellSoon();
  }
}
