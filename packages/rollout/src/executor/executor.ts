import { reasonOf } from '@tserf/agent/plugin';
import type { Verifier } from '../desired-state/verifier.js';
import type { RolloutHost } from '../host/host.js';
import { type Lease, leaseAfter, leaseNow } from '../protocol/lease.js';
import type {
  LeaseMessage,
  Report,
  ResourceState,
  StepName,
  StepReport,
  WorkMessage,
} from '../protocol/messages.js';
import { compare, isSame, jsonOf, readSpec, type Spec } from '../protocol/spec.js';
import { type ResourceHealth, StepError } from '../resource/resource.js';
import { stepError } from '../resource/service.js';
import { type Attempt, type ChangeContext, ResourceChanger } from './resource-changer.js';

/** Exponential backoff for a version that has failed. */
const retryMs = { first: 60_000, longest: 3_600_000 };

interface Failure {
  /** The spec that failed. */
  readonly id: string;
  readonly times: number;
  readonly retryMs: number;
  readonly reason: string;
}

type CurrentStep = { -readonly [Key in keyof StepReport]: StepReport[Key] };

/** Executes rollouts of one resource on this node: it grants one lease, runs one step at a time, and finishes what it has started. */
export class Executor {
  readonly changer: ResourceChanger;
  readonly #name: string;
  readonly #host: RolloutHost;
  readonly #desired: () => Spec | undefined;
  readonly #audit: Pick<Verifier, 'record'> | undefined;
  #lease: Lease;
  /** The rollout whose lease an operator has freed. */
  #refused: string | undefined;
  #step: CurrentStep | undefined;
  /** The spec of the last step. */
  #spec: Spec | undefined;
  /** The token of the lease under which the resource has changed last. */
  #applied: string | undefined;
  /** The last spec whose success is in the audit log. */
  #recorded: string | undefined;
  #failure: Failure | undefined;
  #last: Promise<void> = Promise.resolve();

  /** `desired` returns the newest spec for this node that has succeeded. */
  constructor(
    name: string,
    host: RolloutHost,
    desired: () => Spec | undefined,
    audit?: Pick<Verifier, 'record'>,
  ) {
    this.#audit = audit;
    this.#name = name;
    this.#host = host;
    this.#desired = desired;
    this.changer = new ResourceChanger(name, host);
    this.#lease = { fencingToken: host.newId() };
    if (this.changer.unfinished !== undefined)
      this.#begin('restart of the agent', (change) => this.changer.resume(change));
  }

  /** The specs that this node has carried out, prepares or tries. */
  get specs(): readonly Spec[] {
    return this.#spec === undefined ? this.changer.specs : [...this.changer.specs, this.#spec];
  }

  /** Whether only the name of the resource is known, which any member can make up. */
  get isBlank(): boolean {
    return this.specs.length === 0 && !this.#desired() && !this.changer.unfinished;
  }

  /** Whether a rollout has the lease, or a step runs. */
  get isBusy(): boolean {
    return this.#currentLease().owner !== undefined || this.#step?.result === 'running';
  }

  /** Whether the desired version has just failed here. */
  get inBackoff(): boolean {
    const failure = this.#failure;
    return failure?.id === this.#desired()?.id && (failure?.retryMs ?? 0) > this.#host.nowMs();
  }

  /** How to check the service of what is here; undefined if nothing is, or if it is not checked. */
  get health(): ResourceHealth | undefined {
    const resource = this.#host.resource(this.#name);
    const { actual } = this.changer;
    return typeof resource === 'string' || actual?.content === undefined
      ? undefined
      : resource.health;
  }

  /** Why the desired version could not be carried out here. */
  get failure(): string | undefined {
    const desired = this.#desired();
    const { id, reason } = this.#failure ?? {};
    return id === desired?.id && !isSame(this.changer.actual, desired) ? reason : undefined;
  }

  /** Resets the backoff, because the configuration has changed. */
  forgetFailure(): void {
    this.#failure = undefined;
  }

  /**
   * Takes or renews the lease and starts the step of a message, or frees the lease. Returns whether the sender has, or had, the lease. With a
   * `refusal` of the spec, the step fails at once.
   */
  take(message: LeaseMessage, refusal?: string): boolean {
    if (message.rollout === this.#refused) return false;
    const nowMs = this.#host.nowMs();
    const newToken = this.#host.newId();
    const { holdsLease, lease } = leaseAfter(this.#lease, message, { nowMs, newToken });
    this.#lease = holdsLease && message.type === 'end' ? { fencingToken: newToken } : lease;
    if (holdsLease && message.type === 'work') this.#work(message, refusal);
    return holdsLease;
  }

  /** Frees the lease. Returns the rollout that had it, which does not get it again. */
  unlock(): string | undefined {
    this.#refused = this.#lease.owner?.rollout;
    this.#lease = { fencingToken: this.#host.newId() };
    return this.#refused;
  }

  /** The resource is no longer managed. What is here stays as it is. */
  forget(spec: Spec): Promise<void> {
    const work = this.#last.then(async () => {
      await this.changer.forget();
      await this.#audit?.record(spec, 'succeeded', 'forget');
      await this.#prune();
    });
    // A step that begins meanwhile waits, because a resource does one thing at a time.
    this.#last = work.catch(() => undefined);
    return work;
  }

  /** Applies the current spec again if it is stale. */
  async refresh(): Promise<void> {
    const { actual } = this.changer;
    const resource = this.#host.resource(this.#name);
    if (actual?.content === undefined || typeof resource === 'string' || this.isBusy) return;
    if ((await resource.isStale?.(actual)) && !this.isBusy)
      this.#begin(`refresh ${this.#host.newId()}`, (change) => this.changer.apply(actual, change));
  }

  /** Resolves when no step runs. */
  idle(): Promise<void> {
    return this.#last;
  }

  /** Also reports whether this node accepts a spec, by default the desired one. */
  async report(spec = this.#desired()): Promise<Report> {
    const problem = await this.#problem();
    const resource = this.#host.resource(this.#name);
    const refuses =
      typeof resource === 'string'
        ? resource
        : spec && (await resource.refuses(spec).catch(reasonOf));
    return {
      ...this.#currentLease(),
      actual: this.changer.actual?.text,
      desired: this.#desired()?.text,
      step: this.#step && { ...this.#step },
      isUnavailable: this.changer.isUnavailable,
      inBackoff: this.inBackoff,
      refuses,
      problem,
    };
  }

  /** For the operator. */
  async state(): Promise<ResourceState> {
    const { owner, step, problem, refuses } = await this.report();
    const { actual } = this.changer;
    const desired = this.#desired();
    return {
      resource: this.#name,
      version: actual?.version,
      desired: desired?.version,
      isCurrent: desired === undefined || isSame(actual, desired),
      phase: step?.result === 'running' ? step.phase : undefined,
      coordinator: owner?.coordinator,
      problem: problem ?? refuses ?? this.#host.failure(this.#name),
    };
  }

  /** Why the actual state differs from the desired one, or why the service is down. */
  async #problem(): Promise<string | undefined> {
    const { actual } = this.changer;
    if (!isSame(actual, this.#desired())) return this.failure;
    const resource = this.#host.resource(this.#name);
    if (typeof resource === 'string' || actual === undefined) return undefined;
    return (await resource.difference?.(actual).catch(reasonOf)) ?? this.#host.failure(this.#name);
  }

  #currentLease(): Lease {
    this.#lease = leaseNow(this.#lease, {
      nowMs: this.#host.nowMs(),
      newToken: this.#host.newId(),
    });
    return this.#lease;
  }

  #work({ rollout, step, spec: text, sources }: WorkMessage, refusal?: string): void {
    const spec = readSpec(text);
    const key = `${rollout} ${step}`;
    if (step === undefined || spec === undefined) return;
    if (this.#step?.key === key || this.#step?.result === 'running') return;
    const reason = refusal ?? this.#obstacle(spec);
    if (reason !== undefined) this.#step = { key, phase: '', result: 'failed', reason };
    else if (this.#isNeedless(step, spec)) this.#step = { key, phase: '', result: 'done' };
    else this.#begin(key, (change) => this.#carryOut(step, spec, change), spec, sources);
  }

  /** Coordinators know these rules too, but are not trusted. */
  #obstacle(spec: Spec): string | undefined {
    const desired = this.#desired();
    if (desired !== undefined && compare(spec, desired) < 0)
      return `a newer spec requires ${desired.version} here`;
    const { id, retryMs = 0, reason } = this.#failure ?? {};
    return id === spec.id && retryMs > this.#host.nowMs() ? reason : undefined;
  }

  /** No member can take back what has succeeded, or have it done again, which would overwrite a repair by hand. */
  #isNeedless(step: StepName, spec: Spec): boolean {
    const actual = this.changer.actual;
    const desired = this.#desired();
    const isDesired = desired !== undefined && isSame(actual, desired);
    if (step === 'prepare' || step === 'apply') return isDesired && compare(spec, desired) === 0;
    // A reconciliation checks what it has just brought.
    const isNew = step === 'check' && this.#applied === this.#lease.fencingToken;
    // Another spec for the same version has changed nothing here. Rolling back from it would bring an older one.
    const isFromSpec = actual !== undefined && jsonOf(actual) === jsonOf(spec);
    return !isFromSpec || (isDesired && !isNew);
  }

  async #carryOut(step: StepName, spec: Spec, change: ChangeContext): Promise<void> {
    const { fencingToken } = this.#lease;
    const refusal = await change.resource.refuses(spec);
    if (refusal !== undefined) throw new StepError(refusal);
    if (step === 'check') return this.changer.check(change);
    if (step === 'undo') {
      await this.changer.undo(spec, change);
      return this.#audit?.record(spec, 'failed', 'undone, because it has failed on other nodes');
    }
    if (step === 'prepare') return change.resource.prepare(spec, change);
    // A restart of the agent may have completed the step, and forgotten that it was told to do it.
    const isDone = isSame(this.changer.actual, spec) && (await this.#problem()) === undefined;
    if (!isDone) {
      await this.changer.apply(spec, change);
      this.#applied = fencingToken;
    } else if (this.#recorded === jsonOf(spec)) return;
    this.#recorded = jsonOf(spec);
    await this.#audit?.record(spec, 'succeeded');
  }

  /** Starts work when the step before has ended. */
  #begin(
    key: string,
    work: (change: ChangeContext) => Promise<void>,
    spec?: Spec,
    sources: readonly string[] = [],
  ): void {
    const step: CurrentStep = { key, phase: '', result: 'running' };
    this.#step = step;
    this.#spec = spec;
    const tried =
      spec ?? this.changer.specs.find(({ id }) => id === this.changer.unfinished?.attempt?.id);
    const attempt = spec ? this.#attempt(key, spec) : this.changer.unfinished?.attempt;
    const { log, signal } = this.#host;
    const enter = (phase: string) => {
      step.phase = phase;
    };
    const run = async () => {
      try {
        const resource = this.#host.resource(this.#name);
        if (typeof resource === 'string') throw new StepError(resource);
        const before = this.changer.actual;
        await work({ resource, signal, enter, sources, attempt });
        step.result = 'done';
        const { actual } = this.changer;
        if (!isSame(before, actual))
          log.info(`${this.#name}: changed to ${actual?.version ?? 'no version'}`);
        await this.#prune();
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

  async #prune(): Promise<void> {
    const resource = this.#host.resource(this.#name);
    const desired = this.#desired();
    if (typeof resource === 'string') return;
    try {
      await resource.prune(
        desired === undefined ? this.changer.specs : [...this.changer.specs, desired],
      );
    } catch (error) {
      this.#host.log.warn(`${this.#name}: cannot delete old versions: ${reasonOf(error)}`);
    }
  }

  #attempt(key: string, { id }: Spec): Attempt {
    return { key, id, failures: this.#failure?.id === id ? this.#failure.times : 0 };
  }

  #fail({ id, failures }: Attempt, reason: string): void {
    const pauseMs = Math.min(retryMs.longest, retryMs.first * 2 ** failures);
    this.#failure = { id, times: failures + 1, reason, retryMs: this.#host.nowMs() + pauseMs };
  }
}
