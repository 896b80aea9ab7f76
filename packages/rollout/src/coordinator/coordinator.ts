import type { LeaseHolder } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { commandLifetimeMs } from '@tserf/signing';
import type { SpecAntiEntropy } from '../desired-state/anti-entropy.js';
import type { Verifier } from '../desired-state/verifier.js';
import type { HistoryStore } from '../history/history-store.js';
import { inBackground, liveNames, type RolloutHost, shuffled } from '../host/host.js';
import type { Envelope } from '../protocol/envelope.js';
import { envelopeLimitBytes, jsonBytes, sampleOf } from '../protocol/limits.js';
import { compare } from '../protocol/precedence.js';
import type { Progress } from '../protocol/progress.js';
import { readRolloutSpec, readSpec } from '../protocol/read-spec.js';
import type { Change, StartReply, Turn } from '../protocol/requests.js';
import type { RollbackProposal } from '../protocol/rollback.js';
import { RolloutKey } from '../protocol/rollout-key.js';
import {
  hasVersion,
  isForAll,
  isRolledOut,
  type RolloutSpec,
  type Spec,
  type VersionSpec,
} from '../protocol/spec.js';
import { type Census, CensusTaker } from './census.js';
import { holderOf } from './descriptions.js';
import { Drafts } from './drafts.js';
import { fingerprintOf, type Intent, intentOf } from './intent.js';
import { planMigration } from './migration.js';
import { Queue } from './queue.js';
import { Rollout, type RolloutParts } from './rollout.js';
import { LeaseHeldError } from './rollout-error.js';
import { Roster } from './roster.js';

/**
 * Number of finished rollouts retained for the dashboard and for clients that are following them.
 */
const finishedLimit = 20;

/** Maximum number of members to ask for specs when this agent knows nothing about a resource. */
const searchLimit = 200;

export interface CoordinatorParts extends RolloutParts {
  readonly verifier: Verifier;
  readonly history: HistoryStore;
  readonly antiEntropy: SpecAntiEntropy;
}

/**
 * Starts and tracks the rollouts requested by this agent's clients. Error messages are shown to the
 * operator.
 */
export class Coordinator {
  readonly census: CensusTaker;
  readonly drafts: Drafts;
  readonly #parts: CoordinatorParts;
  readonly #host: RolloutHost;
  readonly #queue: Queue;
  readonly #running = new Map<string, Rollout>();
  /** Recently finished rollouts, oldest first. */
  #finished: readonly Progress[] = [];

  constructor(parts: CoordinatorParts) {
    this.census = new CensusTaker(parts.host, parts.store, parts.antiEntropy);
    this.#parts = parts;
    this.#host = parts.host;
    this.drafts = new Drafts(parts.host, parts.store, parts.verifier);
    this.#queue = new Queue(parts.host);
  }

  /** Resumes rollouts that were interrupted by an agent restart. */
  resume(): void {
    const { host, savedRollouts, verifier } = this.#parts;
    for (const { value: saved } of savedRollouts.files) {
      const spec = readRolloutSpec(saved?.envelope);
      if (saved === undefined || spec === undefined) continue;
      const rollout = new Rollout(this.#parts, spec, saved);
      const obstacle = verifier.unsupported(spec)?.message;
      this.#launch(rollout, rollout.resume(host.clockMs() - saved.savedMs, obstacle));
    }
  }

  /**
   * This coordinator's recent rollouts, finished ones first, followed by those that are still
   * running.
   */
  get rollouts(): readonly Progress[] {
    return [...this.#finished, ...[...this.#running.values()].map(({ progress }) => progress)];
  }

  /** The updates and rollbacks among `rollouts`. */
  get specs(): readonly VersionSpec[] {
    const all = [...this.#finished, ...this.#running.values()];
    return all.flatMap(({ spec }) => (hasVersion(spec) ? spec : []));
  }

  running(id: string): Rollout | undefined {
    return this.#running.get(id);
  }

  progress(id: string): Progress | undefined {
    return this.#running.get(id)?.progress ?? this.#finished.findLast((each) => each.id === id);
  }

  /**
   * Reports whether it is the client's turn to sign its spec. If not, and the client has a
   * `ticket`, it keeps its position in the queue while it waits.
   */
  async turn(change: Change, by: string, ticket: string | undefined): Promise<Turn> {
    try {
      if (hasVersion(change) && change.starts && !isForAll(change))
        throw new TserfError('INVALID', 'a change that starts a resource must be for all nodes');
      await this.#requireState(change.resource);
      const behind = await this.#queue.ahead(ticket);
      if (behind !== undefined) return await this.#waiting(behind, change, ticket);
      if (change.type === 'rollback' || change.type === 'start')
        await this.#requireVersion(change.resource);
      const intent = intentOf(change);
      const census = await this.census.take(intent);
      const blocker = await this.#blocker(census, intent, by, ticket);
      if (blocker !== undefined) return await this.#waiting(blocker, change, ticket);
      const refusal = await this.#refusal(change, census);
      if (refusal !== undefined) {
        this.#queue.leave(ticket);
        return refusal;
      }
      const needsAll = change.type === 'rollback' && !isForAll(change);
      const relevant = needsAll ? await this.census.take({ ...intent, to: {} }) : census;
      return { status: 'ready', draft: await this.drafts.draft(change, relevant) };
    } catch (error) {
      this.#queue.leave(ticket);
      throw error;
    }
  }

  /** Finds the version for a rollback that names none. */
  async proposeRollback(resource: string, to: RolloutSpec['to']): Promise<RollbackProposal> {
    await this.#requireVersion(resource);
    const census = await this.census.take({ type: 'rollback', resource, to: {} });
    const holder = census.ahead[0]?.holder;
    const running = holder && (await this.#progressOf(holder));
    // The operator most likely wants to undo that rollout, not the one before it.
    if (running?.resource === resource && running.action === 'update') {
      const cancel = `tserf ${this.#host.kind.command} cancel ${resource}`;
      throw new TserfError(
        'BUSY',
        `${holder?.description} is in progress: undo it with "${cancel}", or wait for it to finish and repeat this command`,
      );
    }
    return (await this.drafts.rollback({ resource, to }, census)).proposal;
  }

  /** Acquires the leases for a spec, and runs its rollout in the background. */
  async start(envelope: Envelope, privateKey: string, ticket?: string): Promise<StartReply> {
    const host = this.#host;
    let staysQueued = false;
    try {
      const spec = await this.verified(envelope);
      if (!isRolledOut(spec)) throw new TserfError('INVALID', 'the spec needs no rollout');
      if (new RolloutKey(privateKey).publicKey !== spec.rolloutKey)
        throw new TserfError('INVALID', 'the key does not match the spec');
      if (this.progress(spec.id) !== undefined)
        throw new TserfError('DENIED', 'the command has already been used');
      const census = await this.census.take(spec);
      const rollout = new Rollout(this.#parts, spec, {
        envelope,
        privateKey,
        by: await this.#parts.verifier.signerOf(spec),
        replaces: this.drafts.replacedBy(spec, census),
        beganMs: host.clockMs(),
        services: [...census.scope.services],
        unknown: sampleOf(census.unknown),
        nodes: Roster.recordsOf(census),
        stage: 'admitting',
        migration: planMigration(spec, census),
        isFirstRelease: false,
        sources: [],
        isPromoted: false,
        restarts: 0,
      });
      staysQueued = true;
      if (!(await rollout.acquireLeases(() => this.#isCurrent(spec, census))))
        return { status: 'outdated' };
      staysQueued = false;
      this.#launch(rollout, Promise.resolve());
      return { status: 'started', rollout: spec.id, coordinator: host.self.name };
    } catch (error) {
      staysQueued = error instanceof LeaseHeldError;
      if (error instanceof LeaseHeldError) return { status: 'waiting', behind: error.holder };
      throw error;
    } finally {
      if (!staysQueued) this.#queue.leave(ticket);
    }
  }

  /**
   * Parses and verifies a client's new spec. Each target verifies the spec again later, but
   * checking it here keeps an invalid spec from acquiring leases on the targets.
   */
  async verified(envelope: Envelope): Promise<Spec> {
    const { host, verifier } = this.#parts;
    if (jsonBytes(envelope) > envelopeLimitBytes)
      throw new TserfError('TOO_LARGE', `the spec is larger than ${envelopeLimitBytes} bytes`);
    const spec = readSpec(envelope);
    if (spec === undefined) throw new TserfError('INVALID', 'the command is malformed');
    await this.#requireState(spec.resource);
    const isSigned = envelope.spec.signature !== undefined;
    if (!isSigned && host.operators?.policy.signatures === 'require')
      throw new TserfError(
        'DENIED',
        'this cluster accepts only signed commands: use the command line',
      );
    const rejection = await verifier.actionRejection(spec);
    if (rejection !== undefined) {
      await verifier.record(spec, 'refused', rejection.message);
      throw new TserfError('DENIED', rejection.message);
    }
    if (isSigned && host.clockMs() - spec.atMs > commandLifetimeMs)
      throw new TserfError(
        'DENIED',
        'the command has expired (check the clocks of the agent and of the signer)',
      );
    return spec;
  }

  /**
   * Fetches the latest desired state from other members. This agent may be out of date because it
   * has just started, or because it is not a target and missed the last commit.
   */
  async catchUp(resource: string): Promise<void> {
    const { host, store, antiEntropy } = this.#parts;
    await this.requireSpecs();
    await antiEntropy.sync();
    if (store.allOf(resource).length > 0) return;
    await antiEntropy.compareWith(shuffled(host, liveNames(host)).slice(0, searchLimit));
  }

  /** Rejects if this node's specs are unreadable, and no member can restore them right now. */
  async requireSpecs(): Promise<void> {
    const { store, antiEntropy } = this.#parts;
    if (store.problem !== undefined) await antiEntropy.catchUp();
    store.assertReadable();
  }

  async #requireVersion(resource: string): Promise<void> {
    const { store } = this.#parts;
    await this.catchUp(resource);
    if (store.newest(resource) === undefined) throw store.noVersionError(resource);
  }

  async #requireState(resource: string): Promise<void> {
    await this.requireSpecs();
    this.#parts.store.migrations.assertReadable(resource);
  }

  /**
   * Checks that no other rollout committed between taking the census and acquiring the leases. One
   * check is enough, because no other rollout can commit while this one holds the leases.
   */
  async #isCurrent(spec: RolloutSpec, census: Census): Promise<boolean> {
    const targets = census.nodes.filter(({ role }) => role === 'target').map(({ name }) => name);
    await this.#parts.antiEntropy.compareWith(shuffled(this.#host, targets).slice(0, 3));
    return !(await this.drafts.isOutdated(spec, census));
  }

  async #refusal(change: Change, census: Census): Promise<Turn | undefined> {
    if (change.type === 'start') return undefined;
    const stop = await this.drafts.describeStop(change.resource);
    const starts = hasVersion(change) && change.starts;
    if (stop !== undefined && !starts) return { status: 'stopped', stop };
    return change.type === 'restart' && !census.hasRelease ? { status: 'no-release' } : undefined;
  }

  async #blocker(census: Census, intent: Intent, by: string, ticket: string | undefined) {
    const first = census.ahead.find(({ holder }) => holder.id !== ticket)?.holder;
    if (first === undefined || ticket === undefined) return first;
    const sinceMs = this.#host.clockMs();
    return this.#queue.enter(holderOf(this.#host, intent, { id: ticket, by, sinceMs }), census);
  }

  async #waiting(behind: LeaseHolder, change: Change, ticket: string | undefined): Promise<Turn> {
    // Never attach to a running restart. Something may have changed since it started, and the nodes
    // that it has already restarted would not pick up that change.
    if (change.type === 'restart') return { status: 'waiting', behind };
    const { id: rollout, coordinator, fingerprint } = behind;
    const isRepeated = fingerprint === fingerprintOf(this.#host, intentOf(change));
    if (!isRepeated || !(await this.#progressOf(behind))) return { status: 'waiting', behind };
    this.#queue.leave(ticket);
    return { status: 'running', rollout, coordinator };
  }

  /** Undefined unless the holder is running. It may be queued, or its coordinator may have died. */
  async #progressOf(holder: LeaseHolder): Promise<Progress | undefined> {
    const input = { rollout: holder.id, offset: 0 };
    const { reply } = await this.#host.ask(holder.coordinator, 'progress', input);
    return reply && (await this.#isRunning(reply, holder)) ? reply : undefined;
  }

  /**
   * Verifies that the lease holder is a real, running rollout. A lease can outlive its rollout, and
   * a malicious member could take a lease and then report a fake success.
   */
  async #isRunning(progress: Progress, { id, fingerprint }: LeaseHolder): Promise<boolean> {
    const { host, store, verifier } = this.#parts;
    const spec = readRolloutSpec(progress.spec.envelope);
    if (progress.end !== undefined || spec?.id !== id) return false;
    const newest = store.allOf(spec.resource).at(-1);
    if (newest !== undefined && compare(newest, spec) >= 0) return false;
    if (fingerprintOf(host, spec) !== fingerprint) return false;
    return (await verifier.rejection(spec)) === undefined;
  }

  #launch(rollout: Rollout, ready: Promise<void>): void {
    const { host, history } = this.#parts;
    const { id } = rollout.spec;
    const run = async () => {
      try {
        const entry = await ready
          .then(() => rollout.run())
          .catch((error) => rollout.abandon(error));
        host.announce(entry);
        await history.add(entry);
      } finally {
        this.#running.delete(id);
        this.#finished = [...this.#finished, rollout.progress].slice(-finishedLimit);
      }
    };
    this.#running.set(id, rollout);
    inBackground(host, run());
  }
}
