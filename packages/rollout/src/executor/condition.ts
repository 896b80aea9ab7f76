import { reasonOf, type ServiceAvailability } from '@tserf/agent/experimental';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { Verifier } from '../desired-state/verifier.js';
import { orTimeout, type RolloutHost } from '../host/host.js';
import type { ManagedResource } from '../host/managed-resource.js';
import { type RejectedVersion, rejectedPrerequisite } from '../node-plan/activation.js';
import { type Declaration, declarationOf, isChecked } from '../node-plan/declaration.js';
import { activityOf, type Facts, type Observation } from '../node-plan/facts.js';
import { startProblemOf } from '../node-plan/status.js';
import { ownerOf } from '../protocol/auxiliary.js';
import type { Spec } from '../protocol/spec.js';
import type { ResourceHealth } from '../resource/resource.js';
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

interface ConditionParts {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly verifier: Verifier;
  readonly journal: ChangeJournal;
  readonly changer: ResourceChanger;
  readonly integrity: Integrity;
  facts(): Facts;
  /** Observes the resource's owner, if it is an auxiliary resource. */
  observeOwner(): Promise<void>;
}

/** Asks one resource, its checks and the agent how it is doing. It decides nothing. */
export class Condition {
  readonly #name: string;
  readonly #parts: ConditionParts;
  readonly #host: RolloutHost;
  #observed: Observation = { isEmpty: false, isStale: false, stop: undefined };
  /** The numbers of the last observation that has begun, and of the one in `#observed`. */
  readonly #turns = { begun: 0, shown: 0 };
  #checking: Promise<void> | undefined;
  /** The result of the last local check. */
  #problem: string | undefined;

  constructor(name: string, parts: ConditionParts) {
    this.#name = name;
    this.#parts = parts;
    this.#host = parts.host;
  }

  get isObserved(): boolean {
    return this.#turns.begun > 0;
  }

  get observed(): Observation {
    return this.#observed;
  }

  /**
   * The service's availability according to the agent, across all plugins. Undefined if there is no
   * service.
   */
  get availability(): ServiceAvailability | undefined {
    return this.#report?.availability;
  }

  /**
   * Whether the service has nothing to serve because another resource is empty, for example because
   * the app that uses these files has no release yet.
   */
  get awaitsRelease(): boolean {
    return this.#resource?.isEmpty === undefined && this.availability === 'empty';
  }

  /** A version of one of this resource's auxiliaries that the node has rejected. */
  get rejectedAuxiliary(): RejectedVersion {
    const { kind } = this.#host;
    return this.#parts.store.rejectedVersion((name) => ownerOf(kind, name) === this.#name);
  }

  /** Why no load balancer confirmed a service that passes its check, when they were last asked. */
  get routingDoubt(): string | undefined {
    const report = this.#report;
    const passes = report?.availability === 'serving' || report?.availability === 'drained';
    return passes ? report.reason : undefined;
  }

  /** Throws if a getter of the resource does. */
  declaration(facts: Facts): Declaration {
    const resource = this.#resource;
    const health = this.#healthOf(facts);
    return declarationOf(facts, {
      name: resource?.service,
      drains: () => resource?.drainMs !== undefined,
      port: () => resource?.port,
      health: health && withRestartRemedy(health, this.#host, this.#name),
      companions: () => resource?.companions ?? new Map(),
      downtimeOf: (service) => this.#parts.changer.downtime.of(service),
    });
  }

  /** Renews `observed`. */
  async observe(): Promise<void> {
    const { journal, changer, facts } = this.#parts;
    const turn = ++this.#turns.begun;
    const resource = this.#resource;
    const stop = await this.#describeStop();
    let doubt: string | undefined;
    const ask = (whether: string, answer: Promise<boolean | undefined> | undefined) =>
      answer?.catch((error) => {
        doubt ??= `cannot tell whether ${whether}: ${reasonOf(error)}`;
        return undefined;
      });
    const isEmpty = resource?.isEmpty ? await ask('it is installed', resource.isEmpty()) : false;
    const release = resource?.isEmpty && journal.actual;
    const isStale = release && (await ask('it needs a restart', resource?.isStale?.(release)));
    // A slow answer from before a change must not replace one from after it.
    if (turn > this.#turns.shown) {
      this.#turns.shown = turn;
      const wasEmpty = this.#observed.isEmpty || journal.wasStopped;
      this.#observed = { isEmpty: isEmpty ?? wasEmpty, isStale: isStale ?? false, doubt, stop };
    }
    await this.#parts.observeOwner();
    if (!changer.isUnhealthy || activityOf(facts()) !== 'idle') return;
    // The `down` tag also keeps the service out of rotation.
    if (this.availability === 'down') changer.noteVerdict();
    else void this.#runCheck();
  }

  /**
   * Describes what this node still lacks before the first release can start. Undefined once there is
   * a release.
   */
  async missingPrerequisite(rollout?: Spec): Promise<string | undefined> {
    const service = this.#resource?.service;
    if (!this.#observed.isEmpty || service === undefined) return undefined;
    const rejected = rejectedPrerequisite(this.#parts.facts(), this.rejectedAuxiliary, rollout);
    return rejected ?? this.#host.leases.prerequisites.missingFor(service);
  }

  /**
   * Describes how the installed version has drifted, or why its service is down. Takes at most 1.5
   * seconds, plus however long the resource's `difference` hook takes.
   */
  async damage(): Promise<string | undefined> {
    const drift = await this.drift();
    if (drift !== undefined || activityOf(this.#parts.facts()) !== 'idle') return drift;
    // A resource without a service is not monitored, so check it on demand.
    if (this.#resource?.service === undefined) {
      const problem = await this.#check();
      return problem && `its health check is failing: ${problem}`;
    }
    const rejection = await this.#rejection();
    const report = this.#report;
    if (report?.availability === 'down') return `its service is down: ${report.reason}`;
    if (rejection !== undefined || !this.#resource?.companions?.size) return rejection;
    if (this.#healthOf(this.#parts.facts()) === undefined) return undefined;
    const checking = failingCompanion(this.#resource, this.#host.signal);
    return (await orTimeout(this.#host, checkWaitMs, checking))?.reason;
  }

  /** Describes how the installed version or its settings differ from what they should be. */
  async drift(): Promise<string | undefined> {
    const { specs, journal } = this.#parts.facts();
    // The next start applies the current settings, and repairs the version.
    if (specs.stop !== undefined) return undefined;
    const { actual } = journal;
    const difference = actual && (await this.#resource?.difference?.(actual).catch(reasonOf));
    const facts = this.#parts.facts();
    const { spare } = this.#parts.changer;
    return startProblemOf(facts) ?? difference ?? facts.damage?.damage ?? spare.problem;
  }

  /** Whether the installed version has no drift, and passes its checks and the load balancers' now. */
  async isIntact(): Promise<boolean> {
    await this.#parts.integrity.settled();
    if ((await this.drift()) !== undefined) return false;
    await this.#runCheck();
    const companion = await failingCompanion(this.#resource, this.#host.signal);
    return (this.#problem ?? companion ?? (await this.#rejection())) === undefined;
  }

  get #resource(): ManagedResource | undefined {
    return this.#host.resource(this.#name);
  }

  get #report() {
    const service = this.#resource?.service;
    return service === undefined ? undefined : this.#host.leases.availability(service);
  }

  async #describeStop(): Promise<Observation['stop']> {
    const stop = this.#parts.store.stopOf(this.#name);
    if (stop === undefined || stop.id === this.#observed.stop?.id) return this.#observed.stop;
    return { id: stop.id, ...(await this.#parts.verifier.describeStop(stop)) };
  }

  /** Why a load balancer rejects the service right now, if one does. */
  async #rejection(): Promise<string | undefined> {
    const service = this.#resource?.service;
    if (service === undefined || this.#observed.isEmpty) return undefined;
    const { state, reason } = await this.#host.routing(service);
    return state === 'rejected' || state === 'unreachable' ? reason : undefined;
  }

  /** The resource's health check, or undefined while there is nothing to check. */
  #healthOf(facts: Facts): ResourceHealth | undefined {
    const resource = this.#resource;
    const around = {
      hasService: resource?.service !== undefined,
      awaitsRelease: this.awaitsRelease,
      isListed: () => this.#host.resources().includes(this.#name),
      isJournalUnreadable: this.#parts.journal.problem !== undefined,
    };
    return isChecked(facts, around) ? resource?.health : undefined;
  }

  async #check(): Promise<string | undefined> {
    if (this.#healthOf(this.#parts.facts()) === undefined) return undefined;
    await orTimeout(this.#host, checkWaitMs, this.#runCheck());
    return this.#problem;
  }

  #runCheck(): Promise<void> {
    const { changer, facts } = this.#parts;
    // A plugin may also throw synchronously, which must not leave `#checking` rejected for good.
    const check = async () => this.#healthOf(facts())?.check(this.#host.signal);
    const run = async () => {
      this.#problem = await check().then(() => undefined, reasonOf);
      this.#checking = undefined;
      if (this.#problem === undefined && activityOf(facts()) === 'idle') changer.noteVerdict();
    };
    this.#checking ??= run();
    return this.#checking;
  }
}
