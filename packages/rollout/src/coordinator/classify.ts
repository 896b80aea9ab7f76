// See docs/internals/protocol/rollouts.md, "Starting a rollout".

import { byCodePoint, nodesWithRelease, type ServiceReport } from '@tserf/agent/experimental';
import { type ExpectedNode, possibleHolders } from '../host/expected-nodes.js';
import type { NoReply } from '../host/host.js';

export const notResponding = 'it is not responding';

/**
 * A member that is involved in a rollout, either because it is a target or because it runs the same
 * service.
 */
interface CensusNode {
  readonly name: string;
  /**
   * An `absent` node is a target that has failed, has shut down, is unresponsive, or is skipped for
   * maintenance.
   */
  readonly role: 'target' | 'bystander' | 'absent';
  /** On a target, the service that the change interrupts. */
  readonly service: string | undefined;
  /** The member's lease offer. */
  readonly offer?: string | undefined;
  /** The member's reports on the services. Undefined if it did not respond. */
  readonly reports?: readonly ServiceReport[] | undefined;
  /** How an absent node is reported. */
  readonly absence?: { readonly state: 'skipped' | 'unreachable'; readonly reason: string };
}

/** What a census has found out about one node. */
export interface Finding extends ExpectedNode {
  /** Whether the spec's patterns match it. */
  readonly isSelected: boolean;
  readonly isInMaintenance: boolean;
  /** Its reply to `inspect`, if it has the resource. */
  readonly target:
    | { readonly service?: string | undefined; readonly release?: string | undefined }
    | undefined;
  /** Why it has not replied to `inspect`. A node that was not asked is `silent`. */
  readonly failure: NoReply | undefined;
  /** Why this node's messages and those of the other node don't fit together. */
  readonly mismatch?: string | undefined;
  readonly survey:
    | { readonly offer: string; readonly services: readonly ServiceReport[] }
    | undefined;
}

interface Intent {
  readonly coordinator: string;
  readonly plugin: string;
  /** Whether the spec has patterns. Without any, it targets every node that has the resource. */
  readonly isExplicit: boolean;
  /** Whether the change applies only to nodes that have a version, or should have one. */
  readonly needsVersion: boolean;
  /** Whether the change must not wait for maintenance to end, as with the list of operators. */
  readonly isUrgent: boolean;
}

export interface Classification {
  /** Sorted by name, with the coordinator last, because it has to supervise the other nodes. */
  readonly nodes: readonly CensusNode[];
  /** Nodes that are down or unresponsive and might be targets. */
  readonly unknown: readonly string[];
}

/**
 * Decides which part each node has in a rollout. A node that has responded speaks for itself, and
 * the inventory speaks for the others.
 */
export function classify(findings: readonly Finding[], intent: Intent): Classification {
  const ofTargets = findings.flatMap(({ target }) => (target ? [target.service] : []));
  const services = [...new Set(ofTargets)].filter((service) => service !== undefined);
  const holders = possibleHolders(findings, intent.plugin, ofTargets);
  const servers = new Set(
    services.flatMap((service) => nodesWithRelease(findings, service)).map(({ name }) => name),
  );
  // A restart or a start ignores nodes that neither have a version nor should have one.
  const isTarget = ({ target }: Finding) =>
    target !== undefined && !(intent.needsVersion && target.release === 'none');
  // Skip nodes that are in maintenance, so that the work being done on them cannot fail the
  // rollout. If all targets are in maintenance, the rollout is clearly meant for them.
  const skipsMaintenance =
    !intent.isUrgent && findings.some((node) => isTarget(node) && !node.isInMaintenance);

  function roleOf(node: Finding): CensusNode['role'] | 'unknown' | undefined {
    const { name, failure, survey } = node;
    if (failure === 'incompatible') return 'absent';
    if (isTarget(node) && node.mismatch !== undefined) return 'absent';
    if (isTarget(node)) return node.isInMaintenance && skipsMaintenance ? 'absent' : 'target';
    if (survey !== undefined) return survey.services.length > 0 ? 'bystander' : undefined;

    const mayHaveIt = node.plugins === undefined || holders.has(name);
    if (node.isSelected && failure === 'silent' && mayHaveIt)
      return intent.isExplicit || servers.has(name) ? 'absent' : 'unknown';
    return servers.has(name) ? 'bystander' : undefined;
  }

  const rank = ({ name }: Finding) => Number(name === intent.coordinator);
  const sorted = findings.toSorted(
    (one, other) => rank(one) - rank(other) || byCodePoint(one.name, other.name),
  );
  const nodes: CensusNode[] = [];
  const unknown: string[] = [];
  for (const node of sorted) {
    const role = roleOf(node);
    if (role === 'unknown') unknown.push(node.name);
    else if (role !== undefined)
      nodes.push(censusNode(node, role, likelyServiceOf(node, services)));
  }
  return { nodes, unknown };
}

/** Guesses which of the targets' services a silent node has. Companions have no version. */
function likelyServiceOf(node: Finding, services: readonly string[]): string | undefined {
  const own = node.services.find(({ name, version }) => version && services.includes(name));
  return own?.name ?? services[0];
}

function censusNode(
  node: Finding,
  role: CensusNode['role'],
  likelyService: string | undefined,
): CensusNode {
  const { name, target, survey } = node;
  if (role !== 'absent') {
    const service = role === 'target' ? target?.service : undefined;
    return { name, role, service, offer: survey?.offer, reports: survey?.services };
  }
  const service = target ? target.service : likelyService;
  return { name, role, service, offer: survey?.offer, absence: absenceOf(node) };
}

function absenceOf(node: Finding): NonNullable<CensusNode['absence']> {
  if (node.isInMaintenance) return { state: 'skipped', reason: 'it is in maintenance' };
  if (node.status === 'left') return { state: 'skipped', reason: 'it has shut down' };
  if (node.status !== 'alive') return { state: 'skipped', reason: 'it has failed' };
  return { state: 'unreachable', reason: node.mismatch ?? notResponding };
}
