import { reasonOf } from '@tserf/agent/experimental';
import type { SpecAntiEntropy } from '../desired-state/anti-entropy.js';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import type { HistoryStore } from '../history/history-store.js';
import type { RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { type Declaration, mergeServices } from '../node-plan/declaration.js';
import { type Facts, failureOf, has } from '../node-plan/facts.js';
import { lagOf, type ServiceLag, worstLag } from '../node-plan/lag.js';
import {
  keepsStandby,
  needsStandby,
  nextStandby,
  noStandby,
  type StandbyEvent,
  type StandbyState,
  withStanding,
} from '../node-plan/standby.js';
import { rejected } from '../protocol/authorize.js';
import { ownerOf, restartedOwner } from '../protocol/auxiliary.js';
import type { Rejection } from '../protocol/messages.js';
import type { Spec, VersionSpec } from '../protocol/spec.js';
import { Executor, type ExecutorParts } from './executor.js';
import { type ExecutorFiles, savedResources } from './executor-files.js';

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
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #parts: Omit<ExecutorParts, 'publish'>;
  readonly #byName = new Map<string, Executor>();
  /** What each resource last declared. */
  readonly #declarations = new Map<string, Declaration>();
  #standby = noStandby;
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
      find: (resource) => this.find(resource),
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

  get standby(): StandbyState {
    return this.#standby;
  }

  /** Takes effect with the next `publish`. */
  changeStandby(event: StandbyEvent): void {
    this.#standby = nextStandby(this.#standby, event);
  }

  isOnStandby(resource: string): boolean {
    const service = this.serviceOf(resource);
    return service !== undefined && this.#standby.services.has(service);
  }

  /** What a resource has last declared, apart from its service's standby. */
  declarationOf(resource: string): Declaration | undefined {
    return this.#declarations.get(resource);
  }

  /** The service that a resource last declared. */
  serviceOf(resource: string): string | undefined {
    return this.#declarations.get(resource)?.service?.name;
  }

  /** The services that have something to serve, but not their desired state. */
  lags(all = this.all.map(({ facts }) => facts)): ReadonlyMap<string, ServiceLag> {
    const lags = new Map<string, ServiceLag>();
    for (const facts of all) {
      const lag = lagOf(facts);
      const { desired } = facts.specs;
      if (lag === undefined || desired === undefined) continue;
      const served = restartedOwner(this.#host.kind, desired) ?? facts.name;
      const service = this.serviceOf(served);
      if (service === undefined || this.find(served)?.condition.observed.isEmpty) continue;
      const { worst, resources = [] } = lags.get(service) ?? {};
      lags.set(service, { worst: worstLag(lag, worst), resources: [...resources, facts.name] });
    }
    return lags;
  }

  /** Call this before a spec from its coordinator is stored. See `StopFacts`. */
  noteAnnounced(spec: Spec | undefined): void {
    if (spec?.type === 'stop') this.find(spec.resource)?.own.noteAnnounced(spec);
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
    await this.observeIdle();
    for (const executor of executors) executor.start();
    await this.publish();
  }

  /** Opens the expected resources, and observes all that have no task to do that. */
  async observeIdle(): Promise<void> {
    this.openExpected();
    const idle = this.all.filter(({ isRunning }) => !isRunning);
    await Promise.all(idle.map(({ condition }) => condition.observe()));
  }

  /** Opens the expected resources, and observes those that have never been observed. */
  async observeNew(): Promise<void> {
    this.openExpected();
    const unseen = this.all.filter(({ condition }) => !condition.isObserved);
    await Promise.all(unseen.map(({ condition }) => condition.observe()));
  }

  /** Creates any missing executors for the resources that this node should have. */
  openExpected(): void {
    const host = this.#host;
    const isExpected = (resource: string) =>
      this.#store.desiredFor(host.self, resource) !== undefined &&
      host.resource(resource) !== undefined;
    const isNew = (resource: string) => !this.#byName.has(resource);
    const desired = this.#store.resources.filter((name) => isNew(name) && isExpected(name));
    const others = host.resources().filter(isNew);
    for (const name of [...others, ...desired]) this.open(name);
  }

  /**
   * Declares this plugin's services to the agent. A resource whose getters throw keeps its last
   * declaration. Resolves to those errors by resource, and never rejects.
   */
  async publish(): Promise<ReadonlyMap<string, unknown>> {
    const errors = new Map<string, unknown>();
    const all: Facts[] = [];
    for (const executor of this.all) {
      const { name } = executor;
      try {
        const { facts } = executor;
        all.push(facts);
        const declaration = executor.condition.declaration(facts);
        const service = needsStandby(facts, this.#declarations.get(name), declaration);
        if (service !== undefined) this.changeStandby({ type: 'drain', services: [service] });
        this.#declarations.set(name, declaration);
      } catch (error) {
        errors.set(name, error);
        if (this.#errors.has(name)) continue;
        const text = (error instanceof Error && error.stack) || reasonOf(error);
        for (const line of `${name}: ${text}`.split('\n')) this.#host.log.error(line);
      }
    }
    this.#errors = errors;
    const lags = this.lags(all);
    this.#endNeedlessStandby(all, lags);
    const declarations = [...this.#declarations.values()];
    const services = mergeServices([
      ...declarations.flatMap(({ service }) => service ?? []),
      ...declarations.flatMap(({ companions }) => companions),
    ]);
    await this.#host
      .declare(services.map((each) => withStanding(each, this.#standby, lags.get(each.name))))
      .catch((error) => this.#host.log.error(`cannot declare services: ${reasonOf(error)}`));
    return errors;
  }

  #endNeedlessStandby(all: readonly Facts[], lags: ReadonlyMap<string, ServiceLag>): void {
    if (!this.#standby.isConfirmed || this.#standby.services.size === 0) return;
    const kept = all.filter(keepsStandby).map(({ name }) => this.serviceOf(name));
    const services = [...this.#standby.services].filter(
      (service) => !lags.has(service) && !kept.includes(service),
    );
    this.changeStandby({ type: 'return', services });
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
      const { facts } = each;
      const { desired } = facts.specs;
      if (desired === undefined || has(facts, desired)) continue;
      if ((facts.stateProblem ?? failureOf(facts) ?? (await each.refusal())) === undefined)
        return rejected('not-ready', refusal);
    }
    return rejected('refused', refusal);
  }
}
