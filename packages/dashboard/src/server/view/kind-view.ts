import type { SerfMember } from '@tserf/core';
import {
  byCodePoint,
  compileCost,
  type MemberSelector,
  memberSelector,
} from '@tserf/core/internal';
import {
  type HistoryEntry,
  type RolloutProtocol,
  rolloutProtocol,
  type View,
} from '@tserf/rollout/protocol';
import type { Entry, Kind, Resource, ResourceNode, Rollout, Spec } from '../../api/schemas.js';
import { endEntry, startEntry } from './release-entries.js';
import { askNode, type QueryHost, Survey } from './survey.js';

/** A resource as one node reports it. */
type ReportedResource = View['resources'][number];

/** Any member can report anything. `patternCost` is the total `compileCost` of all specs. */
const limits = {
  resources: 1_000,
  finished: 2_000,
  finishedCharacters: 4_000_000,
  concurrentHistories: 8,
  patternCost: 10_000,
};

/** The resources of one rollout kind in the whole cluster, merged from what each node reports. */
export class KindView {
  readonly reports: Survey<RolloutProtocol['queries']['view']>;
  /** Undefined while no node has replied. */
  kind: Kind | undefined;
  resources: readonly Resource[] = [];
  readonly #host: QueryHost;
  readonly #selfName: string;
  readonly #protocol: RolloutProtocol;
  /** The oldest comes first. */
  #finished: readonly HistoryEntry[] = [];
  /** The IDs of the newest entries of the histories that were fetched, or are being fetched. */
  #fetched = new Set<string>();
  /** By the ID of the spec. */
  #selectors = new Map<string, MemberSelector>();

  constructor(host: QueryHost, selfName: string, plugin: string) {
    this.#host = host;
    this.#selfName = selfName;
    this.#protocol = rolloutProtocol(plugin);
    this.reports = new Survey(host, this.#protocol.queries.view, {});
  }

  /** The starts and results of all known rollouts. */
  get entries(): Entry[] {
    const { plugin } = this.#protocol;
    const running = this.resources.flatMap(({ name: resource, rollout }) =>
      rollout && !rollout.end ? [{ ...rollout, resource, beganMs: rollout.at }] : [],
    );
    const started = [...this.#finished, ...running].filter(({ action }) => action !== 'reconcile');
    return [
      ...started.map((rollout) => startEntry(rollout, plugin)),
      ...this.#finished.map((rollout) => endEntry(rollout, plugin)),
    ];
  }

  /** Queries the coordinators of running rollouts for their progress. */
  pollCoordinators(): Promise<void> {
    const running = this.resources.flatMap(({ rollout }) =>
      rollout && !rollout.end ? rollout : [],
    );
    return this.reports.ask([...new Set(running.map(({ coordinator }) => coordinator))]);
  }

  /** Fetches the histories that have changed. Nodes with the same newest entry usually have the same history, so one of them is asked. */
  async fetchHistories(): Promise<void> {
    const holders = new Map<string, string>();
    for (const [node, { lastEnded }] of this.reports.live())
      if (lastEnded) holders.set(lastEnded, node);
    this.#fetched = new Set([...this.#fetched].filter((id) => holders.has(id)));
    const missing = [...holders].filter(([id]) => !this.#fetched.has(id));
    const fetching = missing.slice(0, limits.concurrentHistories).map(async ([id, node]) => {
      this.#fetched.add(id);
      const history = await askNode(
        this.#host,
        this.#protocol.queries.history,
        { sinceMs: 0 },
        node,
      );
      if (history === undefined) return void this.#fetched.delete(id);
      const byId = new Map([...history, ...this.#finished].map((each) => [each.id, each]));
      this.#finished = newest([...byId.values()]);
    });
    await Promise.all(fetching);
  }

  /** Computes `kind` and `resources` from the replies so far. */
  async update(): Promise<void> {
    const reports = [...this.reports.live()];
    // The names appear in commands that the page suggests, so this node's own plugin has the last word.
    const names = (this.reports.of(this.#selfName) ?? reports[0]?.[1])?.kind;
    const kind = names && { ...names, plugin: this.#protocol.plugin };
    this.resources = kind ? await this.#merge(kind, reports) : [];
    this.kind = kind;
  }

  async #merge(kind: Kind, reports: readonly [string, View][]): Promise<Resource[]> {
    const byName = new Map<string, Map<string, ReportedResource>>();
    for (const [node, { resources }] of reports)
      for (const resource of resources.filter(({ here, spec, rollout }) => here ?? spec ?? rollout))
        byName.set(resource.name, (byName.get(resource.name) ?? new Map()).set(node, resource));
    const selectors = new Map<string, MemberSelector>();
    const merged: Resource[] = [];
    let cost = 0;
    for (const [name, byNode] of [...byName].slice(0, limits.resources)) {
      const specs = [...byNode.values()].flatMap(({ spec }) => spec ?? []);
      const spec = specs.sort((a, b) => a.number - b.number || a.at - b.at).at(-1);
      for (const pattern of Object.values(spec?.to ?? {})) cost += 1 + compileCost(pattern);
      if (spec && cost <= limits.patternCost)
        selectors.set(spec.id, this.#selectors.get(spec.id) ?? (await selectorOf(spec)));
      const nodes = this.#host.members().flatMap((member) => {
        const desired = spec && selectors.get(spec.id)?.(member) ? spec.version : undefined;
        return resourceNode(member, byNode.get(member.name), desired) ?? [];
      });
      merged.push({ name, kind, spec, nodes, rollout: this.#rolloutOf(name, byNode) });
    }
    this.#selectors = selectors;
    return merged.sort((a, b) => byCodePoint(a.name, b.name));
  }

  /** The coordinator has the details. If it is gone or has restarted, the history still has the result. */
  #rolloutOf(name: string, byNode: ReadonlyMap<string, ReportedResource>): Rollout | undefined {
    const all = [...byNode.values()].flatMap(({ rollout }) => rollout ?? []);
    const last = this.#finished.findLast(
      ({ resource, action }) => resource === name && action !== 'reconcile',
    );
    if (last !== undefined && !all.some(({ id }) => id === last.id)) all.push(fromHistory(last));
    const endOf = ({ end }: Rollout) => end?.at ?? Number.MAX_VALUE;
    return all.sort((a, b) => endOf(a) - endOf(b)).at(-1);
  }
}

/** As many of the newest as the limits allow, oldest first. */
function newest(finished: HistoryEntry[]): HistoryEntry[] {
  const sorted = finished.sort((a, b) => a.endedMs - b.endedMs).slice(-limits.finished);
  let characters = 0;
  const tooOld = sorted.findLastIndex((each) => {
    characters += JSON.stringify(each).length;
    return characters > limits.finishedCharacters;
  });
  return sorted.slice(tooOld + 1);
}

/** A spec without patterns selects no silent member, because nobody knows which of them have the plugin. */
async function selectorOf({ to }: Spec): Promise<MemberSelector> {
  const none = () => false;
  return Object.keys(to).length === 0 ? none : memberSelector(to).catch(() => none);
}

function resourceNode(
  { name, status }: SerfMember,
  reported: ReportedResource | undefined,
  desired: string | undefined,
): ResourceNode | undefined {
  if (reported !== undefined) return reported.here && { name, ...reported.here };
  return desired === undefined || status === 'left'
    ? undefined
    : { name, desired, state: 'unknown' };
}

function fromHistory(finished: HistoryEntry): Rollout {
  const { id, action, version, by, coordinator, result, reason } = finished;
  const node =
    result === 'succeeded' ? { state: 'done' as const } : { state: 'failed' as const, reason };
  return {
    id,
    action,
    version,
    by,
    coordinator,
    at: finished.beganMs,
    away: [],
    nodes: finished.nodes.map((name) => ({ name, phase: '', ...node })),
    end: { at: finished.endedMs, result, reason },
  };
}
