import {
  describeOtherNodes,
  isUnderStop,
  type LeaseHolder,
  lastNodeRemedy,
  mayBeInPool,
  newestStop,
} from '@tserf/agent/experimental';
import { printable } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { auxiliaryTitle, ownerOf } from '../protocol/auxiliary.js';
import { hasVersion, type RolloutSpec, versionOf } from '../protocol/spec.js';
import { obstacleNote } from './downtime.js';
import { fingerprintOf, type Intent } from './intent.js';
import type { Failure } from './plan.js';
import { RolloutError } from './rollout-error.js';
import type { Roster } from './roster.js';

/** Describes a rollout or a queued command as a lease holder. */
export function holderOf(
  host: RolloutHost,
  intent: Intent,
  { id, by, sinceMs }: { readonly id: string; readonly by: string; readonly sinceMs: number },
): LeaseHolder {
  const { type, resource } = intent;
  const words = type === 'update' ? `${resource} ${intent.version}` : `${type} ${resource}`;
  const command = auxiliaryTitle(host.kind, intent) ?? `${host.kind.command} ${words}`;
  return {
    id,
    coordinator: host.self.name,
    description: `"${command.slice(0, 200)}" by ${by.slice(0, 80)}`,
    fingerprint: fingerprintOf(host, intent),
    sinceMs,
    isPreemptible: false,
  };
}

/** Returns an error if the rollout cannot proceed with the targets that admitted it. */
export function admissionFailure(
  roster: Roster,
  spec: RolloutSpec,
  host: RolloutHost,
): RolloutError | undefined {
  const { kind } = host;
  const leased = roster.targets.filter(({ wasGone }) => !wasGone);
  const rejecting = roster.inState('rejected');
  const lacking = rejecting.find(({ rejection }) => rejection?.code === 'unsupported');
  if (lacking !== undefined && !mayLeaveOut(spec, host))
    return new RolloutError(
      'failed',
      'rejected',
      `${lacking.name} says: ${lacking.rejection?.message}. Upgrade tserf on that node first`,
    );
  // Abort if at least half of the targets consider the spec to be dated in the future. Once
  // committed, it would override every spec signed before that date.
  const skewed = rejecting.filter(({ rejection }) => rejection?.code === 'clock-skew');
  const hasNoCandidates = roster.inState('queued', 'unchanged').length === 0;
  const [first] = 2 * skewed.length >= leased.length ? skewed : hasNoCandidates ? rejecting : [];
  if (first !== undefined)
    return new RolloutError(
      'failed',
      'rejected',
      `${first.name} says: ${first.rejection?.message}`,
    );
  if (!hasVersion(spec) && hasNoCandidates && roster.inState('unreachable').length === 0)
    return new RolloutError(
      'failed',
      'no-release',
      `no live target has a release of ${spec.resource}: install one with "tserf ${kind.command}${spec.type === 'start' ? ' -start' : ''}"`,
    );
  return undefined;
}

/**
 * Whether a target that lacks a feature counts like any other that rejects the spec. Any member can
 * claim to lack one, and that must not block a rollback or the revocation of a key.
 */
function mayLeaveOut({ plan, resource }: RolloutSpec, host: RolloutHost): boolean {
  return (
    plan.maxFailures === 'unlimited' ||
    plan.allowRejections === true ||
    host.action(resource) === 'admin'
  );
}

/** Converts the planner's failure decision into an error for the operator. */
export async function failureOf(
  { code, node: name, pool }: Failure,
  roster: Roster,
  spec: RolloutSpec,
  host: RolloutHost,
): Promise<RolloutError> {
  const version = versionOf(spec);
  // If the decision names no node, the change has not failed on any node, so report one of the
  // excluded nodes instead.
  const [node] =
    name === undefined
      ? roster.inState('rejected', 'unreachable', 'skipped')
      : roster.named([name]);
  const cause = node && `${node.name}: ${node.progress?.reason}`;
  if (code === 'node-failed') return new RolloutError('failed', code, cause ?? 'a node has failed');
  if (code === 'rejected') {
    const refusing = roster.targets.filter(({ isRefusing }) => isRefusing);
    const count = refusing.length + roster.inState('failed', 'unhealthy', 'reverting').length;
    const hasFlag = version !== undefined && ownerOf(host.kind, spec.resource) === undefined;
    const remedy = hasFlag
      ? `repeat the command with -max-failures=${count}`
      : `run "tserf maintenance ${name}" first`;
    const without =
      refusing.length > 1 && hasFlag ? `the ${refusing.length} nodes that reject it` : name;
    const reason = `${name} says: ${node?.progress?.reason}. To go on without ${without}, ${remedy}`;
    return new RolloutError('failed', code, reason);
  }
  if (code === 'no-healthy-node') {
    const when = version === undefined ? `after the ${spec.type}` : `on ${version}`;
    const why = name === undefined ? (reportedTrouble(roster) ?? cause) : cause;
    const reason = `no node is healthy ${when}${why === undefined ? '' : ` (${why})`}`;
    return new RolloutError('failed', code, reason);
  }
  if (await shouldBeStopped(host, name, node?.service))
    return new RolloutError(
      'failed',
      code,
      `${node?.service} should be stopped, but still runs on ${name}. To see why, run "tserf status". Repeat this command once it has stopped`,
    );
  const others = roster.all.flatMap((other) => {
    const availability = other.availability(node?.service);
    if (other === node || availability === undefined) return [];
    if (!mayBeInPool({ pools: other.pools(node?.service) }, pool)) return [];
    const reason = node?.service && other.lease.report(node.service)?.reason;
    return { name: other.name, availability, reason, recordType: other.recordType };
  });
  const route = pool === undefined ? '' : ` through ${printable(pool)}`;
  if (others.length === 0 && node?.impact?.type === 'slow-balancer')
    return new RolloutError(
      'failed',
      code,
      `${name} is the only node that serves ${node.service}${route}${obstacleNote(node)}. Try again when the load balancer responds, or repeat the command with -allow-downtime`,
    );
  const problem = `${name} is the last node that serves ${node?.service}${route} (${describeOtherNodes(others)})`;
  // Allowing downtime would only bring down the last node as well.
  const broken = roster
    .inState('failed', 'unhealthy')
    .find((other) =>
      ['down', 'rejected', 'gone'].includes(other.availability(node?.service) ?? ''),
    );
  if (broken !== undefined) {
    const reason = `${problem}, and the change has failed on ${broken.name}: ${broken.progress?.reason}`;
    return new RolloutError('failed', code, reason);
  }
  const [tried] = roster.inState('still-down');
  const doubt =
    tried && roster.inState('done').length === 0
      ? `, and ${version ?? `the ${spec.type}`} is untested: it did not fix ${tried.name}`
      : '';
  return new RolloutError(
    'failed',
    code,
    `${problem}${doubt}${obstacleNote(node)}. ${lastNodeRemedy(others)}`,
  );
}

/** A node whose stop has failed doesn't declare the stop, but the nodes that have stopped do. */
async function shouldBeStopped(
  host: RolloutHost,
  node?: string,
  service?: string,
): Promise<boolean> {
  const instances = (await host.inventory()).flatMap(({ name, services }) =>
    services.filter((each) => each.name === service).map((each) => ({ ...each, node: name })),
  );
  const own = instances.find((each) => each.node === node);
  return own !== undefined && isUnderStop(own, newestStop(instances));
}

/** Returns what one of the nodes that have the version reports to be wrong with its service. */
function reportedTrouble(roster: Roster): string | undefined {
  for (const { name, service, lease } of roster.inState('done', 'unchanged')) {
    const reason = service && lease.report(service)?.reason;
    if (reason) return `${name}: ${reason}`;
  }
  return undefined;
}
