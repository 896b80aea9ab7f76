import type { HttpHost, Recorder } from '@tserf/agent/http';
import type { Change, Entry, State } from '../../api/schemas.js';
import { newestFirst } from '../timeline/search.js';
import { ClusterView } from './cluster-view.js';
import type { Runs } from './runs.js';

/**
 * How long the view is kept after its last use, so that a reloaded page gets complete data
 * immediately.
 */
const lingerMs = 10_000;

/** A change is sent at least this often, so that clients notice a dead connection. */
const heartbeatMs = 4_000;

/** Maximum number of entries in one change. Clients get older ones from `/api/history`. */
const entriesLimit = 200;

/**
 * Creates the initial tracking state, which records what has been sent to listeners (as JSON) and
 * which entries are still pending.
 */
function nothingSent() {
  const nodes = new Map<string, string>();
  const fetched = new Set<string>();
  return {
    nodes,
    fetched,
    headline: '',
    services: '',
    kinds: '',
    resources: '',
    runs: '',
    entries: [] as Entry[],
    atMs: 0,
    isComplete: false,
  };
}

/** Shares one cluster view among all clients while there are any, and publishes changes to them. */
export class Viewers {
  readonly #host: HttpHost;
  readonly #recorder: Recorder;
  readonly #runs: Runs;
  readonly #listeners = new Set<(change: Change) => void>();
  #open: { readonly view: Promise<ClusterView>; readonly closing: AbortController } | undefined;
  #usedMs = 0;
  #sent = nothingSent();

  constructor(host: HttpHost, recorder: Recorder, runs: Runs) {
    this.#host = host;
    this.#recorder = recorder;
    this.#runs = runs;
  }

  /** Resolves when the nodes have had time to reply. */
  async completeView(): Promise<ClusterView> {
    const view = await this.view();
    await view.complete;
    return view;
  }

  state(view: ClusterView): Omit<State, 'refusals'> {
    const { isComplete, headline, services, nodes, kinds, resources } = view;
    const self = this.#host.local.name;
    const runs = this.#runs.latest;
    return { self, at: Date.now(), isComplete, headline, services, nodes, kinds, resources, runs };
  }

  /**
   * Calls `listener` with all changes after the current `state`, until the returned function is
   * called.
   */
  listen(view: ClusterView, listener: (change: Change) => void): () => void {
    this.#publish(view);
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  close(): void {
    this.#open?.closing.abort();
    this.#open = undefined;
    this.#recorder.onEntry = undefined;
    this.#sent = nothingSent();
  }

  /** Resolves without waiting for the nodes to reply. */
  view(): Promise<ClusterView> {
    this.#usedMs = performance.now();
    if (this.#open !== undefined) return this.#open.view;
    const closing = new AbortController();
    const onUpdate = (view: ClusterView) => {
      if (closing.signal.aborted) return;
      if (this.#listeners.size > 0) this.#publish(view);
      else if (performance.now() - this.#usedMs > lingerMs) this.close();
    };
    const view = ClusterView.open(this.#host, this.#recorder, onUpdate, closing.signal);
    // Current callers get the error, and the next call retries.
    view.catch(() => this.close());
    this.#recorder.onEntry = (entry) => {
      if (this.#sent.entries.push(entry) > entriesLimit) this.#sent.entries.shift();
    };
    this.#open = { view, closing };
    return view;
  }

  #publish(view: ClusterView): void {
    this.#usedMs = performance.now();
    const { at, isComplete, headline, services, nodes, kinds, resources, runs } = this.state(view);
    const fetched = view.entries;
    const old = this.#sent;
    const now = {
      nodes: new Map(nodes.map((node) => [node.name, JSON.stringify(node)])),
      fetched: new Set(fetched.map(({ id }) => id)),
      headline: JSON.stringify(headline),
      services: JSON.stringify(services),
      kinds: JSON.stringify(kinds),
      resources: JSON.stringify(resources),
      runs: JSON.stringify(runs),
      entries: [],
      atMs: performance.now(),
      isComplete,
    };
    const entries = [
      ...view.withoutAnnouncements(old.entries),
      ...fetched.filter(({ id }) => !old.fetched.has(id)),
    ];
    const parts = {
      nodes: ifAny(nodes.filter(({ name }) => old.nodes.get(name) !== now.nodes.get(name))),
      removed: ifAny([...old.nodes.keys()].filter((name) => !now.nodes.has(name))),
      headline: old.headline === now.headline ? undefined : headline,
      services: old.services === now.services ? undefined : services,
      kinds: old.kinds === now.kinds ? undefined : kinds,
      resources: old.resources === now.resources ? undefined : resources,
      runs: old.runs === now.runs ? undefined : runs,
      entries: ifAny(newestFirst(entries).slice(0, entriesLimit)),
    };
    const hasChanged = isComplete !== old.isComplete || Object.values(parts).some(Boolean);
    if (!hasChanged && now.atMs - old.atMs < heartbeatMs) return;
    this.#sent = now;
    for (const listener of this.#listeners) listener({ at, isComplete, ...parts });
  }
}

const ifAny = <T>(list: T[]) => (list.length > 0 ? list : undefined);
