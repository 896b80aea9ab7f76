import type { AuditEntry, Expected, Verdict } from '@tserf/agent/orders';
import { memberMismatch } from '@tserf/core/internal';
import { z } from 'zod';
import { readJson } from '../shared/json.js';
import type { RolloutHost } from './host.js';
import { isSame } from './item-changer.js';
import type { WorkMessage } from './messages.js';
import {
  basisOf,
  hasSameReceivers,
  type Order,
  readOrder,
  type Version,
  withoutBasis,
} from './order.js';

/** So many orders of an item are remembered: the newest. */
const seenLimit = 100;

/** An answer has room for this many orders. */
const originalsLimit = 10;

const seenSchema = z.object({
  id: z.string(),
  number: z.number(),
  text: z.string(),
  /** The rollout in which this node has accepted the order. */
  rollout: z.string().optional(),
  end: z.enum(['succeeded', 'failed']).optional(),
});

type Seen = z.output<typeof seenSchema>;

/**
 * Checks the signature of each order before this node stores it or does a step for it. Coordinators and other members are not trusted.
 * Without `host.operators`, everything passes.
 */
export class Guard {
  readonly #host: RolloutHost;
  /** By item. */
  readonly #seen = new Map<string, readonly Seen[]>();

  constructor(host: RolloutHost) {
    this.#host = host;
  }

  /** Checks an order of any age. With `signatures: log`, there is no refusal. */
  async verify(order: Order): Promise<Verdict> {
    const verdict = await this.#verify(order);
    return verdict.refusal !== undefined && !this.#isRequired ? {} : verdict;
  }

  /** The same as `verify`, and writes a refusal into the audit log. */
  async check(order: Order): Promise<Verdict> {
    const verdict = await this.verify(order);
    if (verdict.refusal !== undefined) await this.record(order, 'refused', verdict.refusal);
    return verdict;
  }

  /** Whether this node stores an order that has succeeded, as another member says. */
  async believes(order: Order): Promise<boolean> {
    if ((await this.check(order)).refusal !== undefined) return false;
    await this.#note(order, { end: 'succeeded' });
    return true;
  }

  /** Why this node does not obey a message with this order; undefined if it does. */
  async refusal(message: WorkMessage, order: Order): Promise<string | undefined> {
    const { operators, self } = this.#host;
    const { rollout, isCatchUp, step } = message;
    if (order.item !== message.item) return 'the order is for something else';
    if (isCatchUp && step === 'undo') return 'a catch-up undoes nothing';
    if (operators === undefined) return undefined;
    const seen = this.#find(order);
    if (seen?.rollout === rollout && seen.text === order.text)
      // Going back belongs to the order, even if its key has been revoked since it began.
      return step === 'undo' && !seen.end ? undefined : (await this.check(order)).refusal;
    // A catch-up carries an order that has expired long ago.
    const { refusal } = await (isCatchUp
      ? this.check(order)
      : operators.accept(order.text, this.#expected(order)));
    if (refusal !== undefined) return refusal;
    if (isCatchUp) {
      const mismatch = (await memberMismatch(order.to))(self);
      if (mismatch !== undefined) return `the order is not for this node: ${mismatch}`;
      if (step === undefined || seen?.rollout !== undefined) return undefined;
      const { refusal: lack } = await this.#verify(order);
      await this.record(order, lack === undefined ? 'accepted' : 'tolerated', lack ?? 'catch-up');
    }
    await this.#note(order, { rollout });
    return undefined;
  }

  /** A rollout has ended without success. Its order is refused from now on, also if a member claims that it has succeeded. */
  async close(item: string, rollout?: string): Promise<void> {
    const seen = this.#seenOf(item).find((each) => each.rollout === rollout && !each.end);
    const order = readOrder(seen?.text);
    if (order !== undefined && rollout !== undefined) await this.#note(order, { end: 'failed' });
  }

  /** Writes into the audit log. */
  async record(order: Order, result: AuditEntry['result'], reason?: string): Promise<void> {
    const { signer, key } = await this.#verify(order);
    const { text } = order;
    await this.#host.operators?.record({
      ...this.#subject(order),
      text,
      signer,
      key,
      result,
      reason,
    });
  }

  /** The orders for a version of which this node knows, and whose signers had its content. */
  originals(item: string, version: string): string[] {
    return this.#seenOf(item)
      .flatMap(({ text }) => readOrder(text) ?? [])
      .flatMap((order) => (order.isKept ? basisOf(order) : order))
      .filter((order) => order.version === version && !order.isKept)
      .map(withoutBasis)
      .slice(-originalsLimit);
  }

  /** Of these orders, which may be anything, the first one in which an operator has signed this version with the content at hand. */
  originalOf(item: string, version: Version, orders: readonly Order[]): Promise<Order | undefined> {
    return this.#firstSigned(
      item,
      orders.filter((each) => !each.isKept && isSame(each, version)),
    );
  }

  get #isRequired(): boolean {
    return this.#host.operators?.policy.signatures === 'require';
  }

  #subject({ item }: Pick<Order, 'item'>) {
    return { action: this.#host.action(item), item };
  }

  #expected(order: Order): Expected {
    return { ...this.#subject(order), check: () => this.#problem(order) };
  }

  async #verify(order: Order): Promise<Verdict> {
    return (await this.#host.operators?.verify(order.text, this.#expected(order))) ?? {};
  }

  async #problem(order: Order): Promise<string | undefined> {
    const { item, version } = order;
    // So an order can never outrank one that is signed later.
    if (order.number !== order.atMs) return 'the number of the order is not its time';
    if (this.#find(order)?.end === 'failed') return 'the order has failed before';
    // What the signer had to take from the coordinator must have been signed before.
    const basis = basisOf(order);
    if (order.isKept && !(await this.originalOf(item, order, basis)))
      return `no present operator has signed the content of ${version}: send it again`;
    const undone = basis.filter((each) => hasSameReceivers(each, order));
    if (order.isRollback && !(await this.#firstSigned(item, undone)))
      return `no present operator has signed an order for these nodes: order ${version} itself`;
    return undefined;
  }

  async #firstSigned(item: string, orders: readonly Order[]): Promise<Order | undefined> {
    for (const order of orders) {
      const verdict = await this.#host.operators?.verify(order.text, this.#subject({ item }));
      if (verdict?.refusal === undefined) return order;
    }
    return undefined;
  }

  #seenOf(item: string): readonly Seen[] {
    const saved = () => readJson(z.array(seenSchema), this.#host.saved.get(`seen ${item}`) ?? '[]');
    return this.#seen.get(item) ?? saved() ?? [];
  }

  #find({ item, id }: Order): Seen | undefined {
    return this.#seenOf(item).find((each) => each.id === id);
  }

  async #note(order: Order, news: Pick<Seen, 'rollout' | 'end'>): Promise<void> {
    if (this.#host.operators === undefined) return;
    const { item, id, number, text } = order;
    const others = this.#seenOf(item).filter((each) => each.id !== id);
    const all = [...others, { ...this.#find(order), id, number, text, ...news }];
    const seen = all.sort((one, other) => one.number - other.number).slice(-seenLimit);
    this.#seen.set(item, seen);
    await this.#host.write(`seen ${item}`, JSON.stringify(seen));
  }
}
