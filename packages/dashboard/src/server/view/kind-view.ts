import type { ClusterStatus } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import {
  byCodePoint,
  compileCost,
  type MemberSelector,
  memberSelector,
} from '@tserf/core/internal';
import {
  type HistoryEntry,
  isRolloutAction,
  type RolloutProtocol,
  rolloutProtocol,
  syncOf,
  type View,
} from '@tserf/rollout/protocol';
import type { Entry, Kind, Resource, ResourceNode, Rollout, Spec } from '../../api/schemas.js';
import { endEntry, startEntry } from './release-entries.js';
import { ReleaseHistory } from './release-history.js';
import { type QueryHost, Survey } from './survey.js';

/** A resource as one node reports it. */
type ReportedResource = View['resources'][number];

/**
 * Reports from members are untrusted, so they are bounded. `patternCost` is the total `compileCost`
 * of all specs.
 */
const limits = { resources: 1_000, patternCost: 10_000 };

/** Maximum time between a result and its announcement event, allowing for delays and clock skew. */
const announcementMs = 60_000;

/** The resources of one rollout kind in the whole cluster, merged from what each node reports. */
export class KindView {
  readonly reports: Survey<RolloutProtocol['queries']['view']>;
  /** Undefined until a node has replied. */
  kind: Kind | undefined;
  resources: readonly Resource[] = [];
  readonly #host: QueryHost;
  readonly #selfName: string;
  readonly #protocol: RolloutProtocol;
  readonly #history: ReleaseHistory;
  /** Keyed by spec ID. */
  #selectors = new Map<string, MemberSelector>();
  /** The command names from which the names of result events are derived. */
  #commands: readonly string[] = [];

  constructor(host: QueryHost, selfName: string, plugin: string) {
    this.#host = host;
    this.#selfName = selfName;
    this.#protocol = rolloutProtocol(plugin);
    this.reports = new Survey(host, this.#protocol.queries.view, {});
    this.#history = new ReleaseHistory(host, this.#protocol);
  }

  /** The starts and results of all known rollouts. */
  get entries(): Entry[] {
    const { plugin } = this.#protocol;
    const running = this.resources.flatMap(({ name: resource, rollout }) =>
      rollout && !rollout.end ? [{ ...rollout, resource, beganMs: rollout.at }] : [],
    );
    const started = [...this.#history.entries, ...running].filter(({ action }) =>
      isRolloutAction(action),
    );
    return [
      ...started.map((rollout) => startEntry(rollout, plugin)),
      ...this.#history.entries.map((rollout) => endEntry(rollout, plugin)),
    ];
  }

  /** Queries the coordinators of running rollouts for their progress. */
  pollCoordinators(): Promise<void> {
    const running = this.resources.flatMap(({ rollout }) =>
      rollout && !rollout.end ? rollout : [],
    );
    return this.reports.ask([...new Set(running.map(({ coordinator }) => coordinator))]);
  }

  fetchHistories(): Promise<void> {
    return this.#history.fetch([...this.reports.live()]);
  }

  /**
   * Whether an entry is the announcement of a result that has its own entry or is about to get one.
   */
  isAnnouncement({ kind, type, name, at }: Entry): boolean {
    const isSuccess = this.#commands.some((command) => name === `${command}-succeeded`);
    const isResult = isSuccess || this.#commands.some((command) => name === `${command}-failed`);
    if (kind !== 'event' || type !== 'received' || !isResult) return false;
    const isSame = ({ result, endedMs }: HistoryEntry) =>
      (result === 'succeeded') === isSuccess && Math.abs(endedMs - at) < announcementMs;
    return Date.now() - at < announcementMs || this.#history.entries.some(isSame);
  }

  /** Computes `kind` and `resources` from the replies so far. */
  async update(status: ClusterStatus | undefined): Promise<void> {
    const reports = [...this.reports.live()];
    // Prefer the local plugin's report, because the kind's names appear in the commands that the
    // page suggests.
    const view = this.reports.of(this.#selfName) ?? reports[0]?.[1];
    const names = view?.kind;
    const kind = names && { ...names, plugin: this.#protocol.plugin };
    this.resources = kind ? await this.#merge(kind, reports, status) : [];
    this.kind = kind;
    this.#commands = [names?.command, view?.auxiliaryCommand].filter((each) => each !== undefined);
  }

  async #merge(
    kind: Kind,
    reports: readonly [string, View][],
    status: ClusterStatus | undefined,
  ): Promise<Resource[]> {
    const byName = new Map<string, Map<string, ReportedResource>>();
    for (const [node, { resources }] of reports)
      for (const resource of resources.filter(({ here, spec, rollout }) => here ?? spec ?? rollout))
        byName.set(resource.name, (byName.get(resource.name) ?? new Map()).set(node, resource));
    const selectors = new Map<string, MemberSelector>();
    const merged: Resource[] = [];
    let cost = 0;
    for (const [name, byNode] of [...byName].slice(0, limits.resources)) {
      const specs = [...byNode.values()].flatMap(({ spec }) => spec ?? []);
      const spec = specs.sort((a, b) => a.at - b.at || byCodePoint(a.id, b.id)).at(-1);
      for (const pattern of Object.values(spec?.to ?? {})) cost += 1 + compileCost(pattern);
      if (spec && cost <= limits.patternCost)
        selectors.set(spec.id, this.#selectors.get(spec.id) ?? (await selectorOf(spec)));
      const holders = holdersOf([...byNode.values()], status);
      const nodes = this.#host.members().flatMap((member) => {
        const isMissed = member.status !== 'alive' && holders.has(member.name);
        const isSelected = member.status !== 'left' && selectors.get(spec?.id ?? '')?.(member);
        const desired = isSelected || isMissed ? spec?.version : undefined;
        return resourceNode(member, byNode.get(member.name), desired) ?? [];
      });
      const isForAll = Object.keys(spec?.to ?? {}).length === 0;
      const sync = syncOf(
        nodes.map(({ name, state, version, problem }) => {
          const { leasedTo, stop, isInSync = state === 'current' } = byNode.get(name) ?? {};
          // A node's report may be older than the spec.
          const lacksSpec = isForAll && spec !== undefined && !stop && version !== spec.version;
          return { isCurrent: isInSync && !lacksSpec, problem, leasedTo, stop };
        }),
      );
      merged.push({ name, kind, spec, nodes, sync, rollout: this.#rolloutOf(name, byNode) });
    }
    this.#selectors = selectors;
    return merged.sort((a, b) => byCodePoint(a.name, b.name));
  }

  /**
   * Returns a resource's most recent rollout. The coordinator's report has the most detail. If the
   * coordinator is gone or has restarted, the result is taken from the history instead.
   */
  #rolloutOf(name: string, byNode: ReadonlyMap<string, ReportedResource>): Rollout | undefined {
    const all: Rollout[] = [...byNode.values()].flatMap(({ rollout }) => rollout ?? []);
    const last = this.#history.entries.findLast(
      ({ resource, action }) => resource === name && isRolloutAction(action),
    );
    if (last !== undefined && !all.some(({ id }) => id === last.id)) all.push(fromHistory(last));
    const endOf = ({ end }: Rollout) => end?.at ?? Number.MAX_VALUE;
    return all.sort((a, b) => endOf(a) - endOf(b)).at(-1);
  }
}

/**
 * Returns a selector for the unresponsive members that a spec targets. For a spec without patterns
 * it selects none, because we can't know which of those members run the plugin.
 */
async function selectorOf({ to }: Spec): Promise<MemberSelector> {
  const none = () => false;
  return Object.keys(to).length === 0 ? none : memberSelector(to).catch(() => none);
}

/** The nodes that the status lists for a resource's service, including those that are away. */
function holdersOf(reports: readonly ReportedResource[], status: ClusterStatus | undefined) {
  const names = new Set(reports.map(({ service }) => service));
  const services = status?.services.filter(({ name }) => names.has(name)) ?? [];
  return new Set(services.flatMap(({ nodes }) => nodes.map(({ node }) => node)));
}

function resourceNode(
  { name, hasNoAgent }: SerfMember,
  reported: ReportedResource | undefined,
  desired: string | undefined,
): ResourceNode | undefined {
  if (reported !== undefined) return reported.here && { name, ...reported.here };
  return desired === undefined || hasNoAgent ? undefined : { name, desired, state: 'unknown' };
}

function fromHistory(finished: HistoryEntry): Rollout {
  const { id, version, by, coordinator, result, reason, nodes } = finished;
  const state = result === 'succeeded' ? 'done' : 'failed';
  return {
    id,
    action: isRolloutAction(finished.action) ? finished.action : 'update',
    version,
    by,
    coordinator,
    at: finished.beganMs,
    counts: nodes.count === 0 ? {} : { [state]: nodes.count },
    nodes: nodes.names.map((name) => ({ name, state, reason })),
    end: { at: finished.endedMs, result, reason },
  };
}
