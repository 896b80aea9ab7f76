// What a rollback means, as pure functions. See docs/internals/protocol/rollouts.md, "Rollbacks".

import { allAssignments, assignedTo, type PlacedSpec } from '../desired-state/placement.js';
import { sampleOf, sampleText } from '../protocol/limits.js';
import type { RollbackProposal } from '../protocol/rollback.js';
import {
  hasSameTargets,
  isForAll,
  isSame,
  type Version,
  type VersionSpec,
} from '../protocol/spec.js';

/** Maximum number of commands in a refusal, and length of a pattern that nodes still compile. */
const limits = { choices: 8, pattern: 4_000 };

/** A resource's committed specs, oldest first, and the nodes that have it or may have it. */
export interface Fleet {
  readonly specs: readonly PlacedSpec[];
  readonly nodes: readonly string[];
}

interface Request {
  /** The version to go back to. If undefined, there must be exactly one candidate. */
  readonly version: string | undefined;
  /** Empty without `-to`, which means every node that has a desired version. */
  readonly to: VersionSpec['to'];
  /** The nodes that `to` selects. */
  readonly selected: ReadonlySet<string>;
  /** The releases named `version` that nodes have kept, by node. */
  readonly kept?: ReadonlyMap<string, Version>;
}

export interface Rollback {
  readonly type: 'rollback';
  readonly proposal: RollbackProposal;
  readonly content: Version['content'];
  /** Without `-to`, the spec whose targets the rollback inherits. */
  readonly undoes: VersionSpec | undefined;
  /**
   * Set if a spec of an undone version stays in effect, if only for new nodes. It lists the existing
   * nodes that keep that version.
   */
  readonly keepers: readonly string[] | undefined;
}

interface Refusal {
  readonly type: 'refusal';
  readonly reason: string;
}

/** Decides which version goes to which nodes, or refuses if that would be a guess. */
export function decideRollback(request: Request, fleet: Fleet): Rollback | Refusal {
  const { specs } = fleet;
  const { to, selected } = request;
  const targets = fleet.nodes.filter((node) =>
    isForAll(request) ? assignedTo(node, specs) !== undefined : selected.has(node),
  );
  const current = desiredBy(targets, specs);
  const newest = current.at(-1);
  if (newest === undefined) return refusal('no version was rolled out to these nodes');
  const back =
    request.version === undefined
      ? onlyPrevious(newest, targets, specs)
      : namedVersion(request.version, targets, specs, request.kept);
  if ('reason' in back) return back;

  const undone = current.filter((spec) => !isSame(spec, back));
  // Repeating a rollback retries the nodes on which it failed.
  if (undone.length === 0 && newest.spec.type !== 'rollback')
    return refusal(
      `nothing to roll back: ${back.version} is still the desired version, and nodes return to it by themselves after a failed rollout`,
    );
  const affected = fleet.nodes.filter((node) => includes(undone, assignedTo(node, specs)));
  const keepers = affected.filter((node) => !selected.has(node));
  if (keepers.length > 0 && request.version === undefined)
    return refusal(`${listed(keepers)} would keep ${newest.version}`);

  // A spec for all nodes could reach nodes that no operator has ever selected. Prefer the oldest
  // spec of a current version, so that no spec is left to give that version to new nodes.
  const covering = specs.filter(({ nodes }) => targets.every((node) => nodes.has(node)));
  const inherited = covering.find((spec) => includes(current, spec)) ?? covering.at(-1);
  if (isForAll(request) && inherited === undefined)
    return refusal('no rollout has targeted all of these nodes, so -to is required');
  const undoes = isForAll(request) ? inherited?.spec : undefined;
  const scope = undoes ?? request;
  const lingers =
    !isForAll(scope) &&
    specs.some((spec) => includes(undone, spec) && !hasSameTargets(spec, scope));
  const replaces = [...new Set(undone.map(({ version }) => version))];
  const nodes = sampleOf(affected.filter((node) => selected.has(node)));
  return {
    type: 'rollback',
    proposal: { version: back.version, to, replaces, nodes },
    content: back.content,
    undoes,
    keepers: lingers ? keepers : undefined,
  };
}

/** Lists rollbacks that `decideRollback` accepts, and that change something. */
export function rollbackChoices(fleet: Fleet): RollbackProposal[] {
  const groups = new Map<string, string[]>();
  for (const node of fleet.nodes) {
    const version = previousOf(node, fleet.specs)?.version;
    if (version !== undefined) groups.set(version, [...(groups.get(version) ?? []), node]);
  }
  const choices = [...groups].slice(0, limits.choices).flatMap(([version, group]) => {
    const propose = (to: VersionSpec['to'], nodes: readonly string[]) => {
      const decision = decideRollback({ version, to, selected: new Set(nodes) }, fleet);
      return decision.type === 'rollback' ? decision : undefined;
    };
    const forAll = propose({}, fleet.nodes);
    const to = selectorFor(group, fleet.specs);
    const forGroup = to && propose(to, group);
    if (forAll?.proposal.nodes.count !== group.length) return [forAll, forGroup];
    // Both change the same nodes, but only the one with -to still works after another group's choice.
    return groups.size > 1 && forGroup && !forGroup.keepers ? forGroup : forAll;
  });
  return choices.flatMap((choice) => choice?.proposal ?? []).slice(0, limits.choices);
}

/** Returns the specs that are the desired state of at least one of these nodes, oldest first. */
function desiredBy(nodes: readonly string[], specs: readonly PlacedSpec[]): PlacedSpec[] {
  const desired = new Set(nodes.map((node) => assignedTo(node, specs)));
  return specs.filter((spec) => desired.has(spec));
}

/** Returns the version that all targets would have without `newest`. */
function onlyPrevious(
  newest: PlacedSpec,
  targets: readonly string[],
  specs: readonly PlacedSpec[],
): Version | Refusal {
  // Going back further, or on other nodes, takes a version.
  if (newest.spec.type === 'rollback')
    return refusal(`the last change was already a rollback, to ${newest.version}`);
  const [first, ...others] = targets.map((node) => {
    const desired = assignedTo(node, specs);
    return isSame(desired, newest) ? previousOf(node, specs) : desired;
  });
  if (others.some((other) => !isSame(other, first)))
    return refusal(`the nodes had different versions before ${newest.version}`);
  return first ?? refusal(`there is no record of a version before ${newest.version}`);
}

/**
 * Finds the content of a version that is each target's desired or previous one, or that the target
 * has kept. If several have this name, it means the previous one.
 */
function namedVersion(
  name: string,
  targets: readonly string[],
  specs: readonly PlacedSpec[],
  kept: Request['kept'],
): Version | Refusal {
  const current = desiredBy(targets, specs);
  const keptBy = (node: string) => kept?.get(node) ?? [];
  const candidates = [
    ...targets.flatMap(keptBy),
    ...current,
    ...current.flatMap(({ before }) => before),
  ].filter(({ version }) => version === name);
  const strangersTo = (version: Version | undefined) =>
    targets.filter((node) => !includes(versionsOf(node, specs).concat(keptBy(node)), version));
  const found = candidates.findLast((version) => strangersTo(version).length === 0);
  if (found !== undefined) return found;
  const strangers = listed(strangersTo(candidates.at(-1)));
  return refusal(
    `${name} is neither the previous version of ${strangers}, nor known to be kept there`,
  );
}

/** A node without a previous version doesn't follow the others, whose version may be a trial. */
function versionsOf(node: string, specs: readonly PlacedSpec[]): Version[] {
  return [assignedTo(node, specs), previousOf(node, specs)].filter((each) => each !== undefined);
}

function previousOf(node: string, specs: readonly PlacedSpec[]): Version | undefined {
  return assignedTo(node, assignedTo(node, specs)?.before ?? []);
}

/** Returns patterns that select exactly these nodes, preferably ones that an operator has used. */
function selectorFor(
  group: readonly string[],
  specs: readonly PlacedSpec[],
): VersionSpec['to'] | undefined {
  const used = allAssignments(specs)
    .filter((each) => !isForAll(each))
    .findLast(({ nodes }) => nodes.size === group.length && group.every((node) => nodes.has(node)));
  if (used !== undefined) return used.to;
  const name = group.map((node) => node.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('|');
  return name.length > limits.pattern ? undefined : { name };
}

function includes(versions: readonly Version[], version: Version | undefined): boolean {
  return versions.some((each) => isSame(each, version));
}

function listed(nodes: readonly string[]): string {
  return sampleText(sampleOf(nodes));
}

function refusal(reason: string): Refusal {
  return { type: 'refusal', reason };
}
