import type { Service } from '@tserf/agent/plugin';
import { reasonOf, resultOf } from '@tserf/agent/plugin';
import { Intake } from '../coordinator/admission.js';
import { Rollout, type Wish } from '../coordinator/rollout.js';
import { Exchange } from '../desired-state/anti-entropy.js';
import { OrderBook } from '../desired-state/spec-store.js';
import { Guard } from '../desired-state/verifier.js';
import { Receiver } from '../executor/executor.js';
import { CatchUp } from '../executor/reconciler.js';
import { savedItems } from '../executor/resource-changer.js';
import type { Member, RolloutHost } from '../host/host.js';
import type {
  Answer,
  HistoryEntry,
  ItemState,
  LockMessage,
  Message,
} from '../protocol/messages.js';
import { hasSameReceivers, type Order, readOrder, writeOrder } from '../protocol/spec.js';
import type { Health } from '../resource/resource.js';
import { History } from './history-store.js';

/** So many items of which only the name is known can be locked at the same time. */
const blankLimit = 1_000;

/**
 * The engine on one node. It remembers what each node of the cluster should have, carries out orders on this node, and coordinates the
 * rollouts that begin here. It knows nothing of archives or files: see `Item`.
 */
export class Rollouts {
  readonly intake: Intake;
  readonly guard: Guard;
  readonly #host: RolloutHost;
  readonly #book: OrderBook;
  readonly #history: History;
  readonly #exchange: Exchange;
  readonly #catchUp: CatchUp;
  readonly #receivers = new Map<string, Receiver>();
  /** The items whose receivers were created last. */
  readonly #newest: string[] = [];
  /** By resource: the last one that began here. */
  readonly #rollouts = new Map<string, Rollout>();

  static async open(host: RolloutHost): Promise<Rollouts> {
    const guard = new Guard(host);
    return new Rollouts(host, await OrderBook.open(host, guard), guard);
  }

  private constructor(host: RolloutHost, book: OrderBook, guard: Guard) {
    this.intake = new Intake(host, book, guard);
    this.guard = guard;
    this.#host = host;
    this.#book = book;
    this.#history = new History(host);
    this.#exchange = new Exchange(host, book);
    this.#catchUp = new CatchUp({
      host,
      book,
      receiver: (resource) => this.#receiver(resource),
      run: (order) => this.#run(new Rollout(host, book, order, order)),
    });
  }

  /** Goes on with what the last end of the agent has interrupted, and keeps this node at what is wanted. */
  start(): void {
    for (const resource of savedItems(this.#host)) this.#receiver(resource);
    for (const rollout of Rollout.saved(this.#host, this.#book))
      this.#inBackground(this.#run(rollout));
    this.#inBackground(this.#exchange.run());
    this.#inBackground(this.#catchUp.run());
  }

  /** All orders that this node knows: those that have succeeded, and those that it tries or coordinates. */
  get orders(): readonly Order[] {
    const tried = [...this.#receivers.values()].flatMap(({ orders }) => orders);
    const given = [...this.#rollouts.values()].flatMap(({ progress }) => progress.order ?? []);
    return [...this.#book.all, ...tried, ...given];
  }

  /** For each resource: the newest order that has succeeded, and the last rollout that began here. */
  get overview() {
    return [...new Set([...this.#items(), ...this.#rollouts.keys()])].map((resource) => ({
      resource,
      newest: this.#book.newest(resource),
      progress: this.last(resource)?.progress,
    }));
  }

  /** Answers another member, or this one. */
  async answer(message: Message): Promise<Answer> {
    switch (message.type) {
      case 'work':
      case 'end':
        return this.#obey(message);
      case 'unlock':
        this.#rollouts.get(message.resource)?.stop();
        await this.guard.close(message.resource, this.#receivers.get(message.resource)?.unlock());
        return {};
      case 'behind': {
        const order = readOrder(message.order);
        if (order !== undefined) this.#inBackground(this.#help(order));
        return {};
      }
      case 'news':
        this.#inBackground(this.#exchange.hear(message));
        return {};
      case 'orders':
        return { orders: this.#book.page(message.offset) };
      case 'tried': {
        const { id, order } = this.last(message.resource)?.progress ?? {};
        return { orders: order !== undefined && id === message.rollout ? [order.text] : [] };
      }
      case 'history':
        return { history: [...this.#history.since(message.sinceMs)] };
      case 'find': {
        const resource = this.#host.resource(message.resource);
        const orders = this.guard.originals(message.resource, message.version);
        if (typeof resource === 'string') return { orders };
        return { orders, content: await resource.find(message.version).catch(() => undefined) };
      }
      case 'status': {
        const names = message.resource === undefined ? this.#items() : [message.resource];
        const states = await Promise.all(names.map((name) => this.#stateOf(name)));
        return { items: states.flatMap((state) => state ?? []), digest: this.#book.digest };
      }
    }
  }

  /** Gets the orders of members whose answers have another digest. Resolves to whether any order was new. */
  async learnFrom(answers: ReadonlyMap<string, Answer>): Promise<boolean> {
    const own = this.#book.digest;
    const byDigest = new Map([...answers].map(([name, { digest = own }]) => [digest, name]));
    byDigest.delete(own);
    await Promise.all([...byDigest.values()].map((name) => this.#exchange.fetchOrders(name)));
    return this.#book.digest !== own;
  }

  /** Some members have joined, and may know older or newer orders. */
  membersJoined(): void {
    this.#inBackground(this.#exchange.tellSoon());
  }

  /** The configuration of this node has changed, so what failed may work now. */
  configured(): void {
    for (const receiver of this.#receivers.values()) receiver.forgetFailure();
  }

  /** Carries out the last orders again where they have another result now, because members have changed. */
  refresh(): void {
    for (const receiver of this.#receivers.values()) this.#inBackground(receiver.refresh());
  }

  /** The services of what is on this node, each by the first of its items. They are not checked while a rollout changes them. */
  get services(): ReadonlyMap<string, Service> {
    const byService = new Map<Health['watch'], [string, Receiver][]>();
    for (const [name, receiver] of this.#receivers) {
      const watch = receiver.health?.watch;
      if (watch !== undefined)
        byService.set(watch, [...(byService.get(watch) ?? []), [name, receiver]]);
    }
    const services = [...byService].map(([watch, items]): [string, Service] => {
      const isBusy = () => items.some(([, receiver]) => receiver.isBusy);
      const check = async (signal: AbortSignal) => {
        const health = isBusy() ? undefined : items[0]?.[1].health;
        const result = health && (await resultOf(health.check(signal)));
        return isBusy() ? undefined : result;
      };
      return [items[0]?.[0] ?? '', { ...watch, check }];
    });
    return new Map(services);
  }

  /**
   * Begins a rollout, which goes on when nobody looks at it.
   *
   * @throws {Error} when this node coordinates another one for the resource, or needs a signature
   */
  begin(wish: Wish): Rollout {
    this.#refuseUnsigned(wish);
    const last = this.#rollouts.get(wish.resource)?.progress;
    if (last !== undefined && last.end === undefined)
      throw new Error(`${last.coordinator} is busy with another rollout of ${wish.resource}`);
    const rollout = new Rollout(this.#host, this.#book, wish);
    this.#inBackground(this.#run(rollout));
    return rollout;
  }

  /** The newest order for an resource and this member. */
  wantedBy(member: Member, resource: string): Order | undefined {
    return this.#book.wantedBy(member, resource);
  }

  /** The last rollout of an resource that began here. */
  last(resource: string): Rollout | undefined {
    return this.#rollouts.get(resource);
  }

  /** Ends the management of an resource on all nodes. What they have stays as it is. */
  async forget(wishes: readonly Wish[]): Promise<void> {
    for (const wish of wishes) {
      this.#refuseUnsigned(wish);
      const id = this.#host.newId();
      const atMs = this.#host.clockMs();
      const number = this.#book.nextNumber(wish.resource, []);
      const order = wish.signed ?? writeOrder({ ...wish, id, number, atMs });
      if (await this.#book.learn([order.text]))
        await this.guard.record(order, 'succeeded', 'forget');
    }
    this.#exchange.tell();
  }

  /** Resolves when no step runs, after the signal of the host was aborted. */
  async idle(): Promise<void> {
    await Promise.all([...this.#receivers.values()].map((receiver) => receiver.idle()));
  }

  #refuseUnsigned({ resource, signed }: Wish): void {
    if (signed === undefined && this.intake.rule(resource)?.signatures === 'require')
      throw new Error('this cluster accepts only signed commands: use the command line');
  }

  async #obey(message: LockMessage): Promise<Answer> {
    const { resource, type } = message;
    const lack = this.#host.resource(resource);
    if (typeof lack === 'string')
      return {
        reports: { [resource]: { token: '', isOut: false, isLater: false, refuses: lack } },
      };
    const order = readOrder(message.order);
    // The order of a catch-up has succeeded, and so has one that ends with its text.
    if (order !== undefined && message.isCatchUp) await this.#book.learn([order.text]);
    const wanted = this.wantedBy(this.#host.self, resource);
    const refusal =
      order && type === 'work' ? await this.guard.refusal(message, order, wanted) : undefined;
    const receiver = this.#receiver(resource);
    if (receiver.take(message, refusal)) {
      const hasFailed = type === 'end' ? order === undefined : message.step === 'undo';
      if (hasFailed) await this.guard.close(resource, message.rollout);
      if (type === 'end' && order !== undefined) await this.#book.learn([order.text]);
      if (type === 'end' && message.entry !== undefined) await this.#history.add(message.entry);
    }
    const report = await receiver.report(refusal === undefined ? order : undefined);
    return { reports: { [resource]: { ...report, refuses: refusal ?? report.refuses } } };
  }

  /** Undefined if this node does not have the resource, or if it is no longer managed. */
  async #stateOf(resource: string): Promise<ItemState | undefined> {
    const wanted = this.#book.wantedBy(this.#host.self, resource);
    const isForgotten = wanted !== undefined && wanted.content === undefined;
    if (isForgotten || typeof this.#host.resource(resource) === 'string') return undefined;
    return this.#receiver(resource).state();
  }

  #items(): readonly string[] {
    const here = [...this.#receivers].flatMap(([resource, { isBlank }]) =>
      isBlank ? [] : resource,
    );
    return [...new Set([...this.#book.items, ...this.#host.items(), ...here])];
  }

  #receiver(resource: string): Receiver {
    const known = this.#receivers.get(resource);
    if (known !== undefined) return known;
    const wanted = () => this.#book.wantedBy(this.#host.self, resource);
    const receiver = new Receiver(resource, this.#host, wanted, this.guard);
    this.#receivers.set(resource, receiver);
    this.#newest.push(resource);
    for (const old of this.#newest.splice(0, this.#newest.length - blankLimit))
      if (this.#receivers.get(old)?.isBlank) this.#receivers.delete(old);
    return receiver;
  }

  async #help(order: Order): Promise<void> {
    await this.#book.learn([order.text]);
    // The order itself may be too old, or impossible.
    const known = this.#book.of(order.resource).find((each) => hasSameReceivers(each, order));
    if (known !== undefined) await this.#catchUp.help(known);
  }

  async #run(rollout: Rollout): Promise<HistoryEntry> {
    const { resource, action } = rollout.progress;
    if (action !== 'reconcile') this.#rollouts.set(resource, rollout);
    const entry = await rollout.run();
    const { result, version, reason = '' } = entry;
    if (action === 'reconcile')
      this.#host.log.debug(`reconcile ${resource} ${version} ${result} ${reason}`);
    const hasChanged = entry.nodes.length > 0;
    // A failure before any node got the order, such as a misspelt name, concerns only the person who sees it.
    const hasFailed = result !== 'succeeded' && rollout.progress.order !== undefined;
    if (action !== 'reconcile' && (hasChanged || hasFailed)) this.#host.ended(entry);
    if (hasChanged || action === 'update') await this.#history.add(entry);
    this.#exchange.tell();
    return entry;
  }

  #inBackground(work: Promise<unknown>): void {
    work.catch((error) => {
      if (!this.#host.signal.aborted) this.#host.log.error(reasonOf(error));
    });
  }
}
