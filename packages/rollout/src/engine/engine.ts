import { byCodePoint, reasonOf } from '@tserf/agent/experimental';
import { Coordinator, type CoordinatorParts } from '../coordinator/coordinator.js';
import { openSavedRollouts } from '../coordinator/saved-rollout.js';
import { SpecAntiEntropy } from '../desired-state/anti-entropy.js';
import { SpecStore } from '../desired-state/spec-store.js';
import { Verifier } from '../desired-state/verifier.js';
import { DryRuns } from '../dry-run/dry-runs.js';
import { Previews } from '../dry-run/previews.js';
import { openExecutorFiles } from '../executor/executor-files.js';
import { Executors } from '../executor/executors.js';
import { Target } from '../executor/target.js';
import { HistoryStore } from '../history/history-store.js';
import { isInMaintenance, type RolloutHost } from '../host/host.js';
import { activityOf } from '../node-plan/facts.js';
import { lagOf } from '../node-plan/lag.js';
import { ownerOf } from '../protocol/auxiliary.js';
import type { EngineRequests } from '../protocol/requests.js';
import { hasVersion, type VersionSpec } from '../protocol/spec.js';
import { missingFor } from '../reconciliation/first-release.js';
import { Reconciler } from '../reconciliation/reconciler.js';
import { Standby } from '../reconciliation/standby.js';
import { ResourceWarnings } from '../reconciliation/warnings.js';
import { type MessageHandlers, messageHandlers } from './messages.js';
import type { EngineParts } from './parts.js';
import { requestHandlers } from './requests.js';

/** Interval for writing specs that a full disk has kept in memory. */
const saveRetryMs = 5_000;

/**
 * The rollout engine on one node. It stores the desired state, applies changes to this node, and
 * coordinates the rollouts that start here. It treats content as opaque and leaves its handling to
 * `Resource`. The protocol is specified in docs/internals/protocol/rollouts.md.
 */
export class Engine {
  readonly parts: EngineParts;
  /** Handlers for messages from members, including this one. */
  readonly messages: MessageHandlers;
  /** Handlers for requests from this agent's clients. */
  readonly requests: EngineRequests;
  readonly #reconciler: Reconciler;
  readonly #standby: Standby;
  readonly #warnings: ResourceWarnings;

  static async open(host: RolloutHost): Promise<Engine> {
    const verifier = new Verifier(host);
    const store = await SpecStore.open(host, verifier);
    return new Engine({
      host,
      store,
      verifier,
      history: await HistoryStore.open(host),
      savedRollouts: await openSavedRollouts(host),
      antiEntropy: new SpecAntiEntropy(host, store),
      executors: new Executors(host, store, verifier, await openExecutorFiles(host)),
    });
  }

  private constructor(shared: CoordinatorParts & Pick<EngineParts, 'executors'>) {
    const { host, store, verifier, executors } = shared;
    const coordinator = new Coordinator(shared);
    this.parts = {
      ...shared,
      coordinator,
      target: new Target(shared),
      previews: new Previews(shared),
      dryRuns: new DryRuns(host, verifier, coordinator),
    };
    this.messages = messageHandlers(this.parts);
    this.requests = requestHandlers(this.parts);
    this.#reconciler = new Reconciler(shared);
    this.#standby = new Standby(shared);
    this.#warnings = new ResourceWarnings(shared);
    store.installed = () => executors.all.flatMap(({ actual }) => actual ?? []);
    store.onChange = () => {
      this.#standby.wake();
      this.#reconciler.wake();
      this.#warnings.wake();
    };
  }

  /**
   * Resumes work that a restart interrupted, and starts anti-entropy and reconciliation. Resolves
   * once the services are declared.
   */
  async start(): Promise<void> {
    const { host, store, executors, coordinator, antiEntropy } = this.parts;
    await this.#standby.prepare();
    await executors.start();
    await this.#recoverAuxiliaries();
    coordinator.resume();
    antiEntropy.start();
    const save = async () => void (await store.save());
    void host.supervise('saving specs', save, { wait: saveRetryMs });
    this.#reconciler.start();
    this.#standby.start();
    this.#warnings.start();
  }

  /**
   * All versions that this node knows: the committed ones, and those that it has recently applied or
   * coordinated.
   */
  get specs(): readonly VersionSpec[] {
    const { store, executors, coordinator } = this.parts;
    return [
      ...store.all.filter(hasVersion),
      ...executors.all.flatMap(({ specs }) => specs),
      ...coordinator.specs,
    ];
  }

  /** The names of all resources that this node knows, sorted. */
  get resources(): readonly string[] {
    const { store, executors, coordinator } = this.parts;
    const names = [
      ...store.resources,
      ...coordinator.rollouts.map(({ resource }) => resource),
      ...executors.all.map(({ name }) => name),
    ];
    return [...new Set(names)].sort(byCodePoint);
  }

  /** Called when members have joined, left, failed or changed their tags. */
  membersChanged(joined: readonly string[]): void {
    if (joined.length > 0) this.parts.antiEntropy.membersJoined(joined);
    this.#standby.wake();
  }

  /**
   * Called when this node's configuration has changed. Picks up any new resources, and retries
   * earlier failures since the change may have fixed them.
   */
  async configured(): Promise<void> {
    const { executors } = this.parts;
    await executors.observeIdle();
    await executors.publish();
    this.#reconciler.retry();
    this.#warnings.refresh();
  }

  /**
   * Called after a reload that has changed nothing. The hook of any resource may have caused it, and
   * must not run again that way if it fails.
   */
  async reloaded(): Promise<void> {
    const results = await Promise.all(this.parts.executors.all.map((each) => each.taskSucceeds()));
    if (results.every(Boolean) && !this.#reconciler.hasJustFailed) this.#reconciler.refresh();
  }

  /**
   * Describes anything that this plugin still has to install on this node before the service can
   * start for the first time. Never rejects.
   */
  missingFor(service: string): Promise<string | undefined> {
    return missingFor(this.parts, service).catch(reasonOf);
  }

  /** See `Rollouts.standing`. */
  standing(resource: string): 'current' | 'behind' | 'unsettled' | 'stopped' {
    const { host, executors } = this.parts;
    const facts = executors.find(resource)?.facts;
    if (facts?.specs.stop !== undefined) return 'stopped';
    // A node stays unconfirmed throughout its maintenance, although it keeps reconciling.
    if (!executors.standby.isConfirmed && !isInMaintenance(host, host.self.name))
      return 'unsettled';
    if (facts === undefined || activityOf(facts) !== 'idle') return 'unsettled';
    return lagOf(facts) === undefined ? 'current' : 'behind';
  }

  /** Reapplies the current specs of stale resources. */
  refresh(): void {
    this.#reconciler.refresh();
  }

  /**
   * Call this after aborting the host's signal. Resolves once no step is running and a clean
   * shutdown has been recorded.
   */
  async stop(): Promise<void> {
    await Promise.all(this.parts.executors.all.map((executor) => executor.close()));
  }

  /**
   * If all members lose their specs, an operator can roll a release out again, but may have no copy of
   * its secrets. The journal has their spec, with its commit.
   */
  async #recoverAuxiliaries(): Promise<void> {
    const { host, store } = this.parts;
    if (store.problem !== undefined) return;
    const auxiliaries = store.installed().filter(({ resource }) => ownerOf(host.kind, resource));
    await store.learn(auxiliaries.flatMap(({ envelope }) => (envelope.commit ? envelope : [])));
  }
}
