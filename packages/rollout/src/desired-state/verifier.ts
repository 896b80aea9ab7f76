import { memberMismatch, readJson, z } from '@tserf/agent/plugin';
import type { AuditEntry, Expected, Verdict } from '@tserf/signing';
import { type RolloutHost, tryToWrite } from '../host/host.js';
import type { WorkMessage } from '../protocol/messages.js';
import {
  basisOf,
  hasSameReceivers,
  isSame,
  jsonOf,
  type Order,
  readOrder,
  splitReceipt,
  type Version,
  withoutBasis,
} from '../protocol/spec.js';

/** So many orders of an resource are remembered: the newest. */
const seenLimit = 100;

/** An answer has room for this many orders. */
const originalsLimit = 10;

const seenSchema = z.object({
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
  /** By resource. */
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

  /** Whether this node stores an order that has succeeded, as another member says. A failure has no proof, so a success overrides it. */
  async believes(order: Order): Promise<boolean> {
    if ((await this.#successRefusal(order)) !== undefined) return false;
    await this.#note(order, { end: 'succeeded' });
    return true;
  }

  /** Why this node does not obey a message with this order; undefined if it does. `wanted` is the newest order that has succeeded. */
  async refusal(message: WorkMessage, order: Order, wanted?: Order): Promise<string | undefined> {
    const { operators } = this.#host;
    const { rollout, isCatchUp, step } = message;
    if (order.resource !== message.resource) return 'the command is for something else';
    if (isCatchUp && step === 'undo') return 'a reconciliation cannot roll back';
    if (operators === undefined) return undefined;
    if (isCatchUp) return this.#catchUpRefusal(message, order, wanted);
    const seen = this.#find(order);
    if (seen?.rollout !== rollout || seen.end === 'succeeded') {
      const { refusal } = await operators.accept(order.text, this.#expected(order));
      if (refusal === undefined) await this.#note(order, { rollout });
      return refusal;
    }
    // Going back belongs to the order, even if its key has been revoked since it began.
    if (seen.text === order.text && (step === undefined || step === 'undo')) return undefined;
    if (seen.end === 'failed') return 'the command has failed before';
    // Otherwise a coordinator that ends neither of two orders could switch between them for ever.
    if (this.#seenOf(order.resource).some(({ number, end }) => number > order.number && !end))
      return 'a newer rollout has started here';
    return (await this.check(order)).refusal;
  }

  async #successRefusal(order: Order): Promise<string | undefined> {
    const { refusal } = await this.check(order);
    if (refusal !== undefined) return refusal;
    if (order.receiptSha256 === undefined || splitReceipt(order).receipt !== undefined)
      return undefined;
    const reason = 'the command has not succeeded';
    await this.record(order, 'refused', reason);
    return reason;
  }

  /** The order of a catch-up has expired long ago. It counts only as long as it is the wanted one. */
  async #catchUpRefusal({ rollout, step }: WorkMessage, order: Order, wanted?: Order) {
    const refusal = await this.#successRefusal(order);
    if (refusal !== undefined) return refusal;
    const mismatch = (await memberMismatch(order.to))(this.#host.self);
    if (mismatch !== undefined) return `the command is not for this node: ${mismatch}`;
    if (wanted === undefined) return 'the command is too old';
    if (jsonOf(wanted) !== jsonOf(order)) return `a newer spec requires ${wanted.version} here`;
    if (step === undefined || this.#find(order)?.rollout !== undefined) return undefined;
    await this.#note(order, { rollout, end: 'succeeded' });
    const { refusal: lack } = await this.#verify(order);
    await this.record(order, lack === undefined ? 'accepted' : 'tolerated', lack ?? 'reconcile');
    return undefined;
  }

  /** A rollout has failed. This node does no further step for it, except going back. */
  async close(resource: string, rollout?: string): Promise<void> {
    const seen = this.#seenOf(resource).find((each) => each.rollout === rollout && !each.end);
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
  originals(resource: string, version: string): string[] {
    return this.#seenOf(resource)
      .flatMap(({ text }) => readOrder(text) ?? [])
      .flatMap((order) => (order.isKept ? basisOf(order) : order))
      .filter((order) => order.version === version && !order.isKept)
      .map(withoutBasis)
      .slice(-originalsLimit);
  }

  /** Of these orders, which may be anything, the first one in which an operator has signed this version with the content at hand. */
  originalOf(
    resource: string,
    version: Version,
    orders: readonly Order[],
  ): Promise<Order | undefined> {
    return this.#firstSigned(
      resource,
      orders.filter((each) => !each.isKept && isSame(each, version)),
    );
  }

  get #isRequired(): boolean {
    return this.#host.operators?.policy.signatures === 'require';
  }

  #subject({ resource }: Pick<Order, 'resource'>) {
    return { action: this.#host.action(resource), resource };
  }

  #expected(order: Order): Expected {
    return { ...this.#subject(order), check: () => this.#problem(order) };
  }

  async #verify(order: Order): Promise<Verdict> {
    return (await this.#host.operators?.verify(order.text, this.#expected(order))) ?? {};
  }

  async #problem(order: Order): Promise<string | undefined> {
    const { resource, version } = order;
    // So an order can never outrank one that is signed later.
    if (order.number !== order.atMs) return 'the number of the spec differs from its timestamp';
    // What the signer had to take from the coordinator must have been signed before.
    const basis = basisOf(order);
    if (order.isKept && !(await this.originalOf(resource, order, basis)))
      return `no present operator has signed the content of ${version}: send it again`;
    const undone = basis.filter((each) => hasSameReceivers(each, order));
    if (order.isRollback && !(await this.#firstSigned(resource, undone)))
      return `no current operator has signed this version for these nodes: roll out ${version} explicitly`;
    return undefined;
  }

  async #firstSigned(resource: string, orders: readonly Order[]): Promise<Order | undefined> {
    for (const order of orders) {
      const verdict = await this.#host.operators?.verify(order.text, this.#subject({ resource }));
      if (verdict?.refusal === undefined) return order;
    }
    return undefined;
  }

  #seenOf(resource: string): readonly Seen[] {
    const saved = () =>
      readJson(z.array(seenSchema), this.#host.saved.get(`seen ${resource}`) ?? '[]');
    return this.#seen.get(resource) ?? saved() ?? [];
  }

  /** Not by the ID: a signer could use one twice, to keep the second order out of the audit log. */
  #find(order: Order): Seen | undefined {
    const json = jsonOf(order);
    return this.#seenOf(order.resource).find((each) => jsonOf(each) === json);
  }

  async #note(order: Order, news: Pick<Seen, 'rollout' | 'end'>): Promise<void> {
    if (this.#host.operators === undefined) return;
    const { resource, number, text } = order;
    const others = this.#seenOf(resource).filter((each) => jsonOf(each) !== jsonOf(order));
    const all = [...others, { ...this.#find(order), number, text, ...news }];
    const seen = all.sort((one, other) => one.number - other.number).slice(-seenLimit);
    this.#seen.set(resource, seen);
    await tryToWrite(this.#host, `seen ${resource}`, JSON.stringify(seen));
  }
}
