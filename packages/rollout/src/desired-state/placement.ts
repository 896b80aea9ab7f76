// See docs/internals/protocol/rollouts.md, "Rollbacks".

import { memberSelector } from '@tserf/agent/experimental';
import type { Member } from '../host/host.js';
import { jsonBytes } from '../protocol/limits.js';
import {
  type Assignment,
  assignmentSchema,
  beforeLimit,
  isSame,
  type Version,
  type VersionSpec,
} from '../protocol/spec.js';

/** An envelope repeats `before` in its evidence, so several versions must be small to fit. */
const beforeLimitBytes = 4_000;

/** An assignment, with the names of the nodes that its `to` selects. */
export interface Placed extends Assignment {
  readonly nodes: ReadonlySet<string>;
}

export interface PlacedSpec extends Placed {
  readonly spec: VersionSpec;
  readonly before: readonly Placed[];
}

/** Evaluates all selectors in these specs, so that decisions need only compare names. */
export function placeSpecs(
  specs: readonly VersionSpec[],
  members: readonly Member[],
): Promise<PlacedSpec[]> {
  const place = async (assignment: Assignment) => ({
    ...assignmentSchema.parse(assignment),
    nodes: await selectedNames(assignment.to, members),
  });
  const placed = specs.map(async (spec) => {
    const before = await Promise.all((spec.before ?? []).map(place));
    return { ...(await place(spec)), spec, before };
  });
  return Promise.all(placed);
}

/** An invalid pattern selects nothing. A signer takes those in `before` from its agent. */
export async function selectedNames(
  to: VersionSpec['to'],
  members: readonly Member[],
): Promise<ReadonlySet<string>> {
  const isSelected = await memberSelector(to).catch(() => () => false);
  return new Set(members.filter(isSelected).map(({ name }) => name));
}

/** Returns the last assignment that selects a node. */
export function assignedTo<Each extends Placed>(node: string, assignments: readonly Each[]) {
  return assignments.findLast(({ nodes }) => nodes.has(node));
}

/**
 * Returns the `before` of a new spec. A node that stays on its version keeps its previous one. A
 * rollback never records the version that it undoes, so that a second one can't bring that back.
 */
export function assignmentsBefore(
  next: Version & Pick<VersionSpec, 'type'>,
  targets: readonly string[],
  specs: readonly PlacedSpec[],
): Assignment[] | undefined {
  const previous = targets.map((node) => {
    const desired = assignedTo(node, specs);
    if (isSame(desired, next)) return assignedTo(node, desired?.before ?? []);
    return next.type === 'rollback' ? undefined : desired;
  });
  const keyOf = ({ version, content, to }: Placed) => JSON.stringify([version, content, to]);
  const wanted = new Set([...new Set(previous)].flatMap((each) => (each ? keyOf(each) : [])));
  if (wanted.size === 0) return undefined;
  // Several specs may have recorded the same assignment. It belongs where it first occurs.
  const placed = allAssignments(specs).filter((each) => wanted.delete(keyOf(each)));
  const isFaithful = targets.every(
    (node, index) => !previous[index] || isSame(assignedTo(node, placed), previous[index]),
  );
  const before = placed.map((each) => assignmentSchema.parse(each));
  const fits = before.length <= beforeLimit && jsonBytes(before) <= beforeLimitBytes;
  return isFaithful && (fits || before.length === 1) ? before : [];
}

/** Lists these specs, each preceded by the assignments that it has replaced. */
export function allAssignments(specs: readonly PlacedSpec[]): Placed[] {
  return specs.flatMap((spec) => [...spec.before, spec]);
}
