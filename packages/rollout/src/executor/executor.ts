import { reasonOf } from '@tserf/agent/plugin';
import type { Guard } from '../desired-state/verifier.js';
import type { RolloutHost } from '../host/host.js';
import { type Lock, lockAfter, lockNow } from '../protocol/lease.js';
import type {
  ItemState,
  LockMessage,
  Report,
  StepName,
  StepReport,
  WorkMessage,
} from '../protocol/messages.js';
import { compare, isSame, jsonOf, type Order, readOrder } from '../protocol/spec.js';
import { type Health, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { type Attempt, ItemChanger, type Job } from './resource-changer.js';

/** A version that failed is tried again after a minute, then after two, and so on up to an hour. */
const againMs = { first: 60_000, longest: 3_600_000 };

interface Failure {
  /** The order that failed. */
  readonly id: string;
  readonly times: number;
  readonly againMs: number;
  readonly reason: string;
}

type CurrentStep = { -readonly [Key in keyof StepReport]: StepReport[Key] };

/** An resource on this node, as the rollouts see it: it obeys one of them, does one step at a time, and ends what it has begun. */
export class Receiver {
  readonly changer: ItemChanger;
  readonly #name: string;
  readonly #host: RolloutHost;
  readonly #wanted: () => Order | undefined;
  readonly #audit: Pick<Guard, 'record'> | undefined;
  #lock: Lock;
  /** The rollout whose lock an operator has freed. */
  #refused: string | undefined;
  #step: CurrentStep | undefined;
  /** The order of the last step. */
  #order: Order | undefined;
  /** The token of the lock under which the resource has changed last. */
  #applied: string | undefined;
  /** The last order whose success is in the audit log. */
  #recorded: string | undefined;
  #failure: Failure | undefined;
  #last: Promise<void> = Promise.resolve();

  /** `wanted` returns the newest order for this node that has succeeded. */
  constructor(
    name: string,
    host: RolloutHost,
    wanted: () => Order | undefined,
    audit?: Pick<Guard, 'record'>,
  ) {
    this.#audit = audit;
    this.#name = name;
    this.#host = host;
    this.#wanted = wanted;
    this.changer = new ItemChanger(name, host);
    this.#lock = { token: host.newId() };
    if (this.changer.unfinished !== undefined)
      this.#begin('restart of the agent', (job) => this.changer.resume(job));
  }

  /** The orders that this node has carried out, prepares or tries. */
  get orders(): readonly Order[] {
    return this.#order === undefined ? this.changer.orders : [...this.changer.orders, this.#order];
  }

  /** Whether only the name of the resource is known, which any member can make up. */
  get isBlank(): boolean {
    return this.orders.length === 0 && !this.#wanted() && !this.changer.unfinished;
  }

  /** Whether a rollout has the lock, or a step runs. */
  get isBusy(): boolean {
    return this.#currentLock().owner !== undefined || this.#step?.result === 'running';
  }

  /** Whether the wanted version has just failed here. */
  get isLater(): boolean {
    const failure = this.#failure;
    return failure?.id === this.#wanted()?.id && (failure?.againMs ?? 0) > this.#host.nowMs();
  }

  /** How to check the service of what is here; undefined if nothing is, or if it is not checked. */
  get health(): Health | undefined {
    const resource = this.#host.resource(this.#name);
    const { has } = this.changer;
    return typeof resource === 'string' || has?.content === undefined ? undefined : resource.health;
  }

  /** Why the wanted version could not be carried out here. */
  get failure(): string | undefined {
    const wanted = this.#wanted();
    const { id, reason } = this.#failure ?? {};
    return id === wanted?.id && !isSame(this.changer.has, wanted) ? reason : undefined;
  }

  /** Tries versions that have failed without a pause, because the configuration has changed. */
  forgetFailure(): void {
    this.#failure = undefined;
  }

  /**
   * Takes or renews the lock and starts the step of a message, or frees the lock. Returns whether the sender has, or had, the lock. With a
   * `refusal` of the order, the step fails at once.
   */
  take(message: LockMessage, refusal?: string): boolean {
    if (message.rollout === this.#refused) return false;
    const nowMs = this.#host.nowMs();
    const newToken = this.#host.newId();
    const { isMine, lock } = lockAfter(this.#lock, message, { nowMs, newToken });
    this.#lock = isMine && message.type === 'end' ? { token: newToken } : lock;
    if (isMine && message.type === 'work') this.#work(message, refusal);
    return isMine;
  }

  /** Frees the lock. Returns the rollout that had it, which does not get it again. */
  unlock(): string | undefined {
    this.#refused = this.#lock.owner?.rollout;
    this.#lock = { token: this.#host.newId() };
    return this.#refused;
  }

  /** The resource is no longer managed. What is here stays as it is. */
  forget(order: Order): Promise<void> {
    const work = this.#last.then(async () => {
      await this.changer.forget();
      await this.#audit?.record(order, 'succeeded', 'forget');
      await this.#tidy();
    });
    // A step that begins meanwhile waits, because an resource does one thing at a time.
    this.#last = work.catch(() => undefined);
    return work;
  }

  /** Carries out the last order again if it has another result now. */
  async refresh(): Promise<void> {
    const { has } = this.changer;
    const resource = this.#host.resource(this.#name);
    if (has?.content === undefined || typeof resource === 'string' || this.isBusy) return;
    if ((await resource.isStale?.(has)) && !this.isBusy)
      this.#begin(`refresh ${this.#host.newId()}`, (job) => this.changer.apply(has, job));
  }

  /** Resolves when no step runs. */
  idle(): Promise<void> {
    return this.#last;
  }

  /** Says also whether this node accepts an order: if none is given, the one that is wanted. */
  async report(order = this.#wanted()): Promise<Report> {
    const problem = await this.#problem();
    const resource = this.#host.resource(this.#name);
    const refuses =
      typeof resource === 'string'
        ? resource
        : order && (await resource.refuses(order).catch(reasonOf));
    return {
      ...this.#currentLock(),
      has: this.changer.has?.text,
      wanted: this.#wanted()?.text,
      step: this.#step && { ...this.#step },
      isOut: this.changer.isOut,
      isLater: this.isLater,
      refuses,
      problem,
    };
  }

  /** For the operator. */
  async state(): Promise<ItemState> {
    const { owner, step, problem, refuses } = await this.report();
    const { has } = this.changer;
    const wanted = this.#wanted();
    return {
      resource: this.#name,
      version: has?.version,
      desired: wanted?.version,
      isCurrent: wanted === undefined || isSame(has, wanted),
      phase: step?.result === 'running' ? step.phase : undefined,
      coordinator: owner?.coordinator,
      problem: problem ?? refuses ?? this.#host.failure(this.#name),
    };
  }

  /** Why this node has not what is wanted, or not what it should have, or why the service of what is wanted is down. */
  async #problem(): Promise<string | undefined> {
    const { has } = this.changer;
    if (!isSame(has, this.#wanted())) return this.failure;
    const resource = this.#host.resource(this.#name);
    if (typeof resource === 'string' || has === undefined) return undefined;
    return (await resource.difference?.(has).catch(reasonOf)) ?? this.#host.failure(this.#name);
  }

  #currentLock(): Lock {
    this.#lock = lockNow(this.#lock, { nowMs: this.#host.nowMs(), newToken: this.#host.newId() });
    return this.#lock;
  }

  #work({ rollout, step, order: text, sources }: WorkMessage, refusal?: string): void {
    const order = readOrder(text);
    const key = `${rollout} ${step}`;
    if (step === undefined || order === undefined) return;
    if (this.#step?.key === key || this.#step?.result === 'running') return;
    const reason = refusal ?? this.#obstacle(order);
    if (reason !== undefined) this.#step = { key, phase: '', result: 'failed', reason };
    else if (this.#isNeedless(step, order)) this.#step = { key, phase: '', result: 'done' };
    else this.#begin(key, (job) => this.#carryOut(step, order, job), order, sources);
  }

  /** Coordinators know these rules too, but are not trusted. */
  #obstacle(order: Order): string | undefined {
    const wanted = this.#wanted();
    if (wanted !== undefined && compare(order, wanted) < 0)
      return `a newer spec requires ${wanted.version} here`;
    const { id, againMs = 0, reason } = this.#failure ?? {};
    return id === order.id && againMs > this.#host.nowMs() ? reason : undefined;
  }

  /** No member can take back what has succeeded, or have it done again, which would overwrite a repair by hand. */
  #isNeedless(step: StepName, order: Order): boolean {
    const has = this.changer.has;
    const wanted = this.#wanted();
    const isWanted = wanted !== undefined && isSame(has, wanted);
    if (step === 'prepare' || step === 'apply') return isWanted && compare(order, wanted) === 0;
    // A catch-up checks what it has just brought.
    const isNew = step === 'check' && this.#applied === this.#lock.token;
    // Another order for the same version has changed nothing here. Going back from it would bring an older one.
    const isFromOrder = has !== undefined && jsonOf(has) === jsonOf(order);
    return !isFromOrder || (isWanted && !isNew);
  }

  async #carryOut(step: StepName, order: Order, job: Job): Promise<void> {
    const { token } = this.#lock;
    const refusal = await job.resource.refuses(order);
    if (refusal !== undefined) throw new StepError(refusal);
    if (step === 'check') return this.changer.check(job);
    if (step === 'undo') {
      await this.changer.undo(order, job);
      return this.#audit?.record(order, 'failed', 'undone, because it has failed on other nodes');
    }
    if (step === 'prepare') return job.resource.prepare(order, job);
    // A restart of the agent may have completed the step, and forgotten that it was told to do it.
    const isDone = isSame(this.changer.has, order) && (await this.#problem()) === undefined;
    if (!isDone) {
      await this.changer.apply(order, job);
      this.#applied = token;
    } else if (this.#recorded === jsonOf(order)) return;
    this.#recorded = jsonOf(order);
    await this.#audit?.record(order, 'succeeded');
  }

  /** Starts work when the step before has ended. */
  #begin(
    key: string,
    work: (job: Job) => Promise<void>,
    order?: Order,
    sources: readonly string[] = [],
  ): void {
    const step: CurrentStep = { key, phase: '', result: 'running' };
    this.#step = step;
    this.#order = order;
    const tried =
      order ?? this.changer.orders.find(({ id }) => id === this.changer.unfinished?.attempt?.id);
    const attempt = order ? this.#attempt(key, order) : this.changer.unfinished?.attempt;
    const { log, signal } = this.#host;
    const enter = (phase: string) => {
      step.phase = phase;
    };
    const run = async () => {
      try {
        const resource = this.#host.resource(this.#name);
        if (typeof resource === 'string') throw new StepError(resource);
        const before = this.changer.has;
        await work({ resource, signal, enter, sources, attempt });
        step.result = 'done';
        const { has } = this.changer;
        if (!isSame(before, has))
          log.info(`${this.#name}: changed to ${has?.version ?? 'no version'}`);
        await this.#tidy();
      } catch (error) {
        if (signal.aborted) return;
        const { message: reason, output } = stepError(error);
        // After a restart, too, the coordinator must hear that its step has failed. Otherwise it asks for the step again.
        Object.assign(step, { key: attempt?.key ?? key, result: 'failed', reason, output });
        log.error(`${this.#name}: ${reason}`);
        if (attempt !== undefined) this.#fail(attempt, reason);
        if (tried !== undefined) await this.#audit?.record(tried, 'failed', reason);
      }
    };
    this.#last = this.#last.then(run);
  }

  async #tidy(): Promise<void> {
    const resource = this.#host.resource(this.#name);
    const wanted = this.#wanted();
    if (typeof resource === 'string') return;
    try {
      await resource.tidy(
        wanted === undefined ? this.changer.orders : [...this.changer.orders, wanted],
      );
    } catch (error) {
      this.#host.log.warn(`${this.#name}: cannot delete old versions: ${reasonOf(error)}`);
    }
  }

  #attempt(key: string, { id }: Order): Attempt {
    return { key, id, failures: this.#failure?.id === id ? this.#failure.times : 0 };
  }

  #fail({ id, failures }: Attempt, reason: string): void {
    const pauseMs = Math.min(againMs.longest, againMs.first * 2 ** failures);
    this.#failure = { id, times: failures + 1, reason, againMs: this.#host.nowMs() + pauseMs };
  }
}
