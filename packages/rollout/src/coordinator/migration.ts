// See docs/internals/protocol/rollouts.md, "Migrations".

import { reasonOf, shortList } from '@tserf/agent/experimental';
import { TserfError, z } from '@tserf/agent/plugin';
import type { Migrations } from '../desired-state/migrations.js';
import { clipReason } from '../protocol/limits.js';
import type { MessageReply, StepOutcome } from '../protocol/messages.js';
import {
  type MigrationProgress,
  type MigratorState,
  startedMigrationSchema,
  versionKey,
} from '../protocol/migration.js';
import type { NodeProgress } from '../protocol/progress.js';
import type { RolloutSpec, SpecOf } from '../protocol/spec.js';
import type { Census } from './census.js';
import type { Participant, ParticipantContext } from './participant.js';
import type { PlanNode, UpdateDecision } from './plan.js';
import { RolloutError } from './rollout-error.js';
import type { Roster } from './roster.js';
import { type EndedStep, pluginSilenceMs } from './step-machine.js';

export const migrationRecordSchema = z.union([
  z.object({ state: z.literal('due') }),
  z.object({ state: z.literal('skipped') }),
  startedMigrationSchema.extend({ reason: z.string().optional() }),
]);

type MigrationRecord = Readonly<z.output<typeof migrationRecordSchema>>;

/**
 * Decides from its census whether a rollout needs to migrate. Undefined if there is no migration.
 *
 * @throws {TserfError} If the operator has chosen a node that cannot run the migration.
 */
export function planMigration(
  spec: RolloutSpec,
  { nodes, migrators, migrated }: Census,
): { readonly state: 'due' | 'skipped' } | undefined {
  if (spec.type !== 'update') return undefined;
  const { migrateOn, resource } = spec;
  if (migrateOn === undefined) {
    if (migrators.size === 0) return undefined;
    return { state: migrated.includes(versionKey(spec)) ? 'skipped' : 'due' };
  }
  const able = nodes.flatMap(({ name, role }) =>
    role === 'target' && migrators.has(name) ? name : [],
  );
  if (able.includes(migrateOn)) return { state: 'due' };
  const remedy =
    able.length > 0 ? `set -migrate-on to one of ${shortList(able, 3)}` : 'omit -migrate-on';
  throw new TserfError(
    'NOT_FOUND',
    `${migrateOn} is not an available target with a migration for ${resource}: ${remedy}`,
  );
}

/** Returns the targets that may run a migration, best first. */
export function rankMigrators<Node extends PlanNode>(
  { migrateOn }: SpecOf<'update'>,
  nodes: readonly Node[],
  stateOf: (node: Node) => MigratorState | undefined,
): Node[] {
  const isReady = ({ name, state }: Node) =>
    migrateOn === undefined
      ? state === 'waiting'
      : name === migrateOn && (state === 'waiting' || state === 'unchanged');
  const eligible = nodes.filter((node) => isReady(node) && stateOf(node) !== undefined);
  // Prefer a node whose earlier migration was interrupted. That migration's process may have
  // outlived the agent, and only the same node can wait for it to exit.
  const interrupted = eligible.filter((node) => stateOf(node) === 'interrupted');
  const health = (node: Node) =>
    ['drained', 'serving'].indexOf(node.availability(node.service) ?? '');
  return (interrupted.length > 0 ? interrupted : eligible).sort((a, b) => health(b) - health(a));
}

export interface MigrationContext extends ParticipantContext {
  readonly roster: Roster;
  readonly migrations: Migrations;
  /** Saves the rollout's record. Rejects on failure. */
  save(): Promise<void>;
}

/**
 * The coordinator's view of a rollout's migration. Once a node has been chosen to run the
 * migration, no other node is ever asked to run it.
 */
export class Migration {
  readonly #context: MigrationContext;
  /** The participants' `inspect` replies, collected while holding this rollout's leases. */
  readonly #inspected = new Map<Participant, MessageReply<'inspect'> | undefined>();
  #record: MigrationRecord | undefined;
  #surveyBeganMs: number | undefined;
  #phase: string | undefined;
  #output: string | undefined;
  #isBusy = false;

  constructor(context: MigrationContext, record: MigrationRecord | undefined) {
    this.#context = context;
    this.#record = record;
  }

  get #update(): SpecOf<'update'> {
    const { spec } = this.#context;
    if (spec.type !== 'update') throw new Error(`a ${spec.type} has no migration`);
    return spec;
  }

  get record(): MigrationRecord | undefined {
    return this.#record;
  }

  /** Whether the migration must run first. One that the operator asked for needs no `apply`. */
  precedes(decision: UpdateDecision['type']): boolean {
    const isRequested = this.#record?.state === 'due' && this.#update.migrateOn !== undefined;
    return (
      this.#record?.state === 'due' &&
      (decision === 'apply' || (decision === 'commit' && isRequested))
    );
  }

  /** Whether the migration is running, or its success is still being announced. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Undefined until the migration has started or is skipped. */
  get progress(): MigrationProgress | undefined {
    const record = this.#record;
    if (record === undefined || record.state === 'due') return undefined;
    return record.state === 'skipped' ? record : { node: record.node, state: record.state };
  }

  /** Set if the migration's outcome prevents the rollout from continuing. */
  get error(): RolloutError | undefined {
    const record = this.#record;
    if (record?.state !== 'failed' && record?.state !== 'unknown') return undefined;
    const reason = `${record.node}: ${record.reason}`;
    return record.state === 'failed'
      ? new RolloutError('failed', 'migration-failed', reason)
      : new RolloutError('interrupted', 'migration-interrupted', reason);
  }

  /** Merges the migration's state into the progress of the node that runs it. */
  amend(progress: NodeProgress): NodeProgress {
    const { name } = progress;
    const record = this.#record;
    if (record === undefined || !('node' in record) || record.node !== name) return progress;
    if (record.state === 'succeeded') return progress;
    if (record.state === 'running')
      return { name, state: 'migrating', phase: this.#phase ?? 'migrating' };
    return { name, state: 'failed', reason: record.reason, output: this.#output };
  }

  /**
   * Called instead of a decision that it `precedes`. Each call either surveys the
   * participants or starts the migration, but never both, so that the planner reevaluates the
   * rollout right before the migration starts.
   *
   * @throws {RolloutError} If the migration cannot be started.
   */
  async advance(sources: readonly string[]): Promise<void> {
    const { roster } = this.#context;
    if (roster.inState('queued', 'preparing').length > 0) return;
    const unsurveyed = roster.all.filter((node) => node.isReachable && !this.#inspected.has(node));
    await (unsurveyed.length > 0 ? this.#survey(unsurveyed) : this.#start(sources));
  }

  /** Resumes after a coordinator restart. */
  resume(sources: readonly string[]): void {
    const record = this.#record;
    if (record?.state === 'succeeded') this.#keepBusy(this.#announce());
    if (record?.state !== 'running') return;
    const [node] = this.#context.roster.named([record.node]);
    if (node !== undefined) this.#keepBusy(this.#run(node, sources));
  }

  /**
   * Called when the rollout finishes. If the migration is still running, its outcome is recorded as
   * unknown.
   */
  close(): void {
    if (this.#record?.state === 'running')
      this.#record = {
        ...this.#record,
        state: 'unknown',
        reason: 'the migration was still running when the rollout ended',
      };
  }

  /**
   * Checks whether an earlier rollout's migration has succeeded since the census, or is still
   * running.
   */
  async #survey(nodes: readonly Participant[]): Promise<void> {
    const { host, changed } = this.#context;
    const spec = this.#update;
    this.#surveyBeganMs ??= host.nowMs();
    const isWithinTimeout = host.nowMs() - this.#surveyBeganMs < pluginSilenceMs;
    const input = { resource: spec.resource, content: spec.content, versionKey: versionKey(spec) };
    const inspections = nodes.map(async (node) => {
      const { reply, failure } = await host.ask(node.name, 'inspect', input);
      const target = reply?.status === 'target' ? reply : undefined;
      if (spec.migrateOn === undefined && target?.migrated?.includes(input.versionKey))
        this.#record = { state: 'skipped' };
      if (target?.migration === 'running') this.#surveyBeganMs = host.nowMs();
      else if (failure !== 'silent' || !isWithinTimeout) this.#inspected.set(node, reply);
    });
    await Promise.all(inspections);
    if (nodes.every((node) => this.#inspected.has(node))) changed();
  }

  async #start(sources: readonly string[]): Promise<void> {
    const { roster, save } = this.#context;
    const spec = this.#update;
    const stateOf = (node: Participant) => {
      const reply = this.#inspected.get(node);
      return reply?.status === 'target' ? reply.migration : undefined;
    };
    const ranked = rankMigrators(
      spec,
      roster.targets.filter(({ isGone }) => !isGone),
      stateOf,
    );
    if (ranked.length === 0) {
      const reason =
        spec.migrateOn === undefined
          ? 'none of the targets that can run the migration is ready: repeat the command once one is'
          : `${spec.migrateOn} is not ready to run the migration: choose another node with -migrate-on`;
      throw new RolloutError('failed', 'migration-failed', reason);
    }
    const node = ranked.find(({ lease }) => lease.isFresh);
    if (node === undefined) return;
    this.#record = { state: 'running', node: node.name };
    try {
      await save();
    } catch (error) {
      // Don't start the migration unless the choice of node is saved. Otherwise, a restarted
      // coordinator could run it again on a different node.
      this.#record = { state: 'due' };
      const reason = `the migration was not started, because the coordinator cannot save its state: ${reasonOf(error)}`;
      throw new RolloutError('failed', 'migration-failed', reason);
    }
    this.#keepBusy(this.#run(node, sources));
  }

  #keepBusy(work: Promise<void>): void {
    this.#isBusy = true;
    const done = work.then(() => {
      this.#isBusy = false;
      this.#context.changed();
    });
    this.#context.inBackground(done);
  }

  async #run(node: Participant, sources: readonly string[]): Promise<void> {
    // Retrying is safe, because a node runs the migration at most once per rollout.
    const end = await node.steps.drive('migrate', {
      sources,
      isRepeated: true,
      isWanted: () => this.#record?.state === 'running',
      onReply: (reply) => {
        if (reply.status === 'running') this.#phase = reply.phase && clipReason(reply.phase);
      },
    });
    if (end === undefined || this.#record?.state !== 'running') return;
    const outcome = outcomeOf(end);
    if (outcome.status === 'done') {
      this.#record = { state: 'succeeded', node: node.name };
      return this.#announce();
    }
    const state = outcome.isInterrupted ? 'unknown' : 'failed';
    this.#record = { state, node: node.name, reason: clipReason(outcome.reason) };
    this.#output = outcome.output;
  }

  /**
   * Records the migration's success on all participants, so that the record outlives both this
   * rollout and the node that ran the migration.
   */
  async #announce(): Promise<void> {
    const { host, key, roster, migrations } = this.#context;
    const spec = this.#update;
    const input = { envelope: spec.envelope, proof: key.prove(spec.id, { type: 'migrated' }) };
    await migrations.add(spec);
    await roster.broadcast((name) => host.ask(name, 'migrated', input), {
      needsQuorum: false,
      nodes: roster.all,
    });
  }
}

/** Unless the node reports an outcome, there is no telling how far the migration got. */
function outcomeOf(end: EndedStep): StepOutcome {
  if (end.status === 'finished') return end.outcome;
  const reason =
    end.status === 'rejected'
      ? end.rejection.message
      : 'the node stopped responding during the migration';
  return { status: 'failed', reason, isInterrupted: true };
}
