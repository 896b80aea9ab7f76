import { byCodePoint, type ServiceStop } from '@tserf/agent/experimental';
import { stateOf } from '../executor/reports.js';
import { type ExpectedNode, expectedNodes, possibleHolders } from '../host/expected-nodes.js';
import {
  type Answer,
  askEach,
  isInMaintenance,
  liveNames,
  type Member,
  type RolloutHost,
} from '../host/host.js';
import { stopOrStartText } from '../node-plan/activation.js';
import { ownerOf } from '../protocol/auxiliary.js';
import { clipReason, takeFitting } from '../protocol/limits.js';
import { type MessageInput, type MessageReply, pageSizes } from '../protocol/messages.js';
import { outputsLimit } from '../protocol/progress.js';
import { isForAll, type Spec } from '../protocol/spec.js';
import { type Remedy, type ResourceState, remediesLimit, type Status } from '../protocol/status.js';
import type { EngineParts } from './parts.js';

/** Approximate number of rows per page. Each row is one resource on one node. */
const linesLimit = 10_000;

type NodeStatus = Status[number]['nodes'][number];

interface Selection {
  readonly resource?: string | undefined;
  readonly after?: string | undefined;
}

interface ResourceFacts {
  readonly resource: string;
  readonly holders: ReadonlySet<string>;
  readonly stop: ServiceStop | undefined;
}

/** Returns this node's contribution to the output of `status`. */
export async function localStatus(
  parts: EngineParts,
  { limit, ...selection }: MessageInput<'status'>,
): Promise<MessageReply<'status'>> {
  const { host, executors, store } = parts;
  executors.openExpected();
  const names = selected(
    host,
    executors.all.map(({ name }) => name),
    selection,
  );
  const states: ResourceState[] = [];
  let next = 0;
  for (; next < names.length && states.length < limit; next += limit) {
    const page = await Promise.all(
      names.slice(next, next + limit).map((name) => stateOf(parts, name)),
    );
    states.push(...page.flatMap((state) => state ?? []));
  }
  const sent = takeFitting(states.slice(0, limit));
  const hasMore = sent.length < states.length || next < names.length;
  return { states: sent, hasMore, digest: store.digest };
}

/**
 * Returns one page of resource states across all nodes. The desired state is taken from this node's
 * store, after syncing with the other members, because a member that is down cannot report its
 * desired state and a member that has just come back may not know it yet.
 */
export async function clusterStatus(
  parts: EngineParts,
  selection: Selection,
  { withOutput }: { readonly withOutput: boolean },
): Promise<{ resources: Status; next?: string | undefined }> {
  const { host, store, antiEntropy } = parts;
  await parts.coordinator.requireSpecs();
  const limit = Math.max(
    1,
    Math.min(pageSizes.states, Math.floor(linesLimit / host.members().length)),
  );
  const ask = (name: string) => host.ask(name, 'status', { ...selection, limit });
  const { replies: answers } = await askEach(liveNames(host), ask, { tries: 1 });
  const replies = [...answers].flatMap(([name, { reply }]) => (reply ? { name, ...reply } : []));
  await antiEntropy.syncWith(new Map(replies.map(({ name, digest }) => [name, digest])));

  const mentioned = replies.flatMap(({ states }) => states.map(({ resource }) => resource));
  const managed = store.resources.filter((name) => store.newest(name) !== undefined);
  const known = selected(host, [...new Set([...mentioned, ...managed])], selection);
  // Stop this page where the shortest truncated reply ends, because that member's state is unknown
  // for all later resources.
  const ends = replies.flatMap(({ states, hasMore }) => (hasMore && states.at(-1)?.resource) || []);
  const [end] = ends.sort(byCodePoint);
  const names = known
    .filter((name) => end === undefined || byCodePoint(name, end) <= 0)
    .slice(0, limit);

  const expected = await expectedNodes(host);
  const resources: Status = [];
  for (const resource of names) {
    const states = replies.flatMap((reply) =>
      reply.states.filter((state) => state.resource === resource),
    );
    const holders = possibleHolders(
      expected,
      host.kind.plugin,
      states.map(({ service }) => service),
    );
    const stop = store.stopOf(resource);
    const facts = { resource, holders, stop: stop && (await parts.verifier.describeStop(stop)) };
    const lines = expected.flatMap(
      (node) => lineOf(parts, facts, node, answers.get(node.name)) ?? [],
    );
    const warned = withUnusedVersion(parts, resource, withRejectedStart(parts, stop, lines));
    const nodes = (await withRemovedSigners(parts, resource, warned)).map((line) =>
      isInMaintenance(host, line.name) ? { ...line, isInMaintenance: true } : line,
    );
    const shown = nodes.filter(({ output }) => withOutput && output).slice(0, outputsLimit);
    resources.push({
      resource,
      nodes: nodes.map((node) => (shown.includes(node) ? node : { ...node, output: undefined })),
    });
  }
  const hasMore =
    selection.resource === undefined && (end !== undefined || names.length < known.length);
  return {
    resources: resources.filter(({ nodes }) => nodes.length > 0),
    next: hasMore ? names.at(-1) : undefined,
  };
}

/**
 * Builds a member's status row. Returns undefined if the member neither has the resource nor should
 * have it.
 */
function lineOf(
  { host, store }: EngineParts,
  { resource, holders, ...facts }: ResourceFacts,
  member: ExpectedNode,
  answer: Answer<MessageReply<'status'>> | undefined,
): NodeStatus | undefined {
  const { name } = member;
  // Without its tags, there is no telling which spec selects a node.
  const spec = host.member(name) ? store.desiredFor(member, resource) : store.newest(resource);
  const desired = spec?.version;
  const state = answer?.reply?.states.find((each) => each.resource === resource);
  const stop = facts.stop ?? store.unendedStop(resource, state?.stop);
  if (state !== undefined) {
    const { resource: _resource, service: _service, ...reported } = state;
    const hasVersion = stop !== undefined || (desired ?? state.version) === state.version;
    const isCurrent = state.isCurrent && hasVersion && state.stop?.atMs === stop?.atMs;
    return { name, ...reported, desired: desired ?? state.desired, stop, isCurrent };
  }
  if (spec === undefined) return undefined;
  const line = { name, desired, stop, isCurrent: false };
  if (answer?.mismatch !== undefined) return { ...line, problem: answer.mismatch };
  if (answer !== undefined) return undefined;
  // Without patterns, a spec selects all members, including Serf agents, which have no entry.
  const isExplicit = Object.keys(spec.to).length > 0;
  const mayHaveIt = member.plugins === undefined ? isExplicit : holders.has(name);
  return mayHaveIt ? { ...line, problem: whyUnreachable(host, member) } : undefined;
}

/** Warns if the version for all nodes no longer applies to any, as after rollbacks with `-to`. */
function withUnusedVersion(
  { host, store }: EngineParts,
  resource: string,
  lines: readonly NodeStatus[],
): readonly NodeStatus[] {
  const forAll = store.of(resource).findLast(isForAll);
  if (forAll === undefined || lines.some(({ desired }) => desired === forAll.version)) return lines;
  const warning = `new nodes may get ${forAll.version}, until the next "tserf ${host.kind.command}" without -to`;
  return lines.map((line) => withWarning(line, warning));
}

/** Explains why nodes don't follow this member's stop: it has rejected the start that they have. */
function withRejectedStart(
  { store }: EngineParts,
  stop: Spec | undefined,
  lines: readonly NodeStatus[],
): readonly NodeStatus[] {
  const start = stop && store.rejected.endOf(stop);
  if (start === undefined) return lines;
  const remedy = { code: 'stop-or-start', resource: start.spec.resource } as const;
  return lines.map((line) =>
    line.isCurrent ? line : withRemedy(withWarning(line, stopOrStartText(start)), remedy),
  );
}

function withWarning(line: NodeStatus, text: string): NodeStatus {
  const warning = line.warning === undefined ? text : clipReason(`${line.warning}; ${text}`);
  return { ...line, warning };
}

function withRemedy(line: NodeStatus, remedy: Remedy): NodeStatus {
  return { ...line, remedies: [remedy, ...(line.remedies ?? [])].slice(0, remediesLimit) };
}

function whyUnreachable(host: RolloutHost, { name, status }: Member): string {
  if (status === 'alive') return 'it is not responding';
  if (isInMaintenance(host, name)) return 'it is offline';
  return status === 'left' ? 'it has shut down' : 'this member has failed';
}

/**
 * Fills in the reason for nodes that lack a version because its signer was removed or revoked. Such
 * nodes never store the spec, so they cannot tell it from a forged one.
 */
async function withRemovedSigners(
  { host, store, verifier }: EngineParts,
  resource: string,
  lines: readonly NodeStatus[],
): Promise<readonly NodeStatus[]> {
  const isUnexplained = ({ isCurrent, problem, phase, leasedTo }: NodeStatus) =>
    !isCurrent && (problem ?? phase ?? leasedTo) === undefined;
  if (!lines.some(isUnexplained)) return lines;
  const problems = new Map<Spec | undefined, string>();
  for (const spec of store.of(resource)) {
    const rejection = await verifier.rejection(spec);
    if (rejection?.code === 'unauthorized')
      problems.set(
        spec,
        clipReason(`${spec.version} must be rolled out again: ${rejection.message}`),
      );
  }
  return lines.map((line) => {
    const member = isUnexplained(line) ? host.member(line.name) : undefined;
    const problem = member && problems.get(store.desiredFor(member, resource));
    return problem ? withRemedy({ ...line, problem }, { code: 'sign-again', resource }) : line;
  });
}

function selected(
  { kind }: RolloutHost,
  names: readonly string[],
  { resource, after }: Selection,
): string[] {
  const isSelected = (name: string) =>
    (resource === undefined ? ownerOf(kind, name) === undefined : name === resource) &&
    (after === undefined || byCodePoint(name, after) > 0);
  return names.filter(isSelected).sort(byCodePoint);
}
