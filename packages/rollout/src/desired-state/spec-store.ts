import { createHash } from 'node:crypto';
import { type MemberSelector, memberSelector, readJson, z } from '@tserf/agent/plugin';
import { type Member, type RolloutHost, tryToWrite } from '../host/host.js';
import { fitting } from '../protocol/message-size.js';
import { admit, compare, type Order, readOrder, remember } from '../protocol/spec.js';
import type { Guard } from './verifier.js';

/** Far more than a cluster needs. Further items are ignored. */
export const itemsLimit = 10_000;

const fileName = 'orders';

const savedSchema = z.object({
  highest: z.record(z.string(), z.number()),
  orders: z.array(z.string()),
});

/** The orders that have succeeded, as this member knows them, by resource. All members come to know the same ones. */
export class OrderBook {
  readonly #host: RolloutHost;
  readonly #guard: Guard;
  readonly #orders = new Map<string, readonly Order[]>();
  readonly #selectors = new WeakMap<Order, MemberSelector>();
  /** By resource: the highest number that counts. It protects from impossible ones. */
  readonly #highest = new Map<string, number>();
  #digest: string | undefined;

  static async open(host: RolloutHost, guard: Guard): Promise<OrderBook> {
    const book = new OrderBook(host, guard);
    // Without a readable file, the orders come from the other members.
    const saved = readJson(savedSchema, host.saved.get(fileName) ?? '');
    for (const [resource, highest] of Object.entries(saved?.highest ?? {}))
      book.#highest.set(resource, highest);
    // Orders whose key was revoked stay, so that older ones cannot take their place. No step is done for them.
    await book.#add(saved?.orders ?? [], async () => true);
    return book;
  }

  private constructor(host: RolloutHost, guard: Guard) {
    this.#guard = guard;
    this.#host = host;
  }

  get items(): readonly string[] {
    return [...this.#orders.keys()];
  }

  get all(): readonly Order[] {
    return [...this.#orders.values()].flat();
  }

  /** Equal for members that know the same orders. */
  get digest(): string {
    if (this.#digest !== undefined) return this.#digest;
    const ids = this.all.map(({ id }) => id).sort();
    this.#digest = createHash('sha256').update(ids.join(' ')).digest('hex');
    return this.#digest;
  }

  of(resource: string): readonly Order[] {
    return this.#orders.get(resource) ?? [];
  }

  newest(resource: string): Order | undefined {
    return this.of(resource).toSorted(compare).at(-1);
  }

  /** The number of a new order: higher than that of all known ones and of these. Impossible ones don't count. */
  nextNumber(resource: string, others: readonly Order[]): number {
    let highest = this.#highestOf(resource);
    for (const { number } of others) highest = admit(highest, number, this.#host.clockMs()).highest;
    return highest + 1;
  }

  /** The newest order for this member. */
  wantedBy(member: Member, resource: string): Order | undefined {
    return this.of(resource)
      .filter((order) => this.isFor(order, member))
      .sort(compare)
      .at(-1);
  }

  isFor(order: Order, member: Member): boolean {
    return this.#selectors.get(order)?.(member) ?? false;
  }

  /** The orders from the `offset`-th, as many as one answer can have. */
  page(offset: number): string[] {
    return fitting(this.all.slice(offset).map(({ text }) => text));
  }

  /** Takes orders of other members, which may be anything. Resolves to whether there was a new one, after the write. */
  async learn(texts: readonly string[]): Promise<boolean> {
    if (!(await this.#add(texts, (order) => this.#guard.believes(order)))) return false;
    const highest = Object.fromEntries(this.#highest);
    const orders = this.all.map(({ text }) => text);
    await tryToWrite(this.#host, fileName, JSON.stringify({ highest, orders }));
    return true;
  }

  #highestOf(resource: string): number {
    return this.#highest.get(resource) ?? 0;
  }

  async #add(
    texts: readonly string[],
    believes: (order: Order) => Promise<boolean>,
  ): Promise<boolean> {
    let isNew = false;
    for (const text of texts) {
      const order = readOrder(text);
      if (order === undefined || !remember(this.of(order.resource), order).includes(order))
        continue;
      if (!(await believes(order))) continue;
      const selector = await memberSelector(order.to).catch(() => undefined);
      if (selector === undefined) continue;
      const { resource, number } = order;
      if (!this.#highest.has(resource) && this.#highest.size >= itemsLimit) continue;
      const { isAdmitted, highest } = admit(
        this.#highestOf(resource),
        number,
        this.#host.clockMs(),
      );
      this.#highest.set(resource, highest);
      const known = this.of(resource);
      const orders = isAdmitted ? remember(known, order) : known;
      if (orders === known) continue;
      this.#selectors.set(order, selector);
      this.#orders.set(resource, orders);
      isNew = true;
    }
    if (isNew) this.#digest = undefined;
    return isNew;
  }
}
