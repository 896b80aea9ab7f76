import type { Engine } from '../engine/engine.js';
import { stateOf } from '../executor/reports.js';
import { type Facts, failureOf } from '../node-plan/facts.js';
import { ownerOf } from '../protocol/auxiliary.js';
import { takeFitting } from '../protocol/limits.js';
import { batchSize, failureLimit } from '../protocol/plan.js';
import { compare } from '../protocol/precedence.js';
import type { NodeProgress, NodeState, Progress } from '../protocol/progress.js';
import { isSame, type VersionSpec } from '../protocol/spec.js';
import type { ResourceState } from '../protocol/status.js';
import { isInSync } from '../protocol/sync.js';
import { type View, viewedNodesLimit, viewedResourcesLimit } from '../protocol/view.js';

type ResourceView = View['resources'][number];

/** In a large rollout, nodes in these states are counted but not listed individually. */
const ordinaryStates: ReadonlySet<NodeState> = new Set(['queued', 'waiting', 'done', 'unchanged']);

/** Builds this node's contribution to the dashboard, which may be served by any agent. */
export async function viewOf(engine: Engine, kind: View['kind']): Promise<View> {
  const { host, store, executors, coordinator, history } = engine.parts;
  const rollouts = coordinator.rollouts;
  const names = engine.resources
    .filter((name) => ownerOf(host.kind, name) === undefined)
    .slice(0, viewedResourcesLimit);
  const resources = names.map(async (name): Promise<ResourceView[]> => {
    const newest = store.newest(name);
    const progress = rollouts.findLast(({ resource }) => resource === name);
    const forget = newest ? undefined : store.lastForget(name);
    if (forget && (progress === undefined || compare(progress.spec, forget) < 0)) return [];
    const state = await stateOf(engine.parts, name);
    const spec = newest && (await specOf(newest, engine));
    const here = state && hereOf(state, executors.find(name)?.facts);
    const { leasedTo, stop, service } = state ?? {};
    const summary = { leasedTo, stop, service, isInSync: state && isInSync(state) };
    return [{ name, here, ...summary, spec, rollout: progress && rolloutOf(progress) }];
  });
  return {
    kind,
    auxiliaryCommand: host.kind.auxiliaries?.command,
    resources: takeFitting((await Promise.all(resources)).flat()),
    history: history.digests(0),
  };
}

function hereOf(resourceState: ResourceState, facts: Facts | undefined): ResourceView['here'] {
  const { version, desired, isCurrent, phase, leasedTo, output } = resourceState;
  // As in `status`, a step that is running explains more than the drift that it causes.
  const problem = isCurrent && phase !== undefined ? undefined : resourceState.problem;
  if ((version ?? desired ?? phase) === undefined) return undefined;
  // Don't report a node as behind during a rollout, since the new version only becomes the desired
  // version once it is committed.
  const isFine = isCurrent || leasedTo !== undefined;
  const state = phase !== undefined ? 'changing' : isFine ? 'current' : 'behind';
  const reconciliation = isCurrent ? undefined : reconciliationOf(facts);
  return { version, desired, state, reconciliation, problem, output };
}

function reconciliationOf(facts: Facts | undefined): 'failed' | 'waiting' | undefined {
  if (facts && failureOf(facts)) return 'failed';
  return facts?.waitingFor === undefined ? undefined : 'waiting';
}

/**
 * Caches each spec's verified signer, so that the signature is not verified again on every
 * dashboard poll. The spec's `by` field can't be used instead, because it is only a claim.
 */
const signers = new WeakMap<VersionSpec, string>();

async function specOf(spec: VersionSpec, { parts }: Engine): Promise<ResourceView['spec']> {
  const { id, version, before, to, atMs } = spec;
  const by = signers.get(spec) ?? (await parts.verifier.signerOf(spec));
  signers.set(spec, by);
  const [first, ...others] = spec.type === 'rollback' ? [] : (before ?? []);
  const previous = others.every((other) => isSame(other, first)) ? first?.version : undefined;
  return { id, version, previous, to, by, at: atMs };
}

function rolloutOf(progress: Progress): ResourceView['rollout'] {
  const { id, action, version, by, coordinator, spec, nodes, end } = progress;
  const counts: Partial<Record<NodeState, number>> = {};
  for (const { state } of nodes) counts[state] = (counts[state] ?? 0) + 1;
  const { canary } = spec.plan;
  const maxFailures = Math.min(failureLimit(spec.plan), nodes.length);
  return {
    id,
    action,
    version,
    by,
    at: progress.beganMs,
    coordinator,
    to: spec.to,
    plan: { canary, maxFailures, batch: batchSize(spec.plan, nodes.length) },
    counts,
    nodes: notable(nodes),
    migration: progress.migration,
    pausedUntil: progress.pausedUntilMs,
    end: end && { at: end.atMs, result: end.result, reason: end.reason },
  };
}

function notable(nodes: readonly NodeProgress[]): NodeProgress[] {
  const rank = ({ state, output }: NodeProgress) =>
    output ? 0 : ordinaryStates.has(state) ? 2 : 1;
  const kept = new Set(nodes.toSorted((a, b) => rank(a) - rank(b)).slice(0, viewedNodesLimit));
  return nodes.filter((node) => kept.has(node));
}
