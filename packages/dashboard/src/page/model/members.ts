import { computed } from '@preact/signals';
import { releaseName } from '../../api/phrases.js';
import type { Node, Problem, Resource, ResourceNode } from '../../api/schemas.js';
import { nodes, resources } from '../agent/state.js';
import type { MarkName } from './marks.js';
import { failuresOf, runningRollout, subjectOf } from './rollouts.js';
import { instancesByNode, isOutageCause, type NodeInstance } from './services.js';

/** A node, joined with its service and resource data. */
export interface Member extends Node {
  readonly mark: MarkName;
  readonly condition: Condition;
  readonly instances: readonly NodeInstance[];
  /** A short description of each of its problems. */
  readonly troubles: readonly string[];
  readonly releases: readonly { readonly resource: Resource; readonly here: ResourceNode }[];
}

/**
 * The node conditions that the page displays, and their marks. Each also works as a filter term.
 */
export const conditionMarks = {
  up: 'up',
  updating: 'updating',
  drained: 'paused',
  maintenance: 'paused',
  problem: 'problem',
  stopped: 'stopped',
  failed: 'failed',
  removed: 'hollow',
} as const satisfies Record<string, MarkName>;

type Condition = keyof typeof conditionMarks;

const releasesByNode = computed(() => {
  const all = resources.value.flatMap((resource) =>
    resource.nodes.map((here) => ({ resource, here })),
  );
  return Map.groupBy(all, ({ here }) => here.name);
});

const failuresByNode = computed(() => {
  const all = resources.value.flatMap((resource) => {
    const rollout = runningRollout(resource);
    if (!rollout) return [];
    const text = `${subjectOf(resource.name, rollout)} failed`;
    return failuresOf(rollout).map(({ name }) => ({ name, text }));
  });
  return Map.groupBy(all, ({ name }) => name);
});

/** Sorted by name. */
export const members = computed(() => nodes.value.map(memberOf));
export const membersByName = computed(
  () => new Map(members.value.map((each) => [each.name, each])),
);
export const liveMembers = computed(() => members.value.filter(({ status }) => status === 'alive'));
/** Sorted by most recent failure first. */
export const failed = computed(() =>
  members.value
    .filter(({ state }) => state === 'failed')
    .sort((a, b) => (b.since ?? 0) - (a.since ?? 0)),
);

/** Whether the nodes that are alive or expected back run more than one version of tserf. */
export const hasMixedVersions = computed(
  () => new Set(members.value.flatMap(({ tserfVersion }) => tserfVersion ?? [])).size > 1,
);

export const namesOf = (all: readonly { readonly name: string }[]) => all.map(({ name }) => name);

function memberOf(node: Node): Member {
  const instances = instancesByNode.value.get(node.name) ?? [];
  const releases = releasesByNode.value.get(node.name) ?? [];
  const failures = failuresByNode.value.get(node.name) ?? [];
  const troubles = [
    ...failures.map(({ text }) => text),
    ...node.problems.map(problemText),
    ...instances.flatMap((each) => instanceTrouble(each) ?? []),
  ];
  const condition = conditionOf(node, { instances, troubles, releases });
  const mark = instances.some(isOutageCause) ? 'outage' : conditionMarks[condition];
  return { mark, condition, instances, troubles, releases, ...node };
}

/** Describes what is wrong with an instance, if its node doesn't report that as a problem. */
function instanceTrouble({ service, instance }: NodeInstance): string | undefined {
  if (instance.state === 'rejected') return `${service.name} gets no requests from a load balancer`;
  return instance.state === 'unknown' ? `the state of ${service.name} is unknown` : undefined;
}

function conditionOf(
  { state }: Node,
  { instances, troubles, releases }: Pick<Member, 'instances' | 'troubles' | 'releases'>,
): Condition {
  if (state === 'unknown') return 'problem';
  if (state !== 'alive') return state ?? 'removed';
  if (troubles.length > 0) return 'problem';
  if (releases.some(({ here }) => here.state === 'changing')) return 'updating';
  if (instances.some(({ instance }) => instance.state === 'starting')) return 'updating';
  return instances.some(({ instance }) => instance.state === 'drained') ? 'drained' : 'up';
}

export function problemText({ kind, name }: Problem): string {
  if (kind === 'service') return `${name} is down`;
  if (kind === 'resource') return `${name} is out of sync`;
  if (name.startsWith('handler.')) return `${name.replace('.', ' ')} is failing`;
  if (name.startsWith('flapping.')) return `${name.replace('flapping.', '')} is flapping`;
  return `it has a warning (${name})`;
}

/** Lists a member's services, such as `shop 2.8.0, nginx`. */
export const servicesText = ({ instances }: Member) =>
  instances.map(({ service, instance }) => releaseName(service.name, instance.version)).join(', ');

/**
 * The same estimate that `tserf rtt` prints (protocol/coordinates §5). Undefined until both nodes
 * have coordinates.
 */
export function roundTripMs(from: Node | undefined, to: Node): number | undefined {
  const a = from?.coordinate;
  const b = to.coordinate;
  if (!a || !b) return undefined;
  const squares = a.vec.reduce((sum, part, index) => sum + (part - (b.vec[index] ?? 0)) ** 2, 0);
  const raw = Math.sqrt(squares) + a.height + b.height;
  const adjusted = raw + a.adjustment + b.adjustment;
  const ms = 1_000 * (adjusted > 0 ? adjusted : raw);
  return ms > 0 && Number.isFinite(ms) ? ms : undefined;
}

/** Returns the members of `others` whose distance is known, with their round-trip times. */
export const distancesFrom = (from: Member, others: readonly Member[]) =>
  others.flatMap((member) => {
    const ms = roundTripMs(from, member);
    return ms === undefined || member === from ? [] : { member, ms };
  });

export const hostAndPort = ({ address = '', port }: Pick<Node, 'address' | 'port'>) =>
  `${address.includes(':') ? `[${address}]` : address}:${port}`;
