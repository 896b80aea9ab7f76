import { reasonOf, serviceKey } from '@tserf/agent/experimental';
import type { SpecAntiEntropy } from '../desired-state/anti-entropy.js';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import type { HistoryStore } from '../history/history-store.js';
import type { ManagedService, RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { resourceKey } from '../leases/keys.js';
import { stopOrStartText } from '../protocol/activation.js';
import { rejected } from '../protocol/authorize.js';
import { ownerOf, restartedOwner } from '../protocol/auxiliary.js';
import { clipOutput, clipReason } from '../protocol/limits.js';
import type { Rejection } from '../protocol/messages.js';
import { endsStop } from '../protocol/precedence.js';
import { hasVersion, type Spec, type VersionSpec } from '../protocol/spec.js';
import type { ResourceState } from '../protocol/status.js';
import { mergeServices } from './condition.js';
import { Executor, type ExecutorParts } from './executor.js';
import { type ExecutorFiles, savedResources } from './executor-files.js';
import { lagOf, type ServiceLag, worstLag } from './lag.js';

/** The components that work on this node's own resources. */
export interface NodeParts {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly verifier: Verifier;
  readonly history: HistoryStore;
  readonly antiEntropy: SpecAntiEntropy;
  readonly executors: Executors;
}

/**
 * This node's executors. They are only created for resources named by the configuration or a
 * verified spec, never for arbitrary names.
 */
export class Executors {
  /** The services that are drained for as long as they are behind or unconfirmed. See `Standby`. */
  readonly onStandby = new Set<string>();
  /** False after startup or maintenance, until this node has tried to learn what it has missed. */
  isConfirmed = true;
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #parts: Omit<ExecutorParts, 'publish'>;
  readonly #byName = new Map<string, Executor>();
  /** What each resource last declared. */
  readonly #services = new Map<string, ManagedService | undefined>();
  /** The result of the last `publish`, so that a lasting error is logged once. */
  #errors: ReadonlyMap<string, unknown> = new Map();

  constructor(host: RolloutHost, store: SpecStore, verifier: Verifier, files: ExecutorFiles) {
    this.#host = host;
    this.#store = store;
    this.#parts = {
      host,
      verifier,
      store,
      files,
      rejectedPrerequisite: (owner, rollout) =>
        this.#waitForRejectedStop(owner, rollout) ??
        this.waitForRejected((name) => ownerOf(host.kind, name) === owner),
      updateOwner: async (resource) => {
        const owner = ownerOf(host.kind, resource);
        if (owner !== undefined) await this.find(owner)?.condition.update();
      },
      open: (resource) => this.open(resource),
    };
  }

  get all(): readonly Executor[] {
    return [...this.#byName.values()];
  }

  /** Throws if the journal of any resource is unreadable. */
  assertReadable(): void {
    for (const journal of this.#parts.files.journals.files) journal.assertReadable();
  }

  /** Whether a resource's service was last declared as drained. */
  isDrained(resource: string): boolean {
    return this.#services.get(resource)?.isDrained ?? false;
  }

  /** The service that a resource last declared. */
  serviceOf(resource: string): string | undefined {
    return this.#services.get(resource)?.name;
  }

  /** The services that have something to serve, but not their desired state. */
  lags(): ReadonlyMap<string, ServiceLag> {
    const lags = new Map<string, ServiceLag>();
    for (const executor of this.all) {
      const { name, desired, condition } = executor;
      const lag = lagOf(executor, this.#store.of(name));
      if (lag === undefined || desired === undefined) continue;
      const owner = restartedOwner(this.#host.kind, desired);
      const service = this.serviceOf(owner ?? name);
      const isEmpty = owner === undefined ? condition.isEmpty : this.find(owner)?.condition.isEmpty;
      if (service === undefined || isEmpty) continue;
      const { worst, resources = [] } = lags.get(service) ?? {};
      lags.set(service, { worst: worstLag(lag, worst), resources: [...resources, name] });
    }
    return lags;
  }

  /** Call this before a spec from its coordinator is stored. See `OwnChanges.stop`. */
  noteAnnounced(spec: Spec | undefined): void {
    if (spec?.type !== 'stop') return;
    const executor = this.find(spec.resource);
    if (executor !== undefined) executor.own.announcedId = spec.id;
  }

  /** See `TaskRunner.tidyUp`. */
  tidyUp(): void {
    for (const executor of this.all) executor.tidyUp();
  }

  find(resource: string): Executor | undefined {
    return this.#byName.get(resource);
  }

  open(resource: string): Executor {
    const publish = async () => {
      const errors = await this.publish();
      // A change must not go on if its service could not be drained.
      if (errors.has(resource)) throw errors.get(resource);
    };
    const executor = this.find(resource) ?? new Executor(resource, { ...this.#parts, publish });
    this.#byName.set(resource, executor);
    return executor;
  }

  /**
   * Resumes interrupted changes. Resolves once the services have been declared, so that a service
   * with nothing to serve is drained before the node joins the cluster.
   */
  async start(): Promise<void> {
    const executors = savedResources(this.#parts.files).map((resource) => this.open(resource));
    this.openExpected();
    await Promise.all(this.all.map(({ condition }) => condition.update()));
    for (const executor of executors) executor.start();
    await this.publish();
  }

  /**
   * Creates any missing executors for the resources that this node should have, and returns the
   * newly created executors.
   */
  openExpected(): Executor[] {
    const host = this.#host;
    const isExpected = (resource: string) =>
      this.#store.desiredFor(host.self, resource) !== undefined &&
      host.resource(resource) !== undefined;
    const isNew = (resource: string) => !this.#byName.has(resource);
    const desired = this.#store.resources.filter((name) => isNew(name) && isExpected(name));
    const others = host.resources().filter(isNew);
    return [...new Set([...others, ...desired])].map((name) => this.open(name));
  }

  /**
   * Declares this plugin's services to the agent. A resource whose getters throw keeps its last
   * declaration. Resolves to those errors by resource, and never rejects.
   */
  async publish(): Promise<ReadonlyMap<string, unknown>> {
    const errors = new Map<string, unknown>();
    const companions: ManagedService[] = [];
    for (const { name, condition, isBuilding, startedMs } of this.all) {
      try {
        const { service, activity, startProblem } = condition;
        // What passes the check may be the failed version, so `Standby` decides when the drain ends.
        const isEnding = this.isDrained(name) && service?.isDrained === false;
        if (isEnding && activity === 'idle' && startProblem !== undefined)
          this.onStandby.add(service.name);
        this.#services.set(name, service && { ...service, isBuilding, startedMs });
        companions.push(...condition.companions.map((each) => ({ ...each, startedMs })));
      } catch (error) {
        errors.set(name, error);
        if (this.#errors.has(name)) continue;
        const text = (error instanceof Error && error.stack) || reasonOf(error);
        for (const line of `${name}: ${text}`.split('\n')) this.#host.log.error(line);
      }
    }
    this.#errors = errors;
    const services = mergeServices(
      [...this.#services.values(), ...companions].flatMap((each) => each ?? []),
    );
    await this.#host
      .declare(this.#withStandings(services))
      .catch((error) => this.#host.log.error(`cannot declare services: ${reasonOf(error)}`));
    return errors;
  }

  #withStandings(services: readonly ManagedService[]): ManagedService[] {
    const lags = this.lags();
    if (this.isConfirmed)
      for (const name of this.onStandby)
        if (!lags.has(name) && !this.#runsDespiteStop(name)) this.onStandby.delete(name);
    return services.map((service) => {
      const isOnStandby = this.onStandby.has(service.name);
      const isDrained = service.isDrained || isOnStandby;
      const behindOn = lags.get(service.name)?.resources;
      if (behindOn !== undefined) return { ...service, isDrained, standing: { behindOn } };
      return isOnStandby ? { ...service, isDrained, standing: 'unconfirmed' } : service;
    });
  }

  /** Such a service is not behind, but news of its stop must not return it to the rotation. */
  #runsDespiteStop(service: string): boolean {
    return this.all.some(({ name, stop, condition, admission }) => {
      if (stop === undefined || condition.isEmpty || this.serviceOf(name) !== service) return false;
      return !(admission?.isFinished === false && endsStop(admission.spec, stop));
    });
  }

  /**
   * Says why this node is not on a resource's desired version. Undefined if it is, or if it is
   * installing its first version and nothing stands in the way.
   */
  async whyBehind(executor: Executor): Promise<string | undefined> {
    const { name, actual, desired, condition } = executor;
    const stopProblem = stopProblemOf(executor);
    if (stopProblem !== undefined) return `${name}: ${stopProblem}`;
    const lag = lagOf(executor, this.#store.of(name));
    if (lag === undefined || lag === 'unleased') return undefined;
    if (this.#host.resource(name) === undefined) return undefined;
    const reason = await this.#problemOf(executor, false);
    if (executor.has(desired))
      return `${name}: ${reason ?? (await condition.drift()) ?? 'restart pending'}`;
    if (actual === undefined && reason === undefined && !this.#isOnStandby(name)) return undefined;
    const hasOther = actual !== undefined && actual.version !== desired?.version;
    const state = hasOther ? `is on ${actual.version} instead of` : 'lacks';
    // The remedy precedes the reason, because a long warning is cut off at the end.
    const needsRemedy = executor.failure?.failures && condition.startProblem === undefined;
    const remedies = [
      // A warning reaches people who may not read the app's output.
      executor.lastError?.output && `"tserf ${this.#host.kind.command} status" has its output`,
      needsRemedy && 'to retry now, repeat the rollout',
    ].filter(Boolean);
    const remedy = remedies.length > 0 ? ` (${remedies.join('; ')})` : '';
    const activity = executor.isBuilding ? 'building' : 'catching up';
    return `${name} ${state} ${desired?.version}${remedy}: ${reason ?? activity}`;
  }

  #isOnStandby(resource: string): boolean {
    const service = this.serviceOf(resource);
    return service !== undefined && this.onStandby.has(service);
  }

  /**
   * Returns a resource's state on this node, or undefined if this node does not have the resource
   * or the resource is no longer managed.
   */
  async stateOf(name: string): Promise<ResourceState | undefined> {
    const host = this.#host;
    const executor = this.find(name);
    const desired = this.#store.desiredFor(host.self, name);
    const isForgotten = this.#store.forgetFor(host.self, name) !== undefined;
    const holder = host.leases.holderOf([resourceKey(host, name)]);
    const resource = host.resource(name);
    if (executor === undefined || resource === undefined) return undefined;
    const { stateProblem, stop } = executor;
    if (isForgotten && (holder ?? stateProblem ?? stop) === undefined) return undefined;
    const obstacle =
      stateProblem ??
      this.#unknownAction(executor) ??
      (stop ? stopProblemOf(executor) : this.#rejectedFirstVersion(executor));
    const isReached = stop ? executor.hasStopped : desired === undefined || executor.has(desired);
    const isCurrent = obstacle === undefined && isReached;
    const auxiliary = await this.#auxiliaryState(executor);
    const own = obstacle ?? (stop ? undefined : await this.#problemOf(executor, isCurrent));
    const problem = own ?? auxiliary.problem;
    const isUnrecorded =
      executor.actual !== undefined && holder === undefined && this.#store.allOf(name).length === 0;
    const warnings = await Promise.all([
      isCurrent && isUnrecorded
        ? 'no desired version is recorded, so new nodes will get nothing until the next rollout'
        : undefined,
      isCurrent ? this.#rejectedStopOrStart(executor) : undefined,
      isCurrent ? this.#signatureWarning(executor) : undefined,
      resource.warning?.().catch(() => undefined),
      auxiliary.warning,
      executor.condition.routingDoubt,
      this.isConfirmed && this.#isOnStandby(name) ? 'drained until it has caught up' : undefined,
    ]);
    const warning = warnings.filter((each) => each !== undefined).join('; ') || undefined;
    const isRollout = holder !== undefined && !holder.isPreemptible;
    const admitted = executor.admission?.spec;
    return {
      resource: name,
      version: executor.actual?.version,
      desired: desired?.version,
      stop: stop && (await this.#parts.verifier.describeStop(stop)),
      isCurrent,
      phase: executor.phase,
      leasedTo: isRollout ? { rollout: holder.id, coordinator: holder.coordinator } : undefined,
      action: isRollout && admitted?.id === holder.id ? admitted.type : undefined,
      relatedRollout: isRollout ? undefined : this.#relatedRollout(name, resource),
      problem: problem && clipReason(problem),
      warning: warning && clipReason(warning),
      output: clipOutput(executor.lastError?.output ?? ''),
      service: resource.service,
      // During a change, the port may already belong to the next version.
      port: executor.condition.activity === 'idle' ? this.#services.get(name)?.port : undefined,
    };
  }

  /**
   * Explains that a first release must wait, if this node has rejected the spec of a resource that
   * it needs because the signer is not trusted.
   */
  waitForRejected(isNeeded: (resource: string) => boolean): string | undefined {
    const untrusted = this.#store.untrusted.find(
      ({ spec }) => isNeeded(spec.resource) && hasVersion(spec),
    );
    if (untrusted === undefined) return undefined;
    const { spec, message } = untrusted;
    return clipReason(`waiting for ${spec.resource}: it must be rolled out again: ${message}`);
  }

  /** Any member can forge a rejected spec, so only a node that has no version at all reports one. */
  #rejectedFirstVersion({ name, desired, actual }: Executor): string | undefined {
    if ((desired ?? actual) !== undefined) return undefined;
    const { spec, message } =
      this.#store.untrusted.find(({ spec }) => spec.resource === name) ?? {};
    if (!hasVersion(spec)) return undefined;
    // A new rollout would wait for this too.
    const prerequisite = this.waitForRejected((each) => ownerOf(this.#host.kind, each) === name);
    const text = `${spec.version} must be rolled out again: ${message}`;
    return prerequisite === undefined ? text : `${text}; ${prerequisite}`;
  }

  /**
   * A new node must not start what the others keep stopped, even if it can't accept the stop.
   *
   * @param rollout The rollout that asks, which may end that stop.
   */
  #waitForRejectedStop(resource: string, rollout: Spec | undefined): string | undefined {
    const stop = this.#store.untrusted.find(
      ({ spec }) => spec.resource === resource && spec.type === 'stop',
    );
    return stop && !(rollout && endsStop(rollout, stop.spec)) ? stopOrStartText(stop) : undefined;
  }

  /** Warns that the nodes may disagree about a stop, because its signer or that of its end is untrusted. */
  async #rejectedStopOrStart({ name, stop }: Executor): Promise<string | undefined> {
    if (stop === undefined) return this.#waitForRejectedStop(name, undefined);
    const rejection = await this.#parts.verifier.rejection(stop);
    const cause = rejection?.code === 'unauthorized' ? rejection : this.#store.rejectedEndOf(stop);
    return cause && stopOrStartText(cause);
  }

  /** An action that this node doesn't know may overrule the desired version, so the node waits. */
  #unknownAction({ latest }: Executor): string | undefined {
    if (latest?.type !== 'unknown') return undefined;
    return this.#parts.verifier.unsupported(latest)?.message;
  }

  #auxiliariesOf(owner: string): string[] {
    const { kind } = this.#host;
    return [...this.#byName.keys()].filter((name) => ownerOf(kind, name) === owner).sort();
  }

  #relatedRollout(name: string, { service }: ManagedResource): ResourceState['relatedRollout'] {
    const host = this.#host;
    const keys = this.#auxiliariesOf(name).map((each) => resourceKey(host, each));
    if (service !== undefined) keys.push(serviceKey(service));
    return keys.map((key) => host.leases.holderOf([key])?.cancel).find(Boolean);
  }

  /** The first problem and the first warning among the auxiliary resources of an owner. */
  async #auxiliaryState(owner: Executor): Promise<Pick<ResourceState, 'problem' | 'warning'>> {
    const names = this.#auxiliariesOf(owner.name);
    const states = await Promise.all(names.map((name) => this.stateOf(name)));
    const first = (field: 'problem' | 'warning') => {
      const state = states.find((each) => each?.[field] !== undefined);
      return state && `${state.resource}: ${state[field]}`;
    };
    return { problem: first('problem'), warning: first('warning') };
  }

  /**
   * Warns if the desired spec's signature is no longer valid. This node keeps a version that it
   * runs, but a new node would reject it.
   */
  async #signatureWarning({ name, desired, stop }: Executor): Promise<string | undefined> {
    if (this.#host.kind.auxiliaries?.isOnlyForCurrentNodes?.(name)) return undefined;
    const { verifier } = this.#parts;
    const rejection = desired && (await verifier.rejection(desired));
    if (desired === undefined || rejection === undefined) return undefined;
    const effect = stop === undefined ? 'new nodes will not get it' : 'it cannot be started';
    return `${effect} until it is rolled out again: ${rejection.message}`;
  }

  /**
   * Describes how the installed version has drifted, or why the node does not have the desired
   * version yet.
   */
  async #problemOf(executor: Executor, isCurrent: boolean): Promise<string | undefined> {
    if (isCurrent) return executor.condition.damage();
    const { failureText, integrity, actual, condition } = executor;
    const obstacle = failureText ?? (await this.refusal(executor)) ?? executor.waitingFor;
    // Once a repair has begun, the damage is no longer what keeps the node behind.
    const isRepairing = failureText !== undefined || executor.isRunning;
    const damage = isRepairing ? undefined : integrity.findingFor(actual)?.damage;
    // The retry after a failure may have to wait too.
    const reasons = [condition.startProblem, damage, obstacle, failureText && executor.waitingFor];
    return reasons.filter((reason) => reason !== undefined).join('; ') || undefined;
  }

  /**
   * Asks a resource whether it accepts a rollout's spec. A refusal is temporary while the node is
   * about to get one of the resource's auxiliaries, such as its secrets.
   */
  async rejection(resource: ManagedResource, spec: VersionSpec): Promise<Rejection | undefined> {
    const unsupported = await resource.unsupported?.(spec, this.#host.self.name).catch(reasonOf);
    if (unsupported !== undefined) return rejected('unsupported', unsupported);
    const refusal = await resource.refuses(spec).catch(reasonOf);
    if (refusal === undefined) return undefined;
    for (const each of this.all) {
      if (ownerOf(this.#host.kind, each.name) !== spec.resource) continue;
      const isDue = each.desired !== undefined && !each.has(each.desired);
      if (isDue && (each.stateProblem ?? each.failure ?? (await this.refusal(each))) === undefined)
        return rejected('not-ready', refusal);
    }
    return rejected('refused', refusal);
  }

  /** Returns the reason that this node rejects the desired spec, such as a revoked key. */
  async refusal(executor: Executor): Promise<string | undefined> {
    const { name, desired } = executor;
    const resource = this.#host.resource(name);
    if (resource === undefined) return this.#host.whyMissing(name);
    const unknownAction = this.#unknownAction(executor);
    if (unknownAction !== undefined || desired === undefined) return unknownAction;
    return (
      (await executor.rejection(desired))?.message ??
      (await resource.unsupported?.(desired, this.#host.self.name).catch(reasonOf)) ??
      resource.refuses(desired).catch(reasonOf)
    );
  }
}

function stopProblemOf({ stop, failure }: Executor): string | undefined {
  return stop && failure && `it has not stopped: ${failure.error.message}`;
}
