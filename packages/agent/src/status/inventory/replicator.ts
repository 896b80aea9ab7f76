import type { Asker, InputOf, OutputOf } from '@tserf/client';
import type { AgentClock } from '../../system/clock.js';
import type { Log } from '../../system/log/log-record.js';
import { reasonOf } from '../../system/reason-of.js';
import type { StatusMember } from '../facts.js';
import { bucketCount, inventoryProtocol, type SharedEntry } from './protocol.js';
import type { InventoryTable } from './table.js';

export interface ReplicatorHost extends Asker {
  readonly self: string;
  readonly log: Log;
  readonly clock: AgentClock;
  /** Aborted when the agent stops. */
  readonly signal: AbortSignal;
  members(): readonly StatusMember[];
  /** Called after entries from peers have been merged. */
  merged(): void;
}

interface PullOptions {
  readonly isFollowUp: boolean;
  /** Whether a caller is waiting for the result. */
  readonly isUrgent?: boolean;
}

const { announce, sync } = inventoryProtocol.queries;

/**
 * Expected number of agents that sync with a joining member. The joining member also syncs with
 * about this many agents.
 */
const greeterCount = 4;

/**
 * Maximum number of concurrent outgoing syncs. Additional syncs are skipped, and the next round
 * makes up for them.
 */
const syncLimit = 16;

/**
 * For this long after its first sync, or after a failed node returns, an agent accepts nodes that it
 * has never seen. At other times, it would have seen any real node join.
 */
const catchUpMs = 120_000;

/** Maximum number of announced entries that wait for their node to join. The oldest is dropped. */
const earlyLimit = 64;

/** Limits for the syncs that a caller waits for. */
const urgent = { peers: 4, tries: 3, timeoutMs: 2_000 };

/** Maximum size of the entries in one reply, as JSON. */
const replyLimitBytes = 500_000;

/** Maximum number of replies in one sync, so that a peer cannot prolong it forever. */
const pageLimit = 32;

/**
 * Actions that all members might take at once are delayed by a random jitter of up to this much per
 * member, capped at `spreadLimitMs`.
 */
const spreadPerMemberMs = 10;
const spreadLimitMs = 30_000;

/**
 * Replicates inventory entries between agents. Changes spread by gossip, and anti-entropy repairs
 * whatever gossip misses.
 */
export class Replicator {
  readonly #table: InventoryTable;
  readonly #host: ReplicatorHost;
  /** The nodes whose entries this agent has changed and not announced yet. */
  readonly #unannounced = new Set<string>();
  /** The peers with which a sync is about to start. */
  readonly #waiting = new Set<string>();
  /** Announced entries that may have overtaken the news that their node has joined. */
  readonly #early = new Map<string, SharedEntry>();
  #catchUpUntilMs = Number.NEGATIVE_INFINITY;
  #syncCount = 0;
  #hasSynced = false;
  #isAnnounceScheduled = false;

  constructor(table: InventoryTable, host: ReplicatorHost) {
    this.#table = table;
    this.#host = host;
  }

  /** Whether any peer has responded to a sync since this agent started. */
  get hasSynced(): boolean {
    return this.#hasSynced;
  }

  /** Schedules these nodes' entries to be announced shortly, or as soon as there is a peer. */
  announce(nodes: readonly string[]): void {
    for (const node of nodes) this.#unannounced.add(node);
    if (this.#isAnnounceScheduled || this.#unannounced.size === 0) return;
    this.#isAnnounceScheduled = true;
    void this.#spread().then(() => {
      this.#isAnnounceScheduled = false;
      return this.flush();
    });
  }

  /** Sends pending announcements. Never rejects. */
  async flush(): Promise<void> {
    if (this.#host.signal.aborted || this.#peers().length === 0) return;
    const entries = this.#table.share(this.#host.clock.clockMs(), this.#unannounced);
    this.#unannounced.clear();
    const [only] = entries;
    if (only === undefined) return;
    const { tell } = this.#host;
    const tellToSync = () => tell(announce, {});
    const sending =
      entries.length === 1 ? tell(announce, { changed: only }).catch(tellToSync) : tellToSync();
    await sending.catch((error) => this.#logFailure(error));
  }

  /** Syncs with some of the members that have joined. */
  greet(joined: readonly string[]): void {
    this.announce([]);
    if (joined.some((node) => this.#table.hasFailed(node))) this.#startCatchingUp();
    const early = joined.flatMap((node) => this.#early.get(node) ?? []);
    for (const node of joined) this.#early.delete(node);
    if (early.length > 0) this.#merge(early, { acceptsUnseen: false });
    const chance = greeterCount / this.#peers().length;
    for (const peer of joined)
      if (peer !== this.#host.self && this.#host.clock.random() < chance)
        void this.#syncWith(peer, false);
  }

  /**
   * Runs one anti-entropy round with two peers: one that has an entry in the table and one that
   * doesn't. The latter may be an agent that hasn't received any inventory yet.
   */
  round(): void {
    this.announce([]);
    const peers = this.#peers();
    for (const hasEntry of [true, false]) {
      const group = peers.filter((peer) => (this.#table.entryOf(peer) !== undefined) === hasEntry);
      const peer = group[Math.floor(this.#host.clock.random() * group.length)];
      if (peer !== undefined) void this.#syncWith(peer, false);
    }
  }

  /** Fetches the entries of a few peers without delay. Never rejects. */
  async syncNow(peers: readonly string[]): Promise<void> {
    const others = peers.filter((peer) => peer !== this.#host.self).slice(0, urgent.peers);
    const options = { isFollowUp: false, isUrgent: true };
    const syncs = others.map(async (peer) => {
      for (let count = 0; count < urgent.tries; count += 1)
        if (await this.#pull(peer, options)) return;
    });
    await Promise.all(syncs);
  }

  onAnnounce({ changed }: { readonly changed?: SharedEntry | undefined }, from: string): void {
    if (from === this.#host.self) return;
    if (changed === undefined) void this.#syncWith(from, true);
    else if (this.#merge([changed], { acceptsUnseen: false }).includes('unseen'))
      this.#keepEarly(changed);
  }

  onSync(input: InputOf<typeof sync>, from: string): OutputOf<typeof sync> {
    const table = this.#table;
    const isSame = table.digest.every((hash, bucket) => hash === input.digest[bucket]);
    if (!isSame && !input.isFollowUp) void this.#syncWith(from, true);
    // Start at a random bucket, so that truncated replies don't always contain the same buckets.
    const nodes = table.differing(
      input.digest,
      Math.floor(this.#host.clock.random() * bucketCount),
    );
    const missing = input.wantsMissing ? table.missing().map(({ node }) => node) : [];
    const entries: SharedEntry[] = [];
    let sizeBytes = 0;
    for (const entry of table.share(this.#host.clock.clockMs(), new Set([...nodes, ...missing]))) {
      sizeBytes += Buffer.byteLength(JSON.stringify(entry));
      if (sizeBytes > replyLimitBytes) return { entries, isTruncated: true };
      entries.push(entry);
    }
    return { entries, isTruncated: false };
  }

  /** Never rejects. */
  async #syncWith(peer: string, isFollowUp: boolean): Promise<void> {
    if (this.#waiting.has(peer) || this.#syncCount >= syncLimit) return;
    this.#syncCount += 1;
    this.#waiting.add(peer);
    await this.#spread();
    this.#waiting.delete(peer);
    await this.#pull(peer, { isFollowUp });
    this.#syncCount -= 1;
  }

  /** Resolves to whether the peer responded to every query. Never rejects. */
  async #pull(peer: string, options: PullOptions): Promise<boolean> {
    for (let page = 0; page < pageLimit && !this.#host.signal.aborted; page += 1) {
      const reply = await this.#askForPage(peer, options);
      if (reply === undefined) return false;
      if (!this.#hasSynced) this.#startCatchingUp();
      this.#hasSynced = true;
      const acceptsUnseen = options.isUrgent || this.#host.clock.nowMs() < this.#catchUpUntilMs;
      const outcomes = this.#merge(reply.entries, { acceptsUnseen });
      if (!outcomes.includes('applied') || !reply.isTruncated) break;
    }
    return true;
  }

  async #askForPage(
    peer: string,
    { isFollowUp, isUrgent }: PullOptions,
  ): Promise<OutputOf<typeof sync> | undefined> {
    const { ask, signal } = this.#host;
    const input = { digest: this.#table.digest, wantsMissing: !this.#hasSynced, isFollowUp };
    const options = isUrgent ? { timeoutMs: urgent.timeoutMs } : {};
    try {
      for await (const reply of ask(sync, input, { ...options, nodes: [peer], signal }))
        if (reply.status === 'ok') return reply.output;
    } catch (error) {
      this.#logFailure(error);
    }
    return undefined;
  }

  #startCatchingUp(): void {
    this.#catchUpUntilMs = this.#host.clock.nowMs() + catchUpMs;
  }

  #keepEarly(shared: SharedEntry): void {
    this.#early.set(shared.entry.node, shared);
    for (const node of [...this.#early.keys()].slice(0, -earlyLimit)) this.#early.delete(node);
  }

  /** Returns the outcome for each entry. */
  #merge(entries: readonly SharedEntry[], { acceptsUnseen }: { readonly acceptsUnseen: boolean }) {
    const table = this.#table;
    const nowMs = this.#host.clock.clockMs();
    const statuses = new Map(this.#host.members().map(({ name, status }) => [name, status]));
    const outcomes = entries.map((shared) => {
      const { node, isRemoved } = shared.entry;
      const isSeen = statuses.has(node) || table.entryOf(node)?.isRemoved === false;
      return isSeen || isRemoved || acceptsUnseen ? table.merge(shared, nowMs, statuses) : 'unseen';
    });
    if (outcomes.includes('refuted')) this.announce([this.#host.self]);
    this.#host.merged();
    return outcomes;
  }

  #peers(): string[] {
    const { self, members } = this.#host;
    return members().flatMap(({ name, status }) =>
      status === 'alive' && name !== self ? name : [],
    );
  }

  #spread(): Promise<void> {
    const spreadMs = Math.min(spreadLimitMs, spreadPerMemberMs * this.#host.members().length);
    return this.#host.clock.pause(this.#host.clock.random() * spreadMs, this.#host.signal);
  }

  #logFailure(error: unknown): void {
    if (this.#host.signal.aborted) return;
    this.#host.log('DEBUG', `agent: Cannot share the inventory: ${reasonOf(error)}`);
  }
}
