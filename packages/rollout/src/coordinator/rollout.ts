import { leaseTtlMs, reasonOf, renewMs, type Takedown } from '@tserf/agent/experimental';
import type { SpecStore } from '../desired-state/spec-store.js';
import type { RolloutHost } from '../host/host.js';
import { Wakeup } from '../host/wakeup.js';
import { scopeOf } from '../leases/keys.js';
import { rejected } from '../protocol/authorize.js';
import { auxiliaryTitle } from '../protocol/auxiliary.js';
import { noHolderText } from '../protocol/content.js';
import type { Envelope } from '../protocol/envelope.js';
import { type HistoryEntry, isInEffect } from '../protocol/history.js';
import { clipReason } from '../protocol/limits.js';
import { type Acknowledgment, sourcesLimit } from '../protocol/messages.js';
import type { Outcome, Progress } from '../protocol/progress.js';
import { RolloutKey } from '../protocol/rollout-key.js';
import { hasVersion, type RolloutSpec } from '../protocol/spec.js';
import { admissionFailure, failureOf, holderOf } from './descriptions.js';
import { foreseeDowntime } from './downtime.js';
import { Migration } from './migration.js';
import type { Participant } from './participant.js';
import {
  type Action,
  countMissingCanaries,
  decideStop,
  decideUndo,
  decideUpdate,
  fitsInBatch,
  isSpare,
  type Limits,
  limitsOf,
  overlaps,
  purposeOf,
  witnessesFor,
} from './plan.js';
import { entryOf, pausedUntilMsOf, progressOf, verdictOf } from './report.js';
import { RolloutError } from './rollout-error.js';
import { Roster } from './roster.js';
import type { SavedRollout, SavedRollouts } from './saved-rollout.js';
import { Round, watchIntervalMs } from './watch.js';

export interface RolloutParts {
  readonly host: RolloutHost;
  readonly store: SpecStore;
  readonly savedRollouts: SavedRollouts;
}

/** Maximum interval between two decisions. */
const decideMs = 500;

/**
 * Minimum interval between two decisions, per node. The interval grows with the cluster because
 * each decision scans all nodes.
 */
const restPerNodeMs = 0.05;

/**
 * Each agent restart advances the lease sequence numbers by this much, so that they exceed every
 * number used before the restart.
 */
const seqPerRestart = 1_000_000;

type State = Omit<SavedRollout, 'nodes' | 'migration' | 'savedMs'>;

/** Coordinates one rollout. See docs/internals/protocol/rollouts.md, "A rollout". */
export class Rollout {
  readonly spec: RolloutSpec;
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  readonly #savedRollouts: SavedRollouts;
  readonly #state: State;
  readonly #key: RolloutKey;
  readonly #roster: Roster;
  readonly #migration: Migration;
  readonly #wakeup: Wakeup;
  readonly #round = new Round();
  /**
   * The reason to stop, set by a participant or an operator. It is thrown before the next decision.
   */
  #stop: RolloutError | undefined;
  #quorumMs: number;
  #savedMs: number;
  #end: Progress['end'];

  constructor(
    { host, store, savedRollouts }: RolloutParts,
    spec: RolloutSpec,
    saved: Omit<SavedRollout, 'savedMs'>,
  ) {
    const { nodes, migration, ...state } = saved;
    this.spec = spec;
    this.#host = host;
    this.#store = store;
    this.#savedRollouts = savedRollouts;
    this.#state = state;
    this.#key = new RolloutKey(state.privateKey);
    this.#wakeup = new Wakeup(host);
    this.#quorumMs = host.nowMs();
    this.#savedMs = host.nowMs();
    const context = {
      host,
      spec,
      key: this.#key,
      scope: scopeOf(host, spec.resource, state.services),
      holder: {
        ...holderOf(host, spec, { id: spec.id, by: state.by, sinceMs: state.beganMs }),
        cancel: { command: host.kind.command, resource: spec.resource },
        get isPaused() {
          return pausedUntilMsOf(state) !== undefined;
        },
      },
      watchMs: watchIntervalMs(nodes.length),
      mayStart: (node: Participant) => this.#mayStart(node),
      mayHalt: async (node: Participant) =>
        (await this.#canSpare(node, 'restart')) &&
        fitsInBatch(this.#limits, node, this.#roster.all),
      isUndoing: () => state.stage === 'undoing' || this.#stop?.outcome.result === 'canceled',
      changed: () => this.#wakeup.notify(),
      interrupt: (error: RolloutError) => this.#stopWith(error),
      inBackground: (work: Promise<void>) =>
        void work.catch((error) => this.#stopWith(this.#unexpected(error))),
    };
    this.#roster = new Roster(context, nodes);
    const save = () => savedRollouts.file(spec.id).write(this.#snapshot());
    this.#migration = new Migration(
      { ...context, roster: this.#roster, migrations: store.migrations, save },
      migration,
    );
  }

  /**
   * Acquires the leases for a new rollout, and keeps them only if `confirm` then resolves to true.
   * See `Roster.acquire` for errors.
   */
  async acquireLeases(confirm: () => Promise<boolean>): Promise<boolean> {
    await this.#roster.acquire();
    let isKept = false;
    try {
      if (!(await confirm())) return false;
      await this.#save();
      isKept = true;
      return true;
    } finally {
      if (!isKept) await this.#roster.release();
    }
  }

  /**
   * Prepares a saved rollout for `run`, after the agent was down for `awayMs`.
   *
   * @param obstacle Why this agent cannot go on with the rollout, as after a downgrade.
   */
  async resume(awayMs: number, obstacle?: string): Promise<void> {
    this.#state.restarts += 1;
    await this.#save();
    if (awayMs > leaseTtlMs || obstacle !== undefined) {
      const reason = obstacle ?? 'the coordinator was down for so long that its leases expired';
      this.#stopWith(new RolloutError('interrupted', 'coordinator-restarted', reason));
    }
    for (const node of this.#roster.all) {
      const { token } = node.lease;
      if (token !== undefined) node.lease.resume(token, this.#state.restarts * seqPerRestart);
      if (this.#stop !== undefined) continue;
      node.startRenewing();
      node.run(this.#state.sources, { isRepeated: true });
    }
    if (this.#stop === undefined) this.#migration.resume(this.#state.sources);
  }

  /**
   * Resolves when the rollout has finished, regardless of its result. Call `abandon` if it rejects.
   */
  async run(): Promise<HistoryEntry> {
    const state = this.#state;
    try {
      if (state.stage === 'admitting') {
        await this.#admit();
        await this.#locateContent();
        await this.#enter('updating');
      }
      if (state.stage === 'updating') {
        await this.#update();
        await this.#enter('committing');
      }
    } catch (error) {
      state.outcome = this.#outcomeOf(error);
      await this.#enter('undoing');
    }
    // A restart changes no desired state, so it has nothing to commit or to undo.
    if (state.outcome === undefined)
      return this.spec.type === 'restart' ? this.#endUncommitted(this.#verdict) : this.#commit();
    if (state.outcome.result !== 'interrupted') await this.#undo();
    this.#migration.close();
    return this.#endUncommitted(state.outcome);
  }

  /**
   * Ends the rollout after `resume` or `run` has thrown. It only releases the leases, and the nodes
   * then reconcile to the desired state. Rejects if the plugin has stopped, so that the rollout can
   * be resumed.
   */
  async abandon(error: unknown): Promise<HistoryEntry> {
    for (const node of this.#roster.all) node.stop();
    const failure = this.#outcomeOf(error);
    this.#migration.close();
    const isCommitted = this.#store.allOf(this.spec.resource).some(({ id }) => id === this.spec.id);
    const outcome: Outcome = isCommitted
      ? { ...failure, result: 'incomplete', code: 'unconfirmed' }
      : failure;
    await this.#finish(outcome);
    return this.#entryOf(outcome);
  }

  get progress(): Progress {
    const end = this.#end;
    const spec = isInEffect(end?.result) ? { ...this.spec, envelope: this.#committed } : this.spec;
    const nodes = this.#roster.targets.flatMap(({ progress }) =>
      progress ? this.#migration.amend(progress) : [],
    );
    const migration = this.#migration.progress;
    return progressOf(spec, this.#state, {
      coordinator: this.#host.self.name,
      nodes,
      migration,
      end,
    });
  }

  async promote(): Promise<Acknowledgment> {
    if (this.#state.stage !== 'updating' || this.#state.pausedUntilMs === undefined)
      return rejected('not-paused', 'the rollout is not waiting to be promoted');
    this.#state.isPromoted = true;
    await this.#savePause();
    this.#wakeup.notify();
    return { status: 'ok' };
  }

  /** Undoes the rollout, unless it is already committing. */
  cancel(by: string): Acknowledgment {
    return this.#stopUndecided(new RolloutError('canceled', 'canceled', `canceled by ${by}`));
  }

  /** Stops the rollout without running any more steps, unless it is already committing. */
  unlock(by: string): Acknowledgment {
    return this.#stopUndecided(new RolloutError('interrupted', 'unlocked', `unlocked by ${by}`));
  }

  #stopUndecided(error: RolloutError): Acknowledgment {
    if (this.#state.stage === 'committing')
      return rejected('finished', 'the rollout has already succeeded');
    this.#stopWith(error);
    return { status: 'ok' };
  }

  async #admit(): Promise<void> {
    const roster = this.#roster;
    await roster.admit();
    this.#throwIfStopped();
    const failure = admissionFailure(roster, this.spec, this.#host);
    if (failure !== undefined) throw failure;
    this.#state.isFirstRelease = roster.all.every((node) =>
      this.#state.services.every((service) =>
        [undefined, 'empty', 'gone'].includes(node.availability(service)),
      ),
    );
  }

  async #locateContent(): Promise<void> {
    const fetching = this.#roster.inState('queued').map(({ name }) => name);
    const { spec } = this;
    if (fetching.length === 0 || !hasVersion(spec)) return;
    const search = await this.#host.locate(spec);
    if (search === undefined) return;
    if (search.holders.length === 0) {
      const reason = noHolderText(search, spec.version);
      throw new RolloutError('failed', 'content-unavailable', reason);
    }
    this.#state.sources = [...new Set([...search.holders, ...fetching])].slice(0, sourcesLimit);
  }

  /** Resolves when the spec can be committed. */
  async #update(): Promise<void> {
    for (;;) {
      await this.#roster.addNewServers();
      this.#throwIfStopped();
      const { error, isBusy } = this.#migration;
      if (error !== undefined) throw error;
      // `cancel` may arrive until the caller has entered the next stage.
      if (this.#hasQuorum() && !isBusy && (await this.#advance()) === 'commit')
        return this.#throwIfStopped();
      await this.#sleep();
    }
  }

  /** Makes one decision, and acts on it. */
  async #advance(): Promise<'commit' | undefined> {
    const roster = this.#roster;
    const decision = decideUpdate(this.#limits, roster.all);
    const nowMs = this.#host.nowMs();
    if (decision.type === 'fail') throw await failureOf(decision, roster, this.spec, this.#host);
    if (decision.type === 'pause') await this.#holdForPromotion();
    else if (this.#migration.precedes(decision.type))
      await this.#migration.advance(this.#state.sources);
    else if (decision.type === 'commit') {
      const holders = roster.inState('done', 'unchanged');
      if (!this.#round.collect('commit', holders, nowMs)) return undefined;
      if (holders.some(({ awaitsBalancer }) => awaitsBalancer)) {
        this.#round.close();
        return undefined;
      }
      for (const node of holders) node.noteTrouble();
      return 'commit';
    } else if (
      decision.type !== 'apply' ||
      this.#round.collect('apply', roster.inState('done'), nowMs)
    )
      await this.#perform(decision);
    return undefined;
  }

  async #undo(): Promise<void> {
    const allowDowntime = this.#limits.allowDowntime || this.#state.isFirstRelease;
    for (;;) {
      await this.#roster.addNewServers();
      if (this.#stop?.outcome.result === 'interrupted') return;
      const decision =
        this.spec.type === 'restart'
          ? decideStop(this.#limits, this.#roster.all)
          : decideUndo({ ...this.#limits, allowDowntime }, this.#roster.all);
      if (decision.type !== 'finish') await this.#perform(decision);
      else if (!this.#migration.isBusy) return;
      await this.#sleep();
    }
  }

  /**
   * Commits the spec. This is the point of no return: from here on, the spec is the desired state.
   */
  async #commit(): Promise<HistoryEntry> {
    const envelope = this.#committed;
    const verdict = this.#verdict;
    const entry = this.#entryOf(verdict);
    const [own] = await this.#store.learn([envelope]);
    const isConfirmed = await this.#roster.broadcast(
      (name) => this.#host.ask(name, 'commit', { envelope, entry }),
      { needsQuorum: true },
    );
    if (isConfirmed) {
      await this.#finish(verdict);
      return entry;
    }
    // The commit can still be rejected, for example if the operator's key was revoked during the
    // rollout.
    if (own?.status === 'rejected' && own.code !== 'not-saved') {
      const reason = `the commit was rejected: ${own.message}`;
      return this.#endUncommitted(new RolloutError('interrupted', 'rejected', reason).outcome);
    }
    const reason =
      own?.status === 'rejected'
        ? clipReason(
            `the commit is not on disk yet, so a restart of the agent may undo it: ${own.message}`,
          )
        : 'most targets have not confirmed the commit; they will store it once they are reachable and have disk space';
    const outcome: Outcome = { result: 'incomplete', code: 'unconfirmed', reason };
    // Some targets may have stored the first entry.
    const corrected = { envelope, entry: this.#entryOf(outcome) };
    await this.#roster.broadcast((name) => this.#host.ask(name, 'commit', corrected), {
      needsQuorum: false,
    });
    await this.#finish(outcome);
    return corrected.entry;
  }

  async #endUncommitted(outcome: Outcome): Promise<HistoryEntry> {
    const { resource, id: rollout } = this.spec;
    const proof = this.#key.prove(rollout, { type: 'abort' });
    const entry = this.#entryOf(outcome);
    await this.#roster.broadcast(
      (name) => this.#host.ask(name, 'abort', { resource, rollout, proof, entry }),
      { needsQuorum: false },
    );
    await this.#finish(outcome);
    return entry;
  }

  async #finish(outcome: Outcome): Promise<void> {
    await Promise.all([this.#roster.release(), this.#deleteRecord()]);
    this.#end = { ...outcome, atMs: this.#host.clockMs() };
  }

  async #perform(action: Action): Promise<void> {
    if (action.type === 'wait') return;
    const nodes = this.#roster.named(action.nodes);
    if (action.type === 'refresh') {
      for (const node of nodes) node.refresh();
      return;
    }
    this.#round.close();
    if (action.type === 'blame') {
      for (const node of nodes) node.blame();
      this.#wakeup.notify();
      return this.#save();
    }
    const isUnproven = countMissingCanaries(this.#limits, this.#roster.all) > 0;
    for (const node of nodes) {
      if (action.type === 'apply') node.isCanary = isUnproven;
      node.begin(action.type);
    }
    // A slow load balancer may yet respond while the node prepares.
    this.#noteDowntime(
      nodes.filter(({ impact }) => action.type !== 'prepare' || impact?.type !== 'slow-balancer'),
    );
    // Persist before notifying the nodes, so that a restarted coordinator knows which of them may
    // be out of service.
    if (action.type !== 'prepare') await this.#save();
    for (const node of nodes) node.run(this.#state.sources);
  }

  #noteDowntime(nodes: readonly Participant[]): void {
    if (this.#state.stage === 'updating')
      this.#state.downtime ??= foreseeDowntime(this.#limits, nodes, this.#roster.all);
  }

  async #mayStart(node: Participant): Promise<boolean> {
    if (!overlaps(node) && !(await this.#canSpare(node, purposeOf(node)))) return false;
    this.#noteDowntime([node]);
    return true;
  }

  async #canSpare(node: Participant, purpose: Takedown['purpose']): Promise<boolean> {
    const { stage, isFirstRelease } = this.#state;
    if (this.#limits.allowDowntime || (stage === 'undoing' && isFirstRelease)) return true;
    await Promise.all(witnessesFor(node, this.#roster.all).map((each) => each.keepLease()));
    return isSpare(node, this.#roster.all, purpose);
  }

  async #holdForPromotion(): Promise<void> {
    const nowMs = this.#host.clockMs();
    if (this.#state.pausedUntilMs === undefined) {
      this.#state.pausedUntilMs = nowMs + (this.spec.plan.pauseMs ?? 0);
      await this.#savePause();
    } else if (nowMs >= this.#state.pausedUntilMs)
      throw new RolloutError('canceled', 'pause-expired', 'it was not promoted in time');
  }

  /** Records the start or end of a pause, and renews the leases so that the status shows it. */
  async #savePause(): Promise<void> {
    await this.#save();
    for (const node of this.#roster.all) node.refresh();
  }

  /**
   * Whether enough targets are still responding. If not, this coordinator is probably on the
   * minority side of a partition.
   */
  #hasQuorum(): boolean {
    const nowMs = this.#host.nowMs();
    const { hasQuorum } = this.#roster;
    if (hasQuorum) this.#quorumMs = nowMs;
    else if (nowMs - this.#quorumMs > leaseTtlMs)
      throw new RolloutError('interrupted', 'no-quorum', 'most targets have stopped responding');
    return hasQuorum;
  }

  get #verdict(): Outcome {
    return verdictOf(
      this.#roster.targets.flatMap(({ progress, leftover, isUnconfirmed }) =>
        progress ? { ...this.#migration.amend(progress), leftover, isUnconfirmed } : [],
      ),
    );
  }

  get #committed(): Envelope {
    return { ...this.spec.envelope, commit: this.#key.prove(this.spec.id, { type: 'commit' }) };
  }

  get #limits(): Limits {
    const leased = this.#roster.targets.filter(({ wasGone }) => !wasGone);
    return limitsOf(this.spec, leased.length, this.#state);
  }

  async #sleep(): Promise<void> {
    // Save periodically even if nothing has changed, because a restarted agent uses the time of the
    // last save to determine how long it was down.
    if (this.#host.nowMs() - this.#savedMs > renewMs) await this.#save();
    await this.#host.pause(this.#roster.all.length * restPerNodeMs);
    await this.#wakeup.sleep(decideMs);
  }

  /**
   * Sets the reason to stop. An interruption takes precedence over a cancellation, because it
   * forbids any further steps.
   */
  #stopWith(error: RolloutError): void {
    if (this.#stop?.outcome.result !== 'interrupted') this.#stop = error;
    this.#wakeup.notify();
  }

  #throwIfStopped(): void {
    if (this.#stop !== undefined) throw this.#stop;
  }

  #outcomeOf(error: unknown): Outcome {
    this.#host.signal.throwIfAborted();
    return (error instanceof RolloutError ? error : this.#unexpected(error)).outcome;
  }

  #unexpected(error: unknown): RolloutError {
    const { log, signal } = this.#host;
    const details = (error instanceof Error && error.stack) || reasonOf(error);
    if (!signal.aborted) log.error(`the rollout of ${this.spec.resource} threw: ${details}`);
    return new RolloutError('interrupted', 'internal-error', reasonOf(error));
  }

  #entryOf(outcome: Outcome): HistoryEntry {
    const entry = entryOf(this.progress, outcome, this.#host.clockMs());
    return { ...entry, title: auxiliaryTitle(this.#host.kind, this.spec) };
  }

  #enter(stage: SavedRollout['stage']): Promise<void> {
    this.#state.stage = stage;
    return this.#save();
  }

  #deleteRecord(): Promise<void> {
    return this.#savedRollouts
      .delete(this.spec.id)
      .catch((error) =>
        this.#host.log.error(`cannot delete the rollout's record: ${reasonOf(error)}`),
      );
  }

  async #save(): Promise<void> {
    this.#savedMs = this.#host.nowMs();
    await this.#savedRollouts.file(this.spec.id).save(this.#snapshot());
  }

  #snapshot(): SavedRollout {
    const nodes = this.#roster.all.map(({ record }) => record);
    return {
      ...this.#state,
      nodes,
      migration: this.#migration.record,
      savedMs: this.#host.clockMs(),
    };
  }
}
