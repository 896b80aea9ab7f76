import { type CheckResult, checkResultOf, reasonOf } from '@tserf/agent/plugin';
import { Admission } from '../coordinator/admission.js';
import { Rollout, type RolloutRequest } from '../coordinator/rollout.js';
import { AntiEntropy } from '../desired-state/anti-entropy.js';
import { SpecStore } from '../desired-state/spec-store.js';
import { Verifier } from '../desired-state/verifier.js';
import { Executor } from '../executor/executor.js';
import { Reconciler } from '../executor/reconciler.js';
import { savedResources } from '../executor/resource-changer.js';
import type { Member, RolloutHost } from '../host/host.js';
import type {
  Answer,
  HistoryEntry,
  LeaseMessage,
  Message,
  ResourceState,
} from '../protocol/messages.js';
import { hasSameTargets, readSpec, type Spec, writeSpec } from '../protocol/spec.js';
import type { ResourceHealth } from '../resource/resource.js';
import { HistoryStore } from './history-store.js';

/** Maximum number of leases on unknown resources. */
const blankLimit = 1_000;

/** A service to check between rollouts. `unknown` means that a rollout is changing it. */
export type WatchedService = ResourceHealth['watch'] & {
  check(signal: AbortSignal): Promise<CheckResult | 'unknown'>;
};

/**
 * The engine on one node. It stores the desired state, executes specs on this node, and coordinates the rollouts that start here. It
 * knows nothing about content: see `Resource`.
 */
export class Engine {
  readonly admission: Admission;
  readonly verifier: Verifier;
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #history: HistoryStore;
  readonly #antiEntropy: AntiEntropy;
  readonly #reconciler: Reconciler;
  readonly #executors = new Map<string, Executor>();
  /** The resources whose executors were created most recently. */
  readonly #newest: string[] = [];
  /** By resource: the last one that began here. */
  readonly #rollouts = new Map<string, Rollout>();

  static async open(host: RolloutHost): Promise<Engine> {
    const verifier = new Verifier(host);
    return new Engine(host, await SpecStore.open(host, verifier), verifier);
  }

  private constructor(host: RolloutHost, store: SpecStore, verifier: Verifier) {
    this.admission = new Admission(host, store, verifier);
    this.verifier = verifier;
    this.#host = host;
    this.#store = store;
    this.#history = new HistoryStore(host);
    this.#antiEntropy = new AntiEntropy(host, store);
    this.#reconciler = new Reconciler({
      host,
      store,
      executor: (resource) => this.#executor(resource),
      run: (spec) => this.#run(new Rollout(host, store, spec, spec)),
    });
  }

  /** Resumes what a restart has interrupted, and starts anti-entropy and reconciliation. */
  start(): void {
    for (const resource of savedResources(this.#host)) this.#executor(resource);
    for (const rollout of Rollout.saved(this.#host, this.#store))
      this.#inBackground(this.#run(rollout));
    this.#inBackground(this.#antiEntropy.run());
    this.#inBackground(this.#reconciler.run());
  }

  /** All specs that this node knows: those that have succeeded, and those that it tries or coordinates. */
  get specs(): readonly Spec[] {
    const tried = [...this.#executors.values()].flatMap(({ specs }) => specs);
    const given = [...this.#rollouts.values()].flatMap(({ progress }) => progress.spec ?? []);
    return [...this.#store.all, ...tried, ...given];
  }

  /** For each resource: the newest spec that has succeeded, and the last rollout that began here. */
  get overview() {
    return [...new Set([...this.#resources(), ...this.#rollouts.keys()])].map((resource) => ({
      resource,
      newest: this.#store.newest(resource),
      progress: this.last(resource)?.progress,
    }));
  }

  /** The rollouts in which this node took part, and that ended since this time. */
  history(sinceMs: number): readonly HistoryEntry[] {
    return this.#history.since(sinceMs);
  }

  /** Answers another member, or this one. */
  async answer(message: Message): Promise<Answer> {
    switch (message.type) {
      case 'work':
      case 'end':
        return this.#answerLease(message);
      case 'unlock':
        this.#rollouts.get(message.resource)?.stop();
        await this.verifier.close(
          message.resource,
          this.#executors.get(message.resource)?.unlock(),
        );
        return {};
      case 'behind': {
        const spec = readSpec(message.spec);
        if (spec !== undefined) this.#inBackground(this.#help(spec));
        return {};
      }
      case 'digest':
        this.#inBackground(this.#antiEntropy.hear(message));
        return {};
      case 'specs':
        return { specs: this.#store.page(message.offset) };
      case 'tried': {
        const { id, spec } = this.last(message.resource)?.progress ?? {};
        return { specs: spec !== undefined && id === message.rollout ? [spec.text] : [] };
      }
      case 'find': {
        const resource = this.#host.resource(message.resource);
        const specs = this.verifier.originals(message.resource, message.version);
        if (typeof resource === 'string') return { specs };
        return { specs, content: await resource.find(message.version).catch(() => undefined) };
      }
      case 'status': {
        const names = message.resource === undefined ? this.#resources() : [message.resource];
        const states = await Promise.all(names.map((name) => this.#stateOf(name)));
        return { resources: states.flatMap((state) => state ?? []), digest: this.#store.digest };
      }
    }
  }

  /** Gets the specs of members whose answers have another digest. Resolves to whether any spec was new. */
  async learnFrom(answers: ReadonlyMap<string, Answer>): Promise<boolean> {
    const own = this.#store.digest;
    const byDigest = new Map([...answers].map(([name, { digest = own }]) => [digest, name]));
    byDigest.delete(own);
    await Promise.all([...byDigest.values()].map((name) => this.#antiEntropy.fetchSpecs(name)));
    return this.#store.digest !== own;
  }

  /** Some members have joined, and may know older or newer specs. */
  membersJoined(): void {
    this.#inBackground(this.#antiEntropy.tellSoon());
  }

  /** The configuration of this node has changed, so what failed may work now. */
  configured(): void {
    for (const executor of this.#executors.values()) executor.forgetFailure();
  }

  /** Applies the current specs again where they are stale. */
  refresh(): void {
    for (const executor of this.#executors.values()) this.#inBackground(executor.refresh());
  }

  /** The services of what is on this node, each by the first of its resources. They are not checked while a rollout changes them. */
  get services(): ReadonlyMap<string, WatchedService> {
    const byService = new Map<ResourceHealth['watch'], [string, Executor][]>();
    for (const [name, executor] of this.#executors) {
      const watch = executor.health?.watch;
      if (watch !== undefined)
        byService.set(watch, [...(byService.get(watch) ?? []), [name, executor]]);
    }
    const services = [...byService].map(([watch, resources]): [string, WatchedService] => {
      const isBusy = () => resources.some(([, executor]) => executor.isBusy);
      const check = async (signal: AbortSignal) => {
        const health = isBusy() ? undefined : resources[0]?.[1].health;
        const result = health && (await checkResultOf(health.check(signal)));
        return isBusy() || result === undefined ? 'unknown' : result;
      };
      return [resources[0]?.[0] ?? '', { ...watch, check }];
    });
    return new Map(services);
  }

  /** Starts a rollout in the background. Throws if this node is coordinating another one for the resource, or requires a signature. */
  begin(request: RolloutRequest): Rollout {
    this.#refuseUnsigned(request);
    const last = this.#rollouts.get(request.resource)?.progress;
    if (last !== undefined && last.end === undefined)
      throw new Error(`${last.coordinator} is busy with another rollout of ${request.resource}`);
    const rollout = new Rollout(this.#host, this.#store, request);
    this.#inBackground(this.#run(rollout));
    return rollout;
  }

  /** The newest spec for a resource and this member. */
  desiredFor(member: Member, resource: string): Spec | undefined {
    return this.#store.desiredFor(member, resource);
  }

  /** The last rollout of a resource that began here. */
  last(resource: string): Rollout | undefined {
    return this.#rollouts.get(resource);
  }

  /** Stops managing a resource on all nodes. What they have stays as it is. */
  async forget(requests: readonly RolloutRequest[]): Promise<void> {
    for (const request of requests) {
      this.#refuseUnsigned(request);
      const id = this.#host.newId();
      const atMs = this.#host.clockMs();
      const number = this.#store.nextNumber(request.resource, []);
      const spec = request.signed ?? writeSpec({ ...request, id, number, atMs });
      if (await this.#store.learn([spec.text]))
        await this.verifier.record(spec, 'succeeded', 'forget');
    }
    this.#antiEntropy.tell();
  }

  /** Resolves when no step runs, after the signal of the host was aborted. */
  async idle(): Promise<void> {
    await Promise.all([...this.#executors.values()].map((executor) => executor.idle()));
  }

  #refuseUnsigned({ resource, signed }: RolloutRequest): void {
    if (signed === undefined && this.admission.rule(resource)?.signatures === 'require')
      throw new Error('this cluster accepts only signed commands: use the command line');
  }

  async #answerLease(message: LeaseMessage): Promise<Answer> {
    const { resource, type } = message;
    const lack = this.#host.resource(resource);
    if (typeof lack === 'string')
      return {
        reports: {
          [resource]: { fencingToken: '', isUnavailable: false, inBackoff: false, refuses: lack },
        },
      };
    const spec = readSpec(message.spec);
    // The spec of a reconciliation has succeeded, and so has one that ends with its text.
    if (spec !== undefined && message.isReconcile) await this.#store.learn([spec.text]);
    const desired = this.desiredFor(this.#host.self, resource);
    const refusal =
      spec && type === 'work' ? await this.verifier.refusal(message, spec, desired) : undefined;
    const executor = this.#executor(resource);
    if (executor.take(message, refusal)) {
      const hasFailed = type === 'end' ? spec === undefined : message.step === 'undo';
      if (hasFailed) await this.verifier.close(resource, message.rollout);
      if (type === 'end' && spec !== undefined) await this.#store.learn([spec.text]);
      if (type === 'end' && message.entry !== undefined) await this.#history.add(message.entry);
    }
    const report = await executor.report(refusal === undefined ? spec : undefined);
    return { reports: { [resource]: { ...report, refuses: refusal ?? report.refuses } } };
  }

  /** Undefined if this node does not have the resource, or if it is no longer managed. */
  async #stateOf(resource: string): Promise<ResourceState | undefined> {
    const desired = this.#store.desiredFor(this.#host.self, resource);
    const isForgotten = desired !== undefined && desired.content === undefined;
    if (isForgotten || typeof this.#host.resource(resource) === 'string') return undefined;
    return this.#executor(resource).state();
  }

  #resources(): readonly string[] {
    const here = [...this.#executors].flatMap(([resource, { isBlank }]) =>
      isBlank ? [] : resource,
    );
    return [...new Set([...this.#store.resources, ...this.#host.resources(), ...here])];
  }

  #executor(resource: string): Executor {
    const known = this.#executors.get(resource);
    if (known !== undefined) return known;
    const desired = () => this.#store.desiredFor(this.#host.self, resource);
    const executor = new Executor(resource, this.#host, desired, this.verifier);
    this.#executors.set(resource, executor);
    this.#newest.push(resource);
    for (const old of this.#newest.splice(0, this.#newest.length - blankLimit))
      if (this.#executors.get(old)?.isBlank) this.#executors.delete(old);
    return executor;
  }

  async #help(spec: Spec): Promise<void> {
    await this.#store.learn([spec.text]);
    // The spec itself may be too old, or impossible.
    const known = this.#store.of(spec.resource).find((each) => hasSameTargets(each, spec));
    if (known !== undefined) await this.#reconciler.help(known);
  }

  async #run(rollout: Rollout): Promise<HistoryEntry> {
    const { resource, action } = rollout.progress;
    if (action !== 'reconcile') this.#rollouts.set(resource, rollout);
    const entry = await rollout.run();
    const { result, version, reason = '' } = entry;
    if (action === 'reconcile')
      this.#host.log.debug(`reconcile ${resource} ${version} ${result} ${reason}`);
    const hasChanged = entry.nodes.length > 0;
    // A failure before any node got the spec, such as a misspelled name, concerns only the person who ran the command.
    const hasFailed = result !== 'succeeded' && rollout.progress.spec !== undefined;
    if (action !== 'reconcile' && (hasChanged || hasFailed)) this.#host.ended(entry);
    if (hasChanged || action === 'update') await this.#history.add(entry);
    this.#antiEntropy.tell();
    return entry;
  }

  #inBackground(work: Promise<unknown>): void {
    work.catch((error) => {
      if (!this.#host.signal.aborted) this.#host.log.error(reasonOf(error));
    });
  }
}
