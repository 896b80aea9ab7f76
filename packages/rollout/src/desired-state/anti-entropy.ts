// See docs/internals/protocol/rollouts.md, "Anti-entropy".

import { type InventoryNode, nodesWithPlugin } from '@tserf/agent/plugin';
import {
  type Answer,
  askEach,
  inBackground,
  type NoReply,
  orTimeout,
  type RolloutHost,
  shuffled,
} from '../host/host.js';
import { pageSizes } from '../protocol/messages.js';
import type { SpecStore } from './spec-store.js';

/** Average interval between two rounds. */
const roundMs = 10_000;

/**
 * The interval between rounds while no peer responds. It applies for `searchMs` after startup or
 * after a member joins.
 */
const searchRoundMs = 1_000;
const searchMs = 30_000;

/** About this many peers compare digests with a member as soon as it joins. */
const greeters = 4;

/** The number of peers that a sync tries before giving up. */
const peerTries = 3;

/** How many times to request a page, so that one lost message doesn't cost a whole round. */
const pageTries = 3;

/**
 * After an outdated or rejected spec is fetched from a member, wait this long before fetching it
 * from that member again. Retrying is worthwhile because the operators file may have changed.
 */
const refetchMs = 30_000;

/**
 * Maximum number of spec IDs to read from one member. This bounds the work that a malicious member
 * can cause by inventing IDs.
 */
const idsLimit = 100_000;

/** Number of members that `catchUp` asks concurrently, and how long its success is cached. */
const catchUpWidth = 8;
const caughtUpMs = 10_000;

/**
 * How long a caller waits for missing specs to be fetched. After that, the fetch continues in the
 * background.
 */
const pullTimeoutMs = 5_000;

/**
 * Replicates the desired state between members until it converges. Each round compares digests with
 * one member that runs the plugin (a peer), so the cost per node does not depend on the size of the
 * cluster.
 */
export class SpecAntiEntropy {
  readonly #host: RolloutHost;
  readonly #store: SpecStore;
  /**
   * For each member, when its specs were last fetched, along with its digest and ours at that time.
   */
  readonly #pulled = new Map<string, { readonly digests: string; readonly atMs: number }>();
  readonly #pulling = new Map<string, Promise<void>>();
  /** The last member that reported a different digest. The next round starts with it. */
  #lead: string | undefined;
  #searchUntilMs: number;
  /** When another member's comparison may next make this node fetch specs at once. */
  #promptAtMs = 0;
  /** Whether a peer responded to the last sync. */
  #isInContact = false;
  #catchingUp: Promise<boolean> | undefined;
  #caughtUp = { isComplete: false, untilMs: 0 };

  constructor(host: RolloutHost, store: SpecStore) {
    this.#host = host;
    this.#store = store;
    this.#searchUntilMs = host.nowMs() + searchMs;
  }

  /** Runs anti-entropy rounds until the plugin stops. */
  start(): void {
    const host = this.#host;
    const wait = () => {
      const isSearching = !this.#isInContact && host.nowMs() < this.#searchUntilMs;
      return host.pause((isSearching ? searchRoundMs : roundMs) * (0.5 + host.random()));
    };
    const round = () => {
      this.#forgetDeparted();
      return this.sync();
    };
    void host.supervise('anti-entropy', round, { wait, waitsFirst: true });
  }

  /** Compares digests with the lead and with one random peer immediately. */
  async sync(): Promise<void> {
    const lead = this.#lead;
    this.#lead = undefined;
    // The lead never replaces the random peer. Otherwise, one member could take up every round, and
    // keep this node from learning that a key has been revoked.
    if (lead !== undefined) await this.#compare(lead);
    const peers = nodesWithPlugin(await this.#others(), this.#host.kind.plugin);
    this.#isInContact = false;
    for (const { name } of peers.slice(0, peerTries)) {
      const result = await this.#compare(name);
      this.#isInContact = result === 'complete' || result === 'incomplete';
      if (this.#isInContact) return;
    }
  }

  /**
   * Fetches the cluster's specs, and resolves to whether this node is now up to date. That is the
   * case if it has just fetched all specs from at least one member, or if no other member has the
   * plugin. Unlike `sync`, this searches all members if necessary.
   */
  catchUp(): Promise<boolean> {
    const host = this.#host;
    const { isComplete, untilMs } = this.#caughtUp;
    if (host.nowMs() < untilMs) return Promise.resolve(isComplete);
    this.#catchingUp ??= this.search()
      .then((isComplete) => {
        // Failures are also cached briefly, so that a caller that timed out gets a result when it
        // retries.
        this.#caughtUp = {
          isComplete,
          untilMs: host.nowMs() + (isComplete ? caughtUpMs : searchRoundMs),
        };
        return isComplete;
      })
      .finally(() => {
        this.#catchingUp = undefined;
      });
    return this.#catchingUp;
  }

  /** Compares digests with these members immediately. */
  async compareWith(names: readonly string[]): Promise<void> {
    const others = names.filter((name) => name !== this.#host.self.name);
    await Promise.all(others.map((name) => this.#compare(name)));
  }

  /**
   * Fetches missing specs from members that have reported their digests. Only one member is asked
   * per distinct digest.
   */
  async syncWith(digests: ReadonlyMap<string, string>): Promise<void> {
    const byDigest = new Map([...digests].map(([name, digest]) => [digest, name]));
    await Promise.all([...byDigest].map(([digest, name]) => this.#pull(name, digest)));
  }

  /** Handles a comparison started by another member. Returns this node's digest. */
  handleDigest(from: string, digest: string): string {
    const host = this.#host;
    if (digest === this.#store.digest || !host.member(from)) return this.#store.digest;
    this.#lead = from;
    // This node may be serving an outdated version, so it doesn't wait for its next round.
    if (host.nowMs() >= this.#promptAtMs) {
      this.#promptAtMs = host.nowMs() + roundMs;
      inBackground(host, this.#pull(from, digest));
    }
    return this.#store.digest;
  }

  membersJoined(names: readonly string[]): void {
    this.#searchUntilMs = this.#host.nowMs() + searchMs;
    inBackground(this.#host, this.#greet(names));
  }

  /** After a partition, either side may have missed a rollout. */
  async #greet(names: readonly string[]): Promise<void> {
    const peers = nodesWithPlugin(await this.#others(), this.#host.kind.plugin);
    const joined = peers.map(({ name }) => name).filter((name) => names.includes(name));
    await this.compareWith(joined.filter(() => this.#host.random() * peers.length < greeters));
  }

  /** Returns the other live members in random order. */
  async #others(): Promise<InventoryNode[]> {
    const host = this.#host;
    const nodes = await host.inventory();
    return shuffled(
      host,
      nodes.filter(({ name, isAlive }) => isAlive && name !== host.self.name),
    );
  }

  #forgetDeparted(): void {
    for (const name of this.#pulled.keys()) if (!this.#host.member(name)) this.#pulled.delete(name);
  }

  /** Like `catchUp`, without its cache. */
  async search(): Promise<boolean> {
    const host = this.#host;
    // Try drained members last, because they may have just joined too and not have the specs yet.
    const rank = ({ name, plugins }: InventoryNode) =>
      2 * Number(host.member(name)?.tags['drain'] !== undefined) + Number(plugins === undefined);
    const others = (await this.#others())
      .filter(({ plugins }) => plugins?.includes(host.kind.plugin) ?? true)
      .sort((one, other) => rank(one) - rank(other));
    let isConclusive = true;
    for (let start = 0; start < others.length; start += catchUpWidth) {
      const page = others.slice(start, start + catchUpWidth);
      const results = await Promise.all(page.map(({ name }) => this.#compare(name)));
      if (results.includes('incomplete')) return false;
      if (results.includes('complete')) return true;
      // A member that still has no inventory entry after `searchMs` is probably a Serf agent, which
      // never responds.
      const isExpected = ({ plugins }: InventoryNode) =>
        plugins !== undefined || host.nowMs() < this.#searchUntilMs;
      isConclusive &&= !page.some((node, index) => results[index] === 'silent' && isExpected(node));
    }
    return isConclusive;
  }

  /**
   * Compares digests with a member. Resolves to `complete` if this node has fetched all of that
   * member's specs.
   */
  async #compare(name: string): Promise<'complete' | 'incomplete' | NoReply> {
    const { reply, failure } = await this.#host.ask(name, 'digest', { digest: this.#store.digest });
    if (reply === undefined) return failure;
    await this.#pull(name, reply.digest);
    if (reply.isPartial) return 'incomplete';
    await this.#store.restoreIfEqual(reply.digest);
    if (reply.digest === this.#store.digest) return 'complete';
    const isPulled = this.#pulled.get(name)?.digests.startsWith(`${reply.digest} `);
    return isPulled ? 'complete' : 'incomplete';
  }

  async #pull(name: string, digest: string): Promise<void> {
    if (digest === this.#store.digest) return;
    const digests = () => `${digest} ${this.#store.digest}`;
    const last = this.#pulled.get(name);
    if (last?.digests === digests() && this.#host.nowMs() - last.atMs < refetchMs) return;
    const pull = async () => {
      try {
        if (await this.#fetchMissing(name))
          this.#pulled.set(name, { digests: digests(), atMs: this.#host.nowMs() });
      } finally {
        this.#pulling.delete(name);
      }
    };
    const pulling = this.#pulling.get(name) ?? pull();
    this.#pulling.set(name, pulling);
    await orTimeout(this.#host, pullTimeoutMs, pulling);
  }

  /**
   * Fetches the specs that this node lacks. Resolves to whether the member responded to every
   * request.
   */
  async #fetchMissing(name: string): Promise<boolean> {
    for (let offset = 0; offset < idsLimit; offset += pageSizes.specIds) {
      const ids = await fetchPage(name, () => this.#host.ask(name, 'specIds', { offset }));
      if (ids === undefined) return false;
      const known = new Set(this.#store.all.map(({ id }) => id));
      const missing = ids.filter((id) => !known.has(id));
      for (let start = 0; start < missing.length; start += pageSizes.specs) {
        const page = missing.slice(start, start + pageSizes.specs);
        const envelopes = await fetchPage(name, () => this.#host.ask(name, 'specs', { ids: page }));
        if (envelopes === undefined) return false;
        await this.#store.learn(envelopes);
      }
      if (ids.length < pageSizes.specIds) break;
    }
    return true;
  }
}

async function fetchPage<Page>(
  name: string,
  ask: () => Promise<Answer<Page>>,
): Promise<Page | undefined> {
  const { replies } = await askEach([name], ask, { tries: pageTries });
  return replies.get(name)?.reply;
}
