import { memberSelector, readJson, reasonOf, z } from '@tserf/agent/plugin';
import { isTooEarly } from '@tserf/signing';
import type { OrderBook } from '../desired-state/spec-store.js';
import { type Member, type RolloutHost, tryToWrite } from '../host/host.js';
import { lockLimitMs } from '../protocol/lease.js';
import type { HistoryEntry, LockMessage, Report } from '../protocol/messages.js';
import {
  compare,
  isSame,
  type Order,
  readOrder,
  versionBefore,
  writeOrder,
} from '../protocol/spec.js';
import { decide, nodeCount } from './plan.js';
import { RolloutNode, savedNodeSchema, toAsk } from './rollout-node.js';

/** Between two rounds of questions. */
const roundMs = 500;

/** The same when steps have just begun, because many are short, or when the next ones may begin. The pause doubles with each round. */
const firstRoundMs = 50;

/** How many members are asked at the same time: a thousand answers at once would get lost. */
const askLimit = 100;

/** A question may have 60 kB. If there are more nodes, those without a place in the list are asked for nothing. */
const sourcesLimit = 200;

/** The reason of a failure comes from a node, and must fit into the last message to the others. */
const reasonLimit = 2_000;

const lockTries = 5;

/** How long to repeat the last message to nodes that do not answer. They get the order later, from other members. */
const endLimitMs = 4_000;

/** What a new order shall say. */
export type Wish = Pick<Order, 'resource' | 'to' | 'by' | 'plan' | 'version' | 'isRollback'> & {
  /** May take a while. Rejects with a reason for the operator. */
  readonly fetchContent?: () => Promise<Order['content']>;
  /** The order itself, if an operator has signed it. */
  readonly signed?: Order;
  /** Proves that the signed order has succeeded, so it is a secret until then. */
  readonly receipt?: string | undefined;
};

type Result = HistoryEntry['result'];

/** Ends a rollout early. The message is for the operator. */
class EarlyEnd extends Error {
  override readonly name = 'EarlyEnd';
  readonly result: Result;

  constructor(result: Result, reason: string) {
    super(reason);
    this.result = result;
  }
}

const savedSchema = z.object({
  id: z.string(),
  order: z.string(),
  /** The verified signer. The field `by` of the order is only what the command line claimed. */
  by: z.string().optional(),
  receipt: z.string().optional(),
  beganMs: z.number(),
  /** When it was saved, by the clock of this node. */
  savedMs: z.number(),
  seq: z.int(),
  nodes: z.array(savedNodeSchema),
});

/** Under which name the host saves a rollout that runs. */
const savedPrefix = 'rollout ';

/** After a restart, the messages continue behind all those that were sent after the last save. */
const seqReserve = 1_000_000;

/** What the operator sees of a rollout. */
export type Progress = Rollout['progress'];

/** Changes the receivers of an order in batches. */
export class Rollout {
  readonly #action: HistoryEntry['action'];
  readonly #host: RolloutHost;
  readonly #book: OrderBook;
  readonly #wish: Wish;
  #id: string;
  #beganMs: number;
  /** In the order in which they change. */
  #nodes: readonly RolloutNode[] = [];
  /** Receivers that have failed. They get the version when they return. */
  #away: readonly string[] = [];
  #seq = 0;
  #order: Order | undefined;
  /** How long the agent was away, if its end has interrupted this rollout. */
  #awayMs = 0;
  #entry: HistoryEntry | undefined;
  #isStopped = false;

  /** The rollouts that the end of the agent has interrupted. Nodes that need a catch-up ask for another one. */
  static saved(host: RolloutHost, book: OrderBook): readonly Rollout[] {
    return [...host.saved].flatMap(([name, text]) => {
      const saved = name.startsWith(savedPrefix) ? readJson(savedSchema, text) : undefined;
      const order = readOrder(saved?.order);
      if (saved === undefined || order === undefined) return [];
      const { by = order.by, receipt } = saved;
      const rollout = new Rollout(host, book, { ...order, by, receipt });
      rollout.#id = saved.id;
      rollout.#beganMs = saved.beganMs;
      rollout.#nodes = saved.nodes.map((node) =>
        Object.assign(new RolloutNode(node.name, saved.id, host.nowMs()), node),
      );
      rollout.#seq = saved.seq + seqReserve;
      rollout.#order = order;
      rollout.#awayMs = host.clockMs() - saved.savedMs;
      return rollout;
    });
  }

  /** With an order that has succeeded, it is a catch-up: for the nodes that lack what this order wants. */
  constructor(host: RolloutHost, book: OrderBook, wish: Wish, order?: Order) {
    this.#action = order !== undefined ? 'reconcile' : wish.isRollback ? 'rollback' : 'update';
    this.#host = host;
    this.#book = book;
    this.#wish = wish;
    this.#order = order;
    this.#id = host.newId();
    this.#beganMs = host.clockMs();
  }

  /** What the history and the operator get. */
  get #about() {
    const { resource, version, by } = this.#wish;
    const id = this.#id;
    const coordinator = this.#host.self.name;
    return { id, resource, action: this.#action, version, by, beganMs: this.#beganMs, coordinator };
  }

  get progress() {
    return {
      ...this.#about,
      order: this.#order,
      nodes: this.#nodes.map(({ name, state, phase, reason, output }) => ({
        name,
        state,
        phase,
        reason,
        output,
      })),
      away: this.#away,
      ...(this.#nodes.some(({ hasRefused }) => hasRefused) && { isRefused: true }),
      ...(this.#entry && { endedMs: this.#entry.endedMs }),
      /** Undefined while it runs. */
      end: this.#entry && { result: this.#entry.result, reason: this.#entry.reason },
    };
  }

  /** Resolves when the rollout is over, whatever its result. Rejects when the plugin stops. */
  async run(): Promise<HistoryEntry> {
    try {
      // The others do not wait for it for ever, and then return to what is wanted.
      if (this.#awayMs > lockLimitMs)
        throw new EarlyEnd('interrupted', 'its coordinator was away for too long');
      if (this.#nodes.length === 0) await this.#begin();
      return await this.#end(await this.#carryOut(this.#order as Order));
    } catch (error) {
      if (error instanceof EarlyEnd) return this.#end(error.result, error.message);
      if (this.#host.signal.aborted) throw error;
      return this.#end(this.#order === undefined ? 'failed' : 'interrupted', reasonOf(error));
    }
  }

  /** Ends the rollout before its next step. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Chooses the nodes, takes their locks, and gives them the order. */
  async #begin(): Promise<void> {
    const { to, fetchContent } = this.#wish;
    const isReceiver = await memberSelector(to);
    const { self } = this.#host;
    const receivers = (status: Member['status']) =>
      this.#host.members().filter((member) => member.status === status && isReceiver(member));
    const names = receivers('alive').map(({ name }) => name);
    // This node changes last, because it has to look after the others.
    const isLast = (name: string) => Number(name === self.name);
    names.sort((one, other) => isLast(one) - isLast(other) || (one < other ? -1 : 1));
    this.#nodes = names.map((name) => new RolloutNode(name, this.#id, this.#host.nowMs()));
    const content = await fetchContent?.();
    await this.#meet();
    await this.#lock();
    // Without tags, it is not known which of the other failed members have the plugin.
    const isKnown = ({ name }: Member) =>
      Object.keys(to).length > 0 || this.#nodes.some((node) => node.name === name);
    this.#away = receivers('failed')
      .filter(isKnown)
      .map(({ name }) => name);
    this.#nodes = this.#nodes.filter((node) => node.isMine || !this.#away.includes(node.name));
    const count = this.#nodes.length;
    const locked = this.#nodes.filter((node) => node.isMine).length;
    if (locked <= count / 2)
      throw new EarlyEnd('failed', `only ${locked} of ${count} targets answer`);
    this.#order ??= await this.#newOrder(content);
    await this.#invite(this.#order);
  }

  /** Asks the nodes for their tokens, and leaves out members that do not have the resource. */
  async #meet(): Promise<void> {
    await this.#work(this.#nodes);
    if (Object.keys(this.#wish.to).length === 0) {
      await this.#work(this.#nodes.filter(({ hasAnswered }) => !hasAnswered));
      // An order without tags is for all members, and those that never answer do not have the plugin.
      this.#nodes = this.#nodes.filter(({ hasAnswered }) => hasAnswered);
    }
    const others = this.#nodes.filter(({ report }) => report?.token === '');
    this.#nodes = this.#nodes.filter((node) => !others.includes(node));
    if (this.#nodes.length > 0) return;
    const refusal = others.find(({ report }) => report?.refuses !== undefined);
    const reason =
      refusal === undefined
        ? 'no live member has these tags and the plugin'
        : `${refusal.name} says: ${refusal.report?.refuses}`;
    throw new EarlyEnd('failed', reason);
  }

  /** Takes the locks: that of the first node before the others, so that one of two rollouts that begin at the same time wins. */
  async #lock(): Promise<void> {
    for (let tries = 0; tries < lockTries; tries += 1) {
      const missing = this.#nodes.filter((node) => !node.isMine);
      if (missing.length === 0) break;
      this.#refuseTaken();
      const isFirstMissing = missing[0] === this.#nodes[0] && tries < 2;
      await this.#work(isFirstMissing ? missing.slice(0, 1) : missing);
    }
    this.#refuseTaken();
  }

  /** Ends this rollout if another one has a node. An order takes the lock of a catch-up. */
  #refuseTaken(): void {
    const isCatchUp = this.#action === 'reconcile';
    for (const { name, report } of this.#nodes) {
      const owner = report?.owner;
      if (owner === undefined || owner.rollout === this.#id || (owner.isCatchUp && !isCatchUp))
        continue;
      throw new EarlyEnd('failed', `${name} is busy with ${rolloutText(owner)}`);
    }
  }

  async #newOrder(content: Order['content']): Promise<Order> {
    const { resource, version, isRollback, signed } = this.#wish;
    const wanted = this.#nodes.flatMap((node) => node.wanted ?? []).sort(compare);
    const known = [...wanted, ...this.#nodes.flatMap(({ has }) => has ?? [])];
    const isNews = await this.#book.learn(wanted.map(({ text }) => text));
    if ((isRollback || signed) && isNews)
      throw new EarlyEnd('failed', 'this agent has just heard of a newer spec: try again');
    if (signed !== undefined) return signed;
    return writeOrder({
      ...this.#wish,
      id: this.#host.newId(),
      number: this.#book.nextNumber(resource, known),
      atMs: this.#host.clockMs(),
      content,
      before: isRollback ? undefined : versionBefore({ version, content }, wanted),
    });
  }

  /** Shows the order to all nodes, and finds out who takes part. */
  async #invite(order: Order): Promise<void> {
    const isCatchUp = this.#action === 'reconcile';
    await this.#work(this.#nodes);
    for (const node of this.#nodes) {
      const { report, has, wanted } = node;
      if (report === undefined || !node.isMine) node.leaveOut(node.silence);
      else if (report.refuses !== undefined) node.refuse(report.refuses);
      else if (wanted !== undefined && compare(wanted, order) > 0)
        node.leaveOut(`a newer spec requires ${wanted.version} here`);
      else if (isCatchUp && report.isLater)
        node.leaveOut('it has just failed here, and is tried again later');
      // An order also repairs what somebody has changed on the node, and starts a service that is down.
      else if (isSame(has, order) && !node.isOut && (isCatchUp || report.problem === undefined))
        node.state = 'unchanged';
    }
    // An order dated in the future would later outrank all orders given in the meantime.
    const behind = this.#nodes.filter(({ reason = '' }) => isTooEarly(reason));
    if (behind.length >= this.#nodes.length / 2)
      throw new EarlyEnd('failed', `${behind[0]?.name} says: ${behind[0]?.reason}`);
    // Nodes that are still busy with an earlier change go last. As canaries, they would be slow, or might already have the version.
    this.#nodes = this.#nodes.toSorted((one, other) => Number(one.isOut) - Number(other.isOut));
    if (this.#nodes.every(({ state }) => state === 'absent'))
      throw new EarlyEnd('failed', this.#nodes[0]?.reason ?? 'no node accepts it');
  }

  async #carryOut(order: Order): Promise<Result> {
    const isCatchUp = this.#action === 'reconcile';
    const plan = isCatchUp ? { ...order.plan, canary: 1, maxFailures: 0 } : order.plan;
    const batch = nodeCount(plan.batch, this.#nodes.length);
    const limits = { ...plan, batch, undoes: !isCatchUp };
    let majorityMs = this.#host.nowMs();
    const isBusy = () => this.#nodes.some(({ step }) => step !== undefined);
    let pauseMs = firstRoundMs;
    for (let renewedMs = Number.NEGATIVE_INFINITY; ; await this.#host.pause(pauseMs)) {
      if (this.#isStopped) throw new EarlyEnd('interrupted', 'somebody has stopped it');
      const decision = decide(limits, this.#nodes);
      if (decision.type === 'end') return decision.result;
      const nowMs = this.#host.nowMs();
      // When this node is cut off from the majority, others may have the locks.
      const isHeard =
        this.#nodes.filter((node) => node.isNear(nowMs)).length > this.#nodes.length / 2;
      if (isHeard) majorityMs = nowMs;
      if (nowMs - majorityMs > lockLimitMs)
        throw new EarlyEnd('interrupted', 'at least half of the nodes do not answer');
      const starting = this.#nodes.filter(({ name }) => isHeard && decision.nodes.includes(name));
      for (const node of starting) node.start(decision.type, nowMs);
      const isDue = nowMs - renewedMs > lockLimitMs / 3;
      if (isDue) renewedMs = nowMs;
      // Saved before the nodes are told, so that a restarted agent can continue.
      if (isDue || starting.length > 0) await this.#save(order);
      const preparing = this.#nodes.filter(({ step }) => step === 'prepare');
      const asked = toAsk(this.#nodes, starting.length > 0 || pauseMs === firstRoundMs);
      await this.#work(isDue ? this.#nodes : asked);
      const wasBusy = isBusy();
      for (const node of this.#nodes) this.#follow(node, order);
      const hasPrepared = preparing.some(({ step }) => step === undefined);
      const isNews = starting.length > 0 || hasPrepared || (wasBusy && !isBusy());
      pauseMs = isNews ? firstRoundMs : Math.min(roundMs, 2 * pauseMs);
    }
  }

  #follow(node: RolloutNode, order: Order): void {
    const { name, report, has, wanted } = node;
    if (report === undefined) {
      const member = this.#host.members().find((each) => each.name === name);
      node.miss(member?.status === 'failed', this.#host.nowMs());
      return;
    }
    node.follow();
    const isOver = (what: string) => new EarlyEnd('interrupted', `${name} ${what}`);
    if (node.state !== 'absent' && wanted !== undefined && compare(wanted, order) > 0)
      throw isOver(`got a newer spec, for ${wanted.version}`);
    const hasIt = node.state === 'done' || node.state === 'unchanged';
    if (hasIt && !isSame(has, order)) throw isOver('has another version by now');
    const { owner } = report;
    if (owner !== undefined && owner.rollout !== this.#id)
      throw isOver(`obeys ${rolloutText(owner)}`);
  }

  /** Tells all nodes that the rollout is over. After a success, they store the order. */
  async #end(result: Result, reason?: string): Promise<HistoryEntry> {
    const lines = [this.#order?.text, this.#wish.receipt].filter((line) => line !== undefined);
    const order = result === 'succeeded' ? lines.join('\n') : undefined;
    const entry = this.#entryOf(result, reason);
    const beganMs = this.#host.nowMs();
    let left = this.#nodes;
    let isSafe = false;
    // A restarted agent has a new lock token and ignores the first `end`. If a node answers without the order, send `end` again.
    const answered = new Set<RolloutNode>();
    const lacksOrder = ({ wanted }: RolloutNode) =>
      order !== undefined && wanted?.id !== this.#order?.id;
    for (;;) {
      await this.#ask(left, (lock) => ({ ...lock, type: 'end', order, entry }));
      left = left.filter(
        (node) => !node.report || node.isMine || (lacksOrder(node) && !answered.has(node)),
      );
      for (const node of left) if (node.report) answered.add(node);
      isSafe = order === undefined || left.length < this.#nodes.length / 2;
      // After a restart, this node has to meet the others first.
      const limitMs = isSafe ? endLimitMs : lockLimitMs;
      if (left.length === 0 || this.#host.nowMs() - beganMs > limitMs) break;
      await this.#host.pause(roundMs);
    }
    const heard = this.#nodes.length - left.length;
    if (order !== undefined && heard > 0) await this.#book.learn([order]);
    await tryToWrite(this.#host, savedPrefix + this.#wish.resource, undefined);
    const doubt = `only ${heard} nodes have heard that it succeeded`;
    this.#entry = isSafe ? entry : { ...entry, result: 'interrupted', reason: doubt };
    return this.#entry;
  }

  #entryOf(result: Result, reason: string | undefined): HistoryEntry {
    const good = this.#action === 'reconcile' ? ['done'] : ['done', 'unchanged'];
    const states = result === 'succeeded' ? good : ['failed', 'undo failed'];
    const why = reason ?? this.#nodes.find((node) => node.state === 'failed')?.reason;
    return {
      ...this.#about,
      endedMs: this.#host.clockMs(),
      result,
      reason: why?.slice(0, reasonLimit),
      nodes: this.#nodes.filter(({ state }) => states.includes(state)).map(({ name }) => name),
    };
  }

  /** Renews the locks of these nodes, and tells each of them what to do. */
  #work(nodes: readonly RolloutNode[]): Promise<void> {
    const order = this.#order?.text;
    // Nodes that had the version before have its content for certain, and so has the coordinator of a new version.
    const names = (hadIt: boolean) =>
      this.#nodes.filter(({ state }) => (state === 'unchanged') === hadIt).map(({ name }) => name);
    const all = new Set([...names(true), this.#host.self.name, ...names(false)]);
    const sources = [...all].slice(0, sourcesLimit);
    return this.#ask(nodes, (lock, { step }) => ({
      ...lock,
      type: 'work',
      step,
      order,
      sources: step === 'prepare' || step === 'apply' ? sources : undefined,
    }));
  }

  async #ask(
    nodes: readonly RolloutNode[],
    messageFor: (lock: Omit<LockMessage, 'type'>, node: RolloutNode) => LockMessage,
  ): Promise<void> {
    const { id: rollout, resource, action, version, coordinator } = this.#about;
    const lock = { resource, rollout, coordinator, version, isCatchUp: action === 'reconcile' };
    const ask = async (node: RolloutNode) => {
      this.#seq += 1;
      const message = messageFor({ ...lock, token: node.token, seq: this.#seq }, node);
      const answer = await this.#host.ask(node.name, message);
      node.hear(answer, resource, this.#host.nowMs());
    };
    for (let index = 0; index < nodes.length; index += askLimit)
      await Promise.all(nodes.slice(index, index + askLimit).map(ask));
  }

  /** Nodes ask for another catch-up if this one is interrupted. */
  async #save({ text: order }: Order): Promise<void> {
    if (this.#action === 'reconcile') return;
    const { id, by, beganMs } = this.#about;
    const rollout = { id, by, beganMs, order, seq: this.#seq, savedMs: this.#host.clockMs() };
    // The schema takes those fields of the nodes that are needed after a restart.
    const saved = savedSchema.parse({
      ...rollout,
      receipt: this.#wish.receipt,
      nodes: this.#nodes,
    });
    await tryToWrite(this.#host, savedPrefix + this.#wish.resource, JSON.stringify(saved));
  }
}

/** Another rollout, which has the lock of a node. */
function rolloutText({ version, coordinator }: NonNullable<Report['owner']>): string {
  const what = version === undefined ? '' : ` (${version})`;
  return `another rollout${what}, which ${coordinator} coordinates`;
}
