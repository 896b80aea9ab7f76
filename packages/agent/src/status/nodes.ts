import type { Tags } from '@tserf/core';
import type { PublishedPool } from '../health/pools/pool.js';
import type { LocalService } from '../health/service-report.js';
import type { NodeRecord } from '../node/node-record.js';
import { downServices } from '../node/tags/down-tag.js';
import { isHung } from '../node/tags/unfit-tag.js';
import { type Absence, absenceOf, isOverdue, type NodeWarning, type StatusFacts } from './facts.js';
import type { NodeSummary } from './protocol.js';

/** The facts about one node, from all sources. */
export interface Node {
  readonly name: string;
  /** Empty unless the node is alive. */
  readonly tags: Tags;
  readonly services: readonly LocalService[];
  readonly plugins: readonly string[] | undefined;
  readonly tserfVersion: string | undefined;
  readonly warnings: readonly NodeWarning[];
  readonly pools: readonly PublishedPool[];
  readonly isEphemeral: boolean;
  /** Whether it may be absent only because this agent has not reached it yet. */
  readonly isUnreached: boolean;
  readonly absence: Absence | undefined;
  readonly maintenance: Extract<NodeRecord, { type: 'maintenance' }> | undefined;
  /**
   * Whether the node is ephemeral and permanently gone. Such a node is counted only for services
   * that have no other node.
   */
  readonly isExempt: boolean;
  readonly previous: NodeSummary | undefined;
}

export function nodesOf(facts: StatusFacts): Node[] {
  const members = new Map(facts.members.map((member) => [member.name, member]));
  const inventory = new Map(facts.inventory.map((known) => [known.node, known]));
  const records = new Map(facts.records.map((record) => [record.node, record]));
  const summaries = new Map(facts.previous?.nodes.map((node) => [node.name, node]));
  const names = new Set([...members.keys(), ...inventory.keys(), ...records.keys()]);
  return [...names].flatMap((name): Node[] => {
    const member = members.get(name);
    const known = inventory.get(name);
    const record = records.get(name);
    const previous = summaries.get(name);
    const absence = absenceOf(member?.status, known?.absence ?? absenceIn(previous), facts.nowMs);
    // Omit a removed or retired node only if it is absent. One that is still alive may have
    // rejected its retirement and still be receiving requests.
    if (absence !== undefined && (known?.isRemoved || record?.type === 'retired')) return [];
    // Serf agents and embedded members are not in the inventory, so they count as missing only
    // while they are listed as failed.
    const isMissed = known !== undefined || record !== undefined || member?.status === 'failed';
    if (absence !== undefined && !isMissed) return [];

    const tags = absence === undefined ? (member?.tags ?? {}) : {};
    const isEphemeral = known?.isEphemeral ?? false;
    const isGone = absence?.cause === 'stopped' || (absence && isOverdue(absence, facts));
    return [
      {
        name,
        tags,
        services: withDownServices(known?.services ?? [], tags),
        // A live node with a tombstone has come back, and its new entry has not arrived yet.
        plugins: known?.isRemoved ? undefined : known && (known.plugins ?? []),
        tserfVersion: known?.isRemoved ? undefined : known?.tserfVersion,
        warnings: absence === undefined ? withHungWarning(known?.warnings ?? [], tags) : [],
        pools: known?.pools ?? [],
        isEphemeral,
        isUnreached: member === undefined && facts.isSettled === false,
        absence,
        maintenance: record?.type === 'maintenance' ? record : undefined,
        isExempt: isEphemeral && isGone === true && record === undefined,
        previous,
      },
    ];
  });
}

function absenceIn(node: NodeSummary | undefined): Absence | undefined {
  if (node?.state !== 'failed' && node?.state !== 'stopped') return undefined;
  return { cause: node.state, sinceMs: node.sinceMs };
}

/** Adds any services that a script has listed in the `down` tag but that no plugin knows about. */
function withDownServices(services: readonly LocalService[], tags: Tags): readonly LocalService[] {
  const others = downServices(tags).filter((name) => !services.some((each) => each.name === name));
  return [...services, ...others.map((name): LocalService => ({ name, condition: 'ready' }))];
}

function withHungWarning(warnings: readonly NodeWarning[], tags: Tags): readonly NodeWarning[] {
  if (!isHung(tags)) return warnings;
  const message = 'its main thread is blocked, so no checks or handlers run (restart the agent)';
  return [{ name: 'agent', message }, ...warnings.filter(({ name }) => name !== 'agent')];
}
