import type { HttpHost } from '@tserf/agent/http';
import type { SerfMember } from '@tserf/core';
import {
  byCodePoint,
  compileCost,
  type MemberSelector,
  memberSelector,
} from '@tserf/core/internal';
import type { View as RolloutReport } from '@tserf/rollout/protocol';
import type { App, AppNode, Entry, Rollout, Spec } from '../../api/schemas.js';
import { type EndedRollout, rolloutQuestions } from './questions.js';
import { endEntry, startEntry } from './release-entries.js';
import { askNode, Survey } from './survey.js';

type Item = RolloutReport['resources'][number];

/** Any member can report anything. `patternCost` is the `compileCost` of all specs together. */
const limits = {
  apps: 1_000,
  ended: 2_000,
  endedCharacters: 4_000_000,
  historiesAtOnce: 8,
  patternCost: 10_000,
};

/** The apps or the files of the whole cluster, put together from what each node reports. */
export class Apps {
  readonly reports: Survey<RolloutReport>;
  list: readonly App[] = [];
  readonly #host: HttpHost;
  readonly #kind: App['kind'];
  /** The oldest comes first. */
  #ended: readonly EndedRollout[] = [];
  /** The last entries of the histories that were fetched, or are being fetched. */
  #fetched = new Set<string>();
  /** By spec. */
  #selectors = new Map<string, MemberSelector>();

  constructor(host: HttpHost, kind: App['kind']) {
    this.#host = host;
    this.#kind = kind;
    this.reports = new Survey(host, rolloutQuestions(kind).report);
  }

  /** The starts and ends of all rollouts that are known. */
  get entries(): Entry[] {
    const running = this.list.flatMap(({ name: resource, rollout }) =>
      rollout && !rollout.end ? [{ ...rollout, resource, beganMs: rollout.at }] : [],
    );
    const begun = [...this.#ended, ...running].filter(({ action }) => action !== 'reconcile');
    return [...begun.map(startEntry), ...this.#ended.map(endEntry)];
  }

  /** Asks the coordinators of running rollouts for their progress. */
  follow(): Promise<void> {
    const running = this.list.flatMap(({ rollout }) => (rollout && !rollout.end ? rollout : []));
    return this.reports.ask([...new Set(running.map(({ coordinator }) => coordinator))]);
  }

  /** Fetches the histories that have changed. Nodes whose histories end with the same rollout mostly have the same one. */
  async fetchHistories(): Promise<void> {
    const holders = new Map<string, string>();
    for (const [node, { lastEnded }] of this.#living()) if (lastEnded) holders.set(lastEnded, node);
    this.#fetched = new Set([...this.#fetched].filter((id) => holders.has(id)));
    const missing = [...holders].filter(([id]) => !this.#fetched.has(id));
    const fetching = missing.slice(0, limits.historiesAtOnce).map(async ([id, node]) => {
      this.#fetched.add(id);
      const answer = await askNode(this.#host, rolloutQuestions(this.#kind).history, node);
      if (answer === undefined) return void this.#fetched.delete(id);
      const byId = new Map([...answer.history, ...this.#ended].map((each) => [each.id, each]));
      this.#ended = newest([...byId.values()]);
    });
    await Promise.all(fetching);
  }

  /** Makes `list` from the answers so far. */
  async update(): Promise<void> {
    const byName = new Map<string, Map<string, Item>>();
    for (const [node, { resources: items }] of this.#living())
      for (const resource of items.filter(({ here, spec, rollout }) => here ?? spec ?? rollout))
        byName.set(resource.name, (byName.get(resource.name) ?? new Map()).set(node, resource));
    const selectors = new Map<string, MemberSelector>();
    const list: App[] = [];
    let cost = 0;
    for (const [name, items] of [...byName].slice(0, limits.apps)) {
      const specs = [...items.values()].flatMap(({ spec }) => spec ?? []);
      const spec = specs.sort((a, b) => a.number - b.number || a.at - b.at).at(-1);
      for (const pattern of Object.values(spec?.to ?? {})) cost += 1 + compileCost(pattern);
      if (spec && cost <= limits.patternCost)
        selectors.set(spec.id, this.#selectors.get(spec.id) ?? (await selectorOf(spec)));
      const nodes = this.#host.members().flatMap((member) => {
        const desired = spec && selectors.get(spec.id)?.(member) ? spec.version : undefined;
        return appNode(member, items.get(member.name), desired) ?? [];
      });
      list.push({ name, kind: this.#kind, spec, nodes, rollout: this.#rolloutOf(name, items) });
    }
    this.#selectors = selectors;
    this.list = list.sort((a, b) => byCodePoint(a.name, b.name));
  }

  *#living(): Generator<[string, RolloutReport]> {
    for (const { name, status } of this.#host.members()) {
      const report = status === 'alive' ? this.reports.of(name) : undefined;
      if (report !== undefined) yield [name, report];
    }
  }

  /** The coordinator knows most. When it is gone or was restarted, the history still has the result. */
  #rolloutOf(name: string, items: ReadonlyMap<string, Item>): Rollout | undefined {
    const all = [...items.values()].flatMap(({ rollout }) => rollout ?? []);
    const last = this.#ended.findLast(
      ({ resource, action }) => resource === name && action !== 'reconcile',
    );
    if (last !== undefined && !all.some(({ id }) => id === last.id)) all.push(fromHistory(last));
    const endOf = ({ end }: Rollout) => end?.at ?? Number.MAX_VALUE;
    return all.sort((a, b) => endOf(a) - endOf(b)).at(-1);
  }
}

/** As many as the limits allow, the oldest first. */
function newest(ended: EndedRollout[]): EndedRollout[] {
  const sorted = ended.sort((a, b) => a.endedMs - b.endedMs).slice(-limits.ended);
  let characters = 0;
  const tooOld = sorted.findLastIndex((each) => {
    characters += JSON.stringify(each).length;
    return characters > limits.endedCharacters;
  });
  return sorted.slice(tooOld + 1);
}

/** Without tags, it is not known which of the silent members have the plugin. */
async function selectorOf({ to }: Spec): Promise<MemberSelector> {
  const none = () => false;
  return Object.keys(to).length === 0 ? none : memberSelector(to).catch(() => none);
}

function appNode(
  { name, status }: SerfMember,
  resource?: Item,
  desired?: string,
): AppNode | undefined {
  if (resource !== undefined) return resource.here && { name, ...resource.here };
  return desired === undefined || status === 'left'
    ? undefined
    : { name, desired, state: 'unknown' };
}

function fromHistory(ended: EndedRollout): Rollout {
  const { id, action, version, by, coordinator, result, reason } = ended;
  const node =
    result === 'succeeded' ? { state: 'done' as const } : { state: 'failed' as const, reason };
  return {
    id,
    action,
    version,
    by,
    coordinator,
    at: ended.beganMs,
    away: [],
    nodes: ended.nodes.map((name) => ({ name, phase: '', ...node })),
    end: { at: ended.endedMs, result, reason },
  };
}
