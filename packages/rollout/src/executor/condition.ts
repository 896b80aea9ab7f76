import { reasonOf, type ServiceAvailability, type ServiceStop } from '@tserf/agent/experimental';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import { type ManagedService, orTimeout, type RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import type { Spec, SpecOf } from '../protocol/spec.js';
import type { ResourceHealth } from '../resource/resource.js';
import { hasTraffic } from '../switching/change-machine.js';
import { failingCompanion } from '../switching/companions.js';
import type { ChangeJournal } from '../switching/journal.js';
import type { ResourceChanger } from '../switching/resource-changer.js';
import type { Integrity } from './integrity.js';
import { withRestartRemedy } from './restart-remedy.js';

/**
 * How long a reply to another member may wait for a health check. If the check takes longer, its
 * result is used in the next reply.
 */
const checkWaitMs = 1_500;

/**
 * `switching` is the part of a change during which the service is unavailable, from the drain until
 * the first successful check.
 */
export type Activity = 'idle' | 'changing' | 'switching';

export interface ConditionParts {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly verifier: Verifier;
  /** Describes an auxiliary resource or a stop that this node has rejected because of its signer. */
  rejectedPrerequisite(owner: string, rollout: Spec | undefined): string | undefined;
  /** Updates the condition of a resource's owner, if it is an auxiliary resource. */
  updateOwner(resource: string): Promise<void>;
}

/**
 * The state of one resource's service on this node. The `drain` tag is derived from it and never
 * set directly.
 */
export class Condition {
  activity: Activity = 'idle';
  /** Whether there was nothing to serve as of the last `update`. */
  isEmpty = false;
  /** Whether a release was due for a restart, such as for new secrets, as of the last `update`. */
  isStale = false;
  /** A service that is being stopped or removed already counts as empty, so its drain is no outage. */
  isEmptying = false;
  readonly #name: string;
  readonly #parts: ConditionParts;
  readonly #host: RolloutHost;
  readonly #journal: ChangeJournal;
  readonly #changer: Pick<ResourceChanger, 'isUnhealthy' | 'downtime' | 'spare'>;
  readonly #integrity: Integrity;
  #checking: Promise<void> | undefined;
  /** The result of the last local check. */
  #problem: string | undefined;
  /** The last stop that `update` has seen. */
  #described: { readonly id: string; readonly stop: ServiceStop } | undefined;

  constructor(
    name: string,
    parts: ConditionParts,
    journal: ChangeJournal,
    changer: ResourceChanger,
    integrity: Integrity,
  ) {
    this.#name = name;
    this.#parts = parts;
    this.#host = parts.host;
    this.#journal = journal;
    this.#changer = changer;
    this.#integrity = integrity;
  }

  /**
   * The service's availability according to the agent, across all plugins. Undefined if there is no
   * service.
   */
  get availability(): ServiceAvailability | undefined {
    const service = this.#resource?.service;
    return service === undefined
      ? undefined
      : this.#host.leases.availability(service)?.availability;
  }

  /** The spec that keeps the resource stopped on this node, if any. */
  get stop(): SpecOf<'stop'> | undefined {
    const stop = this.#parts.store.stopOf(this.#name);
    return stop && this.#resource?.stop && stop;
  }

  /**
   * Whether the service has nothing to serve because another resource is empty, for example because
   * the app that uses these files has no release yet. No health check can pass in that case.
   */
  get awaitsRelease(): boolean {
    return this.#resource?.isEmpty === undefined && this.availability === 'empty';
  }

  /**
   * This resource's contribution to the state of its service. See
   * docs/internals/protocol/rollouts.md, "Availability".
   */
  get service(): ManagedService | undefined {
    const resource = this.#resource;
    if (resource?.service === undefined) return undefined;
    const health = this.#health;
    const isSwitching = this.activity === 'switching' && resource.drainMs !== undefined;
    const isBroken = this.#changer.isUnhealthy && health !== undefined;
    const idle = this.isEmpty ? 'empty' : 'ready';
    const busy = this.isEmptying ? 'empty' : 'changing';
    const stop = this.#declaredStop;
    const hasVersion = resource.isEmpty && (!this.isEmpty || stop !== undefined);
    const isManaged = this.#parts.store.newest(this.#name) !== undefined;
    return {
      name: resource.service,
      condition: this.activity === 'idle' ? idle : busy,
      downtime: this.#changer.downtime.of(resource.service),
      isDrained: this.isEmpty || isSwitching || isBroken,
      isExpected: (this.isEmpty || stop !== undefined) && isManaged,
      stop,
      isStopping: stop !== undefined && !this.isEmpty,
      // Only a release sets the service's version. Files that the service merely reads are
      // versioned separately.
      version: hasVersion ? this.#visitedVersion : undefined,
      port: this.isEmpty || this.#mayHaveLeft(resource.port) ? undefined : resource.port,
      checks:
        health?.watch === undefined ? [] : [withRestartRemedy(health, this.#host, this.#name)],
    };
  }

  /** The services of the resource's companions. They get no requests, so they are never drained. */
  get companions(): ManagedService[] {
    const stop = this.#declaredStop;
    const condition = this.activity === 'idle' ? 'ready' : 'changing';
    const companions = ((stop ?? this.#health) && this.#resource?.companions) ?? [];
    return [...companions].map(([name, health]) => ({
      name,
      isDrained: false,
      downtime: this.#changer.downtime.of(name),
      version: this.#journal.actual?.version,
      ...(stop === undefined
        ? { condition, checks: [health] }
        : { condition: 'empty', isExpected: true, stop, isStopping: !this.isEmpty, checks: [] }),
    }));
  }

  /**
   * Describes what this node still lacks before the first release can start. Undefined
   * once there is a release.
   */
  async missingPrerequisite(rollout?: Spec): Promise<string | undefined> {
    const service = this.#resource?.service;
    if (!this.isEmpty || service === undefined) return undefined;
    const rejected = this.#parts.rejectedPrerequisite(this.#name, rollout);
    return rejected ?? this.#host.leases.prerequisites.missingFor(service);
  }

  /** Refreshes the state. Never rejects. */
  async update(): Promise<void> {
    const { stop } = this;
    if (stop !== undefined && stop.id !== this.#described?.id)
      this.#described = { id: stop.id, stop: await this.#parts.verifier.describeStop(stop) };
    const resource = this.#resource;
    const isEmpty = resource?.isEmpty ? await resource.isEmpty().catch(() => undefined) : false;
    this.isEmpty = isEmpty ?? (this.isEmpty || this.#journal.wasStopped);
    const release = resource?.isEmpty && this.#journal.actual;
    this.isStale = (release && (await resource?.isStale?.(release).catch(() => false))) ?? false;
    await this.#parts.updateOwner(this.#name);
    if (!this.#changer.isUnhealthy || this.activity !== 'idle') return;
    // After a failed rollback, keep the service drained until it either recovers or is marked with
    // the `down` tag, which also keeps it out of rotation.
    if (this.availability === 'down') this.#changer.isUnhealthy = false;
    else void this.#runCheck();
  }

  /**
   * Describes how the installed version has drifted, or why its service is down. Takes at most 1.5
   * seconds, plus however long the resource's `difference` hook takes.
   */
  async damage(): Promise<string | undefined> {
    const drift = await this.drift();
    if (drift !== undefined || this.activity !== 'idle') return drift;
    const service = this.#resource?.service;
    // A resource without a service is not monitored, so check it on demand.
    if (service === undefined) {
      const problem = await this.#check();
      return problem && `its health check is failing: ${problem}`;
    }
    const rejection = await this.#rejection();
    const report = this.#host.leases.availability(service);
    if (report?.availability === 'down') return `its service is down: ${report.reason}`;
    if (rejection !== undefined || this.companions.length === 0) return rejection;
    const checking = failingCompanion(this.#resource, this.#host.signal);
    return (await orTimeout(this.#host, checkWaitMs, checking))?.reason;
  }

  /** Describes how the installed version or its settings differ from what they should be. */
  async drift(): Promise<string | undefined> {
    // The next start applies the current settings, and repairs the version.
    if (this.stop !== undefined) return undefined;
    const { actual } = this.#journal;
    const difference = actual && (await this.#resource?.difference?.(actual).catch(reasonOf));
    const damage = this.#integrity.findingFor(actual)?.damage;
    return this.startProblem ?? difference ?? damage ?? this.#changer.spare.problem;
  }

  /** Describes a rollback that could not start the installed version. No check can disprove it. */
  get startProblem(): string | undefined {
    const { actual, startFailure } = this.#journal;
    if (actual === undefined || startFailure === undefined) return undefined;
    return `the rollback did not finish, so the failed change may still be in effect: ${startFailure} (fix that, then roll out ${actual.version} again)`;
  }

  /** Why no load balancer confirmed a service that passes its check, when they were last asked. */
  get routingDoubt(): string | undefined {
    const service = this.#resource?.service;
    const report = service === undefined ? undefined : this.#host.leases.availability(service);
    const passes = report?.availability === 'serving' || report?.availability === 'drained';
    return passes ? report.reason : undefined;
  }

  /** Whether the installed version has no drift, and passes its checks and the load balancers' now. */
  async isIntact(): Promise<boolean> {
    await this.#integrity.settled();
    if ((await this.drift()) !== undefined) return false;
    await this.#runCheck();
    const companion = await failingCompanion(this.#resource, this.#host.signal);
    return (this.#problem ?? companion ?? (await this.#rejection())) === undefined;
  }

  /** A change gives its version the visitors before it counts as installed. */
  get #visitedVersion(): string | undefined {
    const { actual, pending } = this.#journal;
    return (pending && hasTraffic(pending) ? pending.spec : actual)?.version;
  }

  /** A stop is announced only while it is in effect, or about to be. */
  get #declaredStop(): ServiceStop | undefined {
    const isDown = this.activity === 'idle' ? this.isEmpty : this.isEmptying;
    return isDown && this.stop !== undefined ? this.#described?.stop : undefined;
  }

  /** After a switch back that could not be recorded, nothing may listen on the recorded port. */
  #mayHaveLeft(port: number | undefined): boolean {
    const { isOutdated, pending } = this.#journal;
    if (!isOutdated || pending?.mode !== 'overlap') return false;
    return pending.course.direction === 'back' && port === pending.ports.from;
  }

  /** Why a load balancer rejects the service right now, if one does. */
  async #rejection(): Promise<string | undefined> {
    const service = this.#resource?.service;
    if (service === undefined || this.isEmpty) return undefined;
    const { state, reason } = await this.#host.routing(service);
    return state === 'rejected' || state === 'unreachable' ? reason : undefined;
  }

  get #resource(): ManagedResource | undefined {
    return this.#host.resource(this.#name);
  }

  /**
   * The resource's health check, or undefined while there is nothing to check. A service is checked
   * no matter who installed it, because it would otherwise count as serving when it is dead.
   */
  get #health(): ResourceHealth | undefined {
    if (this.isEmpty || this.isEmptying || this.awaitsRelease) return undefined;
    const resource = this.#resource;
    const { actual, problem } = this.#journal;
    const isInstalled = actual !== undefined || problem !== undefined;
    return isInstalled || (resource?.service !== undefined && this.#isUnmanaged)
      ? resource?.health
      : undefined;
  }

  /**
   * Whether the resource exists without a spec, because it was adopted or forgotten. The check of
   * a file that has never existed says nothing about its service.
   */
  get #isUnmanaged(): boolean {
    const isForgotten = this.#parts.store.forgetFor(this.#host.self, this.#name) !== undefined;
    return isForgotten || this.#host.resources().includes(this.#name);
  }

  async #check(): Promise<string | undefined> {
    if (this.#health === undefined) return undefined;
    await orTimeout(this.#host, checkWaitMs, this.#runCheck());
    return this.#problem;
  }

  #runCheck(): Promise<void> {
    // A plugin may also throw synchronously, which must not leave `#checking` rejected for good.
    const check = async () => this.#health?.check(this.#host.signal);
    const run = async () => {
      this.#problem = await check().then(() => undefined, reasonOf);
      this.#checking = undefined;
      if (this.#problem === undefined && this.activity === 'idle')
        this.#changer.isUnhealthy = false;
    };
    this.#checking ??= run();
    return this.#checking;
  }
}

/**
 * Merges the contributions of resources that share a service. If several resources have the same
 * `watch` settings object, only one of their checks is kept.
 */
export function mergeServices(parts: readonly ManagedService[]): ManagedService[] {
  const byName = new Map<string, ManagedService>();
  for (const part of parts) {
    const known = byName.get(part.name) ?? part;
    const conditions = [known.condition, part.condition];
    const isNew = ({ watch }: ResourceHealth) => !known.checks.some((each) => each.watch === watch);
    byName.set(part.name, {
      name: part.name,
      condition:
        (['changing', 'empty'] as const).find((each) => conditions.includes(each)) ?? 'ready',
      isDrained: known.isDrained || part.isDrained,
      isExpected: known.isExpected || part.isExpected,
      stop: known.stop ?? part.stop,
      isStopping: known.isStopping || part.isStopping,
      startedMs: known.startedMs ?? part.startedMs,
      isBuilding: known.isBuilding || part.isBuilding,
      version: known.version ?? part.version,
      downtime: known.downtime ?? part.downtime,
      port: known.port ?? part.port,
      checks: [...known.checks, ...part.checks.filter(isNew)],
    });
  }
  return [...byName.values()];
}
