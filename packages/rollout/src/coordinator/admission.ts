import { memberSelector } from '@tserf/agent/plugin';
import { commandLifetimeMs } from '@tserf/signing';
import type { OrderBook } from '../desired-state/spec-store.js';
import type { Guard } from '../desired-state/verifier.js';
import type { RolloutHost } from '../host/host.js';
import type { SigningRule } from '../protocol/requests.js';
import {
  type Order,
  readOrder,
  splitReceipt,
  type Version,
  versionBefore,
  withoutBasis,
} from '../protocol/spec.js';
import type { Wish } from './rollout.js';

/** What the command line must know to sign an order. It takes from here only what it cannot know itself. */
export interface Draft extends Version, Pick<Order, 'to' | 'before'> {
  /** The lowest number, and so the earliest time, that the order can have. */
  readonly number: number;
  /** Earlier signed orders, which confirm the content and the receivers. */
  readonly basis: readonly string[];
}

/** Turns what an operator asks of this node into wishes for new orders. Its errors are for the operator. */
export class Intake {
  readonly #host: RolloutHost;
  readonly #book: OrderBook;
  readonly #guard: Guard;

  constructor(host: RolloutHost, book: OrderBook, guard: Guard) {
    this.#host = host;
    this.#book = book;
    this.#guard = guard;
  }

  /** Undefined if orders need no signature. */
  rule(resource: string): SigningRule | undefined {
    const signatures = this.#host.operators?.policy.signatures;
    return signatures && { signatures, action: this.#host.action(resource) };
  }

  /** Goes back from the newest order to the version before it. A second rollback changes nothing. */
  rollback({ resource, by, plan }: Pick<Order, 'resource' | 'by' | 'plan'>): Wish {
    const newest = this.#newest(resource);
    const target = newest.isRollback ? newest : newest.before;
    if (target === undefined)
      throw new Error(`${resource} had no version before ${newest.version}`);
    const { version, content } = target;
    const fetchContent = async () => content;
    return { resource, by, plan, to: newest.to, version, isRollback: true, fetchContent };
  }

  /** An order without content for each set of receivers. */
  forget({ resource, by }: Pick<Order, 'resource' | 'by'>): Wish[] {
    this.#newest(resource);
    const orders = this.#book.of(resource).filter(({ content }) => content !== undefined);
    return orders.map(({ to, plan, version }) => ({ resource, by, plan, to, version }));
  }

  /** `askOthers` resolves to the orders that other members have for this version, and is undefined if the signer has the content. */
  async draft(wish: Wish, askOthers?: () => Promise<readonly string[]>): Promise<Draft> {
    const { resource, to, version, isRollback } = wish;
    const content = await wish.fetchContent?.();
    const receivers = this.#host.members().filter(await memberSelector(to));
    const wanted = receivers.flatMap((member) => this.#book.wantedBy(member, resource) ?? []);
    const before = content && !isRollback ? versionBefore({ version, content }, wanted) : undefined;
    const originalIn = (texts: readonly string[] = []) =>
      this.#guard.originalOf(
        resource,
        { version, content },
        texts.flatMap((text) => readOrder(text) ?? []),
      );
    const original =
      (await originalIn(this.#guard.originals(resource, version))) ??
      (await originalIn(await askOthers?.()));
    const newest = this.#book.newest(resource);
    const basis = [original, isRollback ? newest : undefined];
    return {
      to,
      version,
      content,
      before,
      number: (newest?.number ?? 0) + 1,
      basis: basis.flatMap((order) => (order === undefined ? [] : withoutBasis(order))),
    };
  }

  /** Each receiver checks the order again. This check keeps a bad one from taking their locks. */
  async signed(text: string): Promise<Wish & { readonly signed: Order }> {
    const given = readOrder(text);
    if (given === undefined) throw new Error('the command cannot be read');
    const { order, receipt } = splitReceipt(given);
    const { refusal, signer = order.by } = await this.#guard.check(order);
    if (refusal !== undefined) throw new Error(refusal);
    if (this.#host.clockMs() - order.atMs > commandLifetimeMs)
      throw new Error(
        'the command has expired (is the clock of the agent or of the signer wrong?)',
      );
    return { ...order, by: signer, signed: order, receipt };
  }

  /** @throws {Error} when there is no order: probably, the name is misspelt */
  #newest(resource: string): Order {
    const newest = this.#book.newest(resource);
    if (newest === undefined) throw new Error(`${resource} has no version yet`);
    return newest;
  }
}
