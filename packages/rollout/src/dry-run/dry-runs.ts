// See docs/internals/protocol/rollouts.md, "Dry runs".

import { TserfError } from '@tserf/agent/plugin';
import pLimit from 'p-limit';
import { availabilityFor } from '../coordinator/availability.js';
import type { Census } from '../coordinator/census.js';
import type { Coordinator } from '../coordinator/coordinator.js';
import { planMigration, rankMigrators } from '../coordinator/migration.js';
import { limitsOf } from '../coordinator/plan.js';
import type { Verifier } from '../desired-state/verifier.js';
import type { RolloutHost } from '../host/host.js';
import { noHolderText } from '../protocol/content.js';
import { bareResult, type DryRun, dryRunLimits, type NodePreview } from '../protocol/dry-run.js';
import type { Envelope } from '../protocol/envelope.js';
import { clipReason, sampleOf, takeFitting } from '../protocol/limits.js';
import type { NodeState } from '../protocol/progress.js';
import { readDryRun } from '../protocol/read-spec.js';
import { RolloutKey } from '../protocol/rollout-key.js';
import { previewedUpdate, type SpecOf } from '../protocol/spec.js';
import { IdealNode, type PredictedNode, predictBatches } from './prediction.js';

type Update = SpecOf<'update'>;

/** Maximum number of targets that fetch and validate concurrently, as in a rollout. */
const parallelLimit = 50;

/** Number of attempts for an unresponsive target. */
const tries = 3;

/**
 * Timeout per target. It exceeds the default timeout of a validation command, which is five
 * minutes.
 */
const previewLimitMs = 6 * 60_000;

const retryMs = 100;

/**
 * Maps each result to the target's state after `prepare` in a real rollout. Results are listed in
 * this order.
 */
const statesByResult: Readonly<Record<NodePreview['result'], NodeState>> = {
  failed: 'failed',
  rejected: 'rejected',
  excluded: 'rejected',
  unreachable: 'unreachable',
  validated: 'waiting',
  accepted: 'waiting',
  unchanged: 'unchanged',
  skipped: 'skipped',
  unknown: 'unreachable',
};

/** The coordinator's side of dry runs. Error messages are shown to the operator. */
export class DryRuns {
  readonly #host: RolloutHost;
  readonly #verifier: Verifier;
  readonly #coordinator: Pick<Coordinator, 'census' | 'drafts'>;
  readonly #running = new Set<Update>();

  constructor(host: RolloutHost, verifier: Verifier, coordinator: Coordinator) {
    this.#host = host;
    this.#verifier = verifier;
    this.#coordinator = coordinator;
  }

  /** The specs whose content the targets may fetch. */
  get specs(): readonly Update[] {
    return [...this.#running];
  }

  async run(envelope: Envelope, privateKey: string): Promise<DryRun> {
    const signed = readDryRun(envelope);
    if (signed === undefined) throw new TserfError('INVALID', 'the command is malformed');
    const rejection = await this.#verifier.actionRejection(signed);
    if (rejection !== undefined) throw new TserfError('DENIED', rejection.message);
    const spec = previewedUpdate(signed);
    this.#running.add(spec);
    try {
      const census = await this.#coordinator.census.take(spec);
      const migration = planMigration(spec, census);
      const previews = await this.#previewAll(spec, new RolloutKey(privateKey), census);
      const nodes = nodesOf(this.#host, spec, census, previews);
      const reported = [...previews.values()].flatMap(({ stop }) => stop ?? []);
      const stop = await this.#coordinator.drafts.describeStop(spec.resource, reported);
      const dryRun = { ...groupsOf(previews), ...batchesOf(spec, census, nodes), stop };
      if (migration?.state !== 'due') return { ...dryRun, migration: migration && 'done' };
      const migrationNode = migratorOf(spec, census, nodes, dryRun);
      return { ...dryRun, migration: migrationNode ? 'due' : 'blocked', migrationNode };
    } finally {
      this.#running.delete(spec);
    }
  }

  async #previewAll(spec: Update, key: RolloutKey, { nodes }: Census) {
    const search = await this.#host.locate(spec);
    if (search?.holders.length === 0)
      throw new TserfError(
        search.unknown.length > 0 ? 'UNREACHABLE' : 'NOT_FOUND',
        noHolderText(search, spec.version),
      );
    const previewOf = ({ name, absence }: Census['nodes'][number]) =>
      absence === undefined
        ? this.#preview(name, spec, key, search?.holders ?? [])
        : bareResult(absence.state, absence.reason);
    const targets = nodes.filter(({ role }) => role !== 'bystander');
    const limit = pLimit(parallelLimit);
    const previews = targets.map(
      async (node) => [node.name, await limit(previewOf, node)] as const,
    );
    return new Map(await Promise.all(previews));
  }

  async #preview(
    node: string,
    { id, envelope }: Update,
    key: RolloutKey,
    sources: readonly string[],
  ): Promise<NodePreview> {
    const host = this.#host;
    const proof = key.prove(id, { type: 'preview', node });
    const untilMs = host.nowMs() + previewLimitMs;
    for (let misses = 0; misses < tries && host.nowMs() < untilMs; await host.pause(retryMs)) {
      const { reply } = await host.ask(node, 'preview', { envelope, proof, sources: [...sources] });
      if (reply?.status === 'done') return reply.preview;
      misses = reply === undefined ? misses + 1 : 0;
    }
    return bareResult('unreachable', 'it did not respond in time');
  }
}

function groupsOf(previews: ReadonlyMap<string, NodePreview>) {
  const byText = new Map<string, { readonly preview: NodePreview; readonly names: string[] }>();
  for (const [name, { impact: _impact, stop: _stop, ...preview }] of previews) {
    const text = JSON.stringify(preview);
    const group = byText.get(text) ?? { preview, names: [] as string[] };
    group.names.push(name);
    byText.set(text, group);
  }
  const rank = ({ result }: NodePreview) => Object.keys(statesByResult).indexOf(result);
  const all = [...byText.values()].map(({ preview, names }) => ({
    ...preview,
    nodes: sampleOf(names.sort()),
  }));
  const groups = takeFitting(all.sort((one, other) => rank(one) - rank(other)));
  const listedCount = groups.reduce((sum, { nodes }) => sum + nodes.count, 0);
  return { targetCount: previews.size, groups, omittedCount: previews.size - listedCount };
}

/** Returns the node that would migrate, unless the rollout would stop before that. */
function migratorOf(
  spec: Update,
  { migrators }: Census,
  nodes: readonly PredictedNode[],
  { batches, laterCount, hasTooManyFailures }: DryRun,
): string | undefined {
  if (hasTooManyFailures || (batches.length === 0 && laterCount > 0)) return undefined;
  const prepared = nodes.map((node) => new IdealNode(node));
  return rankMigrators(spec, prepared, ({ name }) => migrators.get(name))[0]?.name;
}

function nodesOf(
  host: RolloutHost,
  spec: Update,
  census: Census,
  previews: ReadonlyMap<string, NodePreview>,
): PredictedNode[] {
  return census.nodes.map(({ name, service, reports }) => {
    const { result, impact } = previews.get(name) ?? {};
    return {
      name,
      service,
      recordType: host.leases.recordOf(name)?.type,
      state: result && statesByResult[result],
      impact,
      isRefusing: result === 'rejected',
      reports:
        reports &&
        new Map(
          reports.map((each) => [
            each.name,
            { ...each, availability: availabilityFor(host, spec, each) },
          ]),
        ),
    };
  });
}

function batchesOf(spec: Update, census: Census, nodes: readonly PredictedNode[]) {
  const targets = census.nodes.filter(({ role }) => role === 'target');
  const limits = limitsOf(spec, targets.length, { isPromoted: true });
  const { batches, ...rest } = predictBatches(limits, nodes, dryRunLimits.batches);
  const behind = census.ahead[0]?.holder.description;
  return {
    ...rest,
    batches: batches.map(({ nodes, isCanary }) => ({ nodes: sampleOf(nodes), isCanary })),
    behind: behind && clipReason(behind),
  };
}
