import { memberSelector, readJson, reasonOf, z } from '@tserf/agent/plugin';
import { isTooEarly } from '@tserf/signing';
import type { SpecStore } from '../desired-state/spec-store.js';
import { type Member, type RolloutHost, tryToWrite } from '../host/host.js';
import { leaseTtlMs } from '../protocol/lease.js';
import type { HistoryEntry, LeaseMessage, Report } from '../protocol/messages.js';
import type { Progress } from '../protocol/progress.js';
import {
  compare,
  isSame,
  readSpec,
  type Spec,
  versionBefore,
  writeSpec,
} from '../protocol/spec.js';
import { decide, nodeCount } from './plan.js';
import { RolloutNode, savedNodeSchema, toAsk } from './rollout-node.js';

/** Maximum interval between two rounds of polling. */
const roundMs = 500;

/** The interval right after steps have started or finished, because many are short. It doubles with each round. */
const firstRoundMs = 50;

/** How many members are asked at the same time: a thousand answers at once would get lost. */
const askLimit = 100;

/** Maximum number of sources in a message, which is limited to 60 kB. Nodes beyond it serve no chunks. */
const sourcesLimit = 200;

/** The reason of a failure comes from a node, and must fit into the last message to the others. */
const reasonLimit = 2_000;

const leaseTries = 5;

/** How long to repeat the last message to nodes that do not answer. They get the spec later, from other members. */
const endLimitMs = 4_000;

/** The parameters of a new rollout. */
export type RolloutRequest = Pick<
  Spec,
  'resource' | 'to' | 'by' | 'plan' | 'version' | 'isRollback'
> & {
  /** May take a while. Rejects with a reason for the operator. */
  readonly fetchContent?: () => Promise<Spec['content']>;
  /** The spec itself, if an operator has signed it. */
  readonly signed?: Spec;
  /** Proves that the signed spec has succeeded, so it is a secret until then. */
  readonly receipt?: string | undefined;
};

type Result = HistoryEntry['result'];

/** Aborts a rollout. The message is for the operator. */
class RolloutAborted extends Error {
  override readonly name = 'EarlyEnd';
  readonly result: Result;

  constructor(result: Result, reason: string) {
    super(reason);
    this.result = result;
  }
}

const savedSchema = z.object({
  id: z.string(),
  spec: z.string(),
  /** The verified signer. The field `by` of the spec is only what the command line claimed. */
  by: z.string().optional(),
  receipt: z.string().optional(),
  beganMs: z.number(),
  /** When it was saved, by the clock of this node. */
  savedMs: z.number(),
  seq: z.int(),
  nodes: z.array(savedNodeSchema),
});

/** Prefix of the key under which a running rollout is saved. */
const savedPrefix = 'rollout ';

/** Added to `seq` after a restart, to skip the numbers that were used since the last save. */
const seqReserve = 1_000_000;

/** Coordinates one rollout: updates the targets of a spec in batches. */
export class Rollout {
  readonly #action: HistoryEntry['action'];
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #request: RolloutRequest;
  #id: string;
  #beganMs: number;
  /** In the order in which they change. */
  #nodes: readonly RolloutNode[] = [];
  /** Targets that have failed. They get the version when they return. */
  #away: readonly string[] = [];
  #seq = 0;
  #spec: Spec | undefined;
  /** How long the agent was down, if a restart has interrupted this rollout. */
  #awayMs = 0;
  #entry: HistoryEntry | undefined;
  #isStopped = false;

  /** The rollouts that a restart of the agent has interrupted. Reconciliations are not saved: nodes request them again. */
  static saved(host: RolloutHost, store: SpecStore): readonly Rollout[] {
    return [...host.saved].flatMap(([name, text]) => {
      const saved = name.startsWith(savedPrefix) ? readJson(savedSchema, text) : undefined;
      const spec = readSpec(saved?.spec);
      if (saved === undefined || spec === undefined) return [];
      const { by = spec.by, receipt } = saved;
      const rollout = new Rollout(host, store, { ...spec, by, receipt });
      rollout.#id = saved.id;
      rollout.#beganMs = saved.beganMs;
      rollout.#nodes = saved.nodes.map((node) =>
        Object.assign(new RolloutNode(node.name, saved.id, host.nowMs()), node),
      );
      rollout.#seq = saved.seq + seqReserve;
      rollout.#spec = spec;
      rollout.#awayMs = host.clockMs() - saved.savedMs;
      return rollout;
    });
  }

  /** Given a spec that has already succeeded, this is a reconciliation of the nodes that lack its version. */
  constructor(host: RolloutHost, store: SpecStore, request: RolloutRequest, spec?: Spec) {
    this.#action = spec !== undefined ? 'reconcile' : request.isRollback ? 'rollback' : 'update';
    this.#host = host;
    this.#store = store;
    this.#request = request;
    this.#spec = spec;
    this.#id = host.newId();
    this.#beganMs = host.clockMs();
  }

  /** What the history and the operator get. */
  get #about() {
    const { resource, version, by } = this.#request;
    const id = this.#id;
    const coordinator = this.#host.self.name;
    return { id, resource, action: this.#action, version, by, beganMs: this.#beganMs, coordinator };
  }

  get progress(): Progress {
    return {
      ...this.#about,
      spec: this.#spec,
      nodes: this.#nodes.map(({ name, state, phase, reason, output }) => ({
        name,
        state,
        phase,
        reason,
        output,
      })),
      away: [...this.#away],
      ...(this.#nodes.some(({ hasRefused }) => hasRefused) && { isRefused: true }),
      ...(this.#entry && { endedMs: this.#entry.endedMs }),
      /** Undefined while it runs. */
      end: this.#entry && { result: this.#entry.result, reason: this.#entry.reason },
    };
  }

  /** Resolves when the rollout is over, whatever its result. Rejects when the plugin stops. */
  async run(): Promise<HistoryEntry> {
    try {
      // The leases have expired by now, and the nodes have returned to the desired state.
      if (this.#awayMs > leaseTtlMs)
        throw new RolloutAborted('interrupted', 'its coordinator was away for too long');
      if (this.#nodes.length === 0) await this.#begin();
      return await this.#end(await this.#carryOut(this.#spec as Spec));
    } catch (error) {
      if (error instanceof RolloutAborted) return this.#end(error.result, error.message);
      if (this.#host.signal.aborted) throw error;
      return this.#end(this.#spec === undefined ? 'failed' : 'interrupted', reasonOf(error));
    }
  }

  /** Stops the rollout before its next step. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Chooses the nodes, takes their leases, and gives them the spec. */
  async #begin(): Promise<void> {
    const { to, fetchContent } = this.#request;
    const isTarget = await memberSelector(to);
    const { self } = this.#host;
    const targets = (status: Member['status']) =>
      this.#host.members().filter((member) => member.status === status && isTarget(member));
    const names = targets('alive').map(({ name }) => name);
    // The coordinator is updated last, because it has to supervise the others.
    const isLast = (name: string) => Number(name === self.name);
    names.sort((one, other) => isLast(one) - isLast(other) || (one < other ? -1 : 1));
    this.#nodes = names.map((name) => new RolloutNode(name, this.#id, this.#host.nowMs()));
    const content = await fetchContent?.();
    await this.#meet();
    await this.#lease();
    // Without tags, it is not known which of the other failed members have the plugin.
    const isKnown = ({ name }: Member) =>
      Object.keys(to).length > 0 || this.#nodes.some((node) => node.name === name);
    this.#away = targets('failed')
      .filter(isKnown)
      .map(({ name }) => name);
    this.#nodes = this.#nodes.filter((node) => node.holdsLease || !this.#away.includes(node.name));
    const count = this.#nodes.length;
    const leased = this.#nodes.filter((node) => node.holdsLease).length;
    if (leased <= count / 2)
      throw new RolloutAborted('failed', `only ${leased} of ${count} targets answer`);
    this.#spec ??= await this.#newSpec(content);
    await this.#invite(this.#spec);
  }

  /** Collects the fencing tokens, and leaves out members that do not have the resource. */
  async #meet(): Promise<void> {
    await this.#work(this.#nodes);
    if (Object.keys(this.#request.to).length === 0) {
      await this.#work(this.#nodes.filter(({ hasAnswered }) => !hasAnswered));
      // A spec without tags is for all members, and those that never answer do not have the plugin.
      this.#nodes = this.#nodes.filter(({ hasAnswered }) => hasAnswered);
    }
    const others = this.#nodes.filter(({ report }) => report?.fencingToken === '');
    this.#nodes = this.#nodes.filter((node) => !others.includes(node));
    if (this.#nodes.length > 0) return;
    const refusal = others.find(({ report }) => report?.refuses !== undefined);
    const reason =
      refusal === undefined
        ? 'no live member has these tags and the plugin'
        : `${refusal.name} says: ${refusal.report?.refuses}`;
    throw new RolloutAborted('failed', reason);
  }

  /** Acquires the first node's lease before the others, so that one of two concurrent rollouts wins. */
  async #lease(): Promise<void> {
    for (let tries = 0; tries < leaseTries; tries += 1) {
      const missing = this.#nodes.filter((node) => !node.holdsLease);
      if (missing.length === 0) break;
      this.#refuseTaken();
      const isFirstMissing = missing[0] === this.#nodes[0] && tries < 2;
      await this.#work(isFirstMissing ? missing.slice(0, 1) : missing);
    }
    this.#refuseTaken();
  }

  /** Aborts if another rollout holds a lease. An operator's rollout preempts a reconciliation. */
  #refuseTaken(): void {
    const isReconcile = this.#action === 'reconcile';
    for (const { name, report } of this.#nodes) {
      const owner = report?.owner;
      if (owner === undefined || owner.rollout === this.#id || (owner.isReconcile && !isReconcile))
        continue;
      throw new RolloutAborted('failed', `${name} is busy with ${rolloutText(owner)}`);
    }
  }

  async #newSpec(content: Spec['content']): Promise<Spec> {
    const { resource, version, isRollback, signed } = this.#request;
    const desired = this.#nodes.flatMap((node) => node.desired ?? []).sort(compare);
    const known = [...desired, ...this.#nodes.flatMap(({ actual }) => actual ?? [])];
    const hasChanged = await this.#store.learn(desired.map(({ text }) => text));
    if ((isRollback || signed) && hasChanged)
      throw new RolloutAborted('failed', 'this agent has just heard of a newer spec: try again');
    if (signed !== undefined) return signed;
    return writeSpec({
      ...this.#request,
      id: this.#host.newId(),
      number: this.#store.nextNumber(resource, known),
      atMs: this.#host.clockMs(),
      content,
      before: isRollback ? undefined : versionBefore({ version, content }, desired),
    });
  }

  /** Shows the spec to all nodes, and finds out who takes part. */
  async #invite(spec: Spec): Promise<void> {
    const isReconcile = this.#action === 'reconcile';
    const leased = this.#nodes.filter((node) => node.holdsLease);
    await this.#work(this.#nodes);
    // The rollout would succeed without a node that is left out here, so one lost reply must not decide that.
    for (let tries = 1; tries < leaseTries; tries += 1)
      await this.#work(leased.filter(({ report }) => report === undefined));
    for (const node of this.#nodes) {
      const { report, actual, desired } = node;
      if (report === undefined || !node.holdsLease) node.leaveOut(node.silence);
      else if (report.refuses !== undefined) node.refuse(report.refuses);
      else if (desired !== undefined && compare(desired, spec) > 0)
        node.leaveOut(`a newer spec requires ${desired.version} here`);
      else if (isReconcile && report.inBackoff)
        node.leaveOut('it has just failed here, and is tried again later');
      // An operator's rollout also repairs drift, and restarts a service that is down.
      else if (
        isSame(actual, spec) &&
        !node.isUnavailable &&
        (isReconcile || report.problem === undefined)
      )
        node.state = 'unchanged';
    }
    // A spec dated in the future would later outrank all specs given in the meantime.
    const behind = this.#nodes.filter(({ reason = '' }) => isTooEarly(reason));
    if (behind.length >= this.#nodes.length / 2)
      throw new RolloutAborted('failed', `${behind[0]?.name} says: ${behind[0]?.reason}`);
    // Nodes that are still busy with an earlier change go last. As canaries, they would be slow, or might already have the version.
    this.#nodes = this.#nodes.toSorted(
      (one, other) => Number(one.isUnavailable) - Number(other.isUnavailable),
    );
    if (this.#nodes.every(({ state }) => state === 'absent'))
      throw new RolloutAborted('failed', this.#nodes[0]?.reason ?? 'no node accepts it');
  }

  async #carryOut(spec: Spec): Promise<Result> {
    const isReconcile = this.#action === 'reconcile';
    const plan = isReconcile ? { ...spec.plan, canary: 1, maxFailures: 0 } : spec.plan;
    const batch = nodeCount(plan.batch, this.#nodes.length);
    const limits = { ...plan, batch, undoes: !isReconcile };
    let quorumAtMs = this.#host.nowMs();
    const isBusy = () => this.#nodes.some(({ step }) => step !== undefined);
    let pauseMs = firstRoundMs;
    for (let renewedMs = Number.NEGATIVE_INFINITY; ; await this.#host.pause(pauseMs)) {
      if (this.#isStopped) throw new RolloutAborted('interrupted', 'somebody has stopped it');
      const decision = decide(limits, this.#nodes);
      if (decision.type === 'end') return decision.result;
      const nowMs = this.#host.nowMs();
      // Without a quorum, another coordinator may hold the leases.
      const isHeard =
        this.#nodes.filter((node) => node.hasFreshLease(nowMs)).length > this.#nodes.length / 2;
      if (isHeard) quorumAtMs = nowMs;
      if (nowMs - quorumAtMs > leaseTtlMs)
        throw new RolloutAborted('interrupted', 'at least half of the nodes do not answer');
      const starting = this.#nodes.filter(({ name }) => isHeard && decision.nodes.includes(name));
      for (const node of starting) node.start(decision.type, nowMs);
      const isDue = nowMs - renewedMs > leaseTtlMs / 3;
      if (isDue) renewedMs = nowMs;
      // Saved before the nodes are told, so that a restarted agent can continue.
      if (isDue || starting.length > 0) await this.#save(spec);
      const preparing = this.#nodes.filter(({ step }) => step === 'prepare');
      const asked = toAsk(this.#nodes, starting.length > 0 || pauseMs === firstRoundMs);
      await this.#work(isDue ? this.#nodes : asked);
      const wasBusy = isBusy();
      for (const node of this.#nodes) this.#follow(node, spec);
      const hasPrepared = preparing.some(({ step }) => step === undefined);
      const hasChanged = starting.length > 0 || hasPrepared || (wasBusy && !isBusy());
      pauseMs = hasChanged ? firstRoundMs : Math.min(roundMs, 2 * pauseMs);
    }
  }

  #follow(node: RolloutNode, spec: Spec): void {
    const { name, report, actual, desired } = node;
    if (report === undefined) {
      const member = this.#host.members().find((each) => each.name === name);
      node.miss(member?.status === 'failed', this.#host.nowMs());
      return;
    }
    node.follow();
    const isOver = (what: string) => new RolloutAborted('interrupted', `${name} ${what}`);
    if (node.state !== 'absent' && desired !== undefined && compare(desired, spec) > 0)
      throw isOver(`got a newer spec, for ${desired.version}`);
    const hasIt = node.state === 'done' || node.state === 'unchanged';
    if (hasIt && !isSame(actual, spec)) throw isOver('has another version by now');
    const { owner } = report;
    if (owner !== undefined && owner.rollout !== this.#id)
      throw isOver(`is leased to ${rolloutText(owner)}`);
  }

  /** Tells all nodes that the rollout is over. After a success, they store the spec. */
  async #end(result: Result, reason?: string): Promise<HistoryEntry> {
    const lines = [this.#spec?.text, this.#request.receipt].filter((line) => line !== undefined);
    const spec = result === 'succeeded' ? lines.join('\n') : undefined;
    const entry = this.#entryOf(result, reason);
    const beganMs = this.#host.nowMs();
    let left = this.#nodes;
    let isSafe = false;
    // A restarted agent has a new lease token and ignores the first `end`. If a node answers without the spec, send `end` again.
    const answered = new Set<RolloutNode>();
    const lacksSpec = ({ desired }: RolloutNode) =>
      spec !== undefined && desired?.id !== this.#spec?.id;
    for (;;) {
      await this.#ask(left, (lease) => ({ ...lease, type: 'end', spec, entry }));
      left = left.filter(
        (node) => !node.report || node.holdsLease || (lacksSpec(node) && !answered.has(node)),
      );
      for (const node of left) if (node.report) answered.add(node);
      isSafe = spec === undefined || left.length < this.#nodes.length / 2;
      // After a restart, this node has to meet the others first.
      const limitMs = isSafe ? endLimitMs : leaseTtlMs;
      if (left.length === 0 || this.#host.nowMs() - beganMs > limitMs) break;
      await this.#host.pause(roundMs);
    }
    const heard = this.#nodes.length - left.length;
    if (spec !== undefined && heard > 0) await this.#store.learn([spec]);
    await tryToWrite(this.#host, savedPrefix + this.#request.resource, undefined);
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

  /** Renews the leases of these nodes, and tells each of them what to do. */
  #work(nodes: readonly RolloutNode[]): Promise<void> {
    const spec = this.#spec?.text;
    // Nodes that had the previous version have its content for certain, and so has the coordinator of a new version.
    const names = (hadIt: boolean) =>
      this.#nodes.filter(({ state }) => (state === 'unchanged') === hadIt).map(({ name }) => name);
    const all = new Set([...names(true), this.#host.self.name, ...names(false)]);
    const sources = [...all].slice(0, sourcesLimit);
    return this.#ask(nodes, (lease, { step }) => ({
      ...lease,
      type: 'work',
      step,
      spec,
      sources: step === 'prepare' || step === 'apply' ? sources : undefined,
    }));
  }

  async #ask(
    nodes: readonly RolloutNode[],
    messageFor: (lease: Omit<LeaseMessage, 'type'>, node: RolloutNode) => LeaseMessage,
  ): Promise<void> {
    const { id: rollout, resource, action, version, coordinator } = this.#about;
    const lease = { resource, rollout, coordinator, version, isReconcile: action === 'reconcile' };
    const ask = async (node: RolloutNode) => {
      this.#seq += 1;
      const message = messageFor(
        { ...lease, fencingToken: node.fencingToken, seq: this.#seq },
        node,
      );
      const answer = await this.#host.ask(node.name, message);
      node.hear(answer, resource, this.#host.nowMs());
    };
    for (let index = 0; index < nodes.length; index += askLimit)
      await Promise.all(nodes.slice(index, index + askLimit).map(ask));
  }

  /** Nodes ask for another reconciliation if this one is interrupted. */
  async #save({ text: spec }: Spec): Promise<void> {
    if (this.#action === 'reconcile') return;
    const { id, by, beganMs } = this.#about;
    const rollout = { id, by, beganMs, spec, seq: this.#seq, savedMs: this.#host.clockMs() };
    // The schema takes those fields of the nodes that are needed after a restart.
    const saved = savedSchema.parse({
      ...rollout,
      receipt: this.#request.receipt,
      nodes: this.#nodes,
    });
    await tryToWrite(this.#host, savedPrefix + this.#request.resource, JSON.stringify(saved));
  }
}

/** Another rollout, which has the lease of a node. */
function rolloutText({ version, coordinator }: NonNullable<Report['owner']>): string {
  const what = version === undefined ? '' : ` (${version})`;
  return `another rollout${what}, which ${coordinator} coordinates`;
}
