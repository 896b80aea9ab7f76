// See docs/internals/protocol/content.md, "Transfer".

import { freeBytes, leaseTtlMs, pause } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import type { Batch } from '../manifest/batches.js';
import { type BatchReply, type BatchRequest, unknownText } from '../protocol/content.js';
import type { FetchOptions } from '../resource/files.js';
import { ContentUnavailableError } from '../resource/resource.js';
import { findHolders, type LocateHost } from './locate.js';
import type { StoreJobs } from './store-jobs.js';

/** The agent functionality that a fetch depends on. */
export interface FetchHost extends LocateHost {
  /** Resolves to undefined if the member does not reply in time. Never rejects. */
  askBatch(
    member: string,
    request: BatchRequest,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<BatchReply | undefined>;
}

/**
 * Number of batches in flight. With two, the next batch downloads while the current one is being
 * written. Each additional batch would use more memory on the sender.
 */
const parallelBatches = 2;

/**
 * Response timeouts. The root chunk gets a short timeout, because it is small and members without
 * the plugin never respond. By default, the engine closes a connection after ten seconds, so there
 * is no point in waiting much longer for a batch.
 */
const responseTimeoutMs = { root: 5_000, batch: 15_000 };

/**
 * Number of members that fetch large content directly from each sender. Content that fits in a
 * single batch is always fetched from the first member, because that is faster.
 */
const largeFanOut = 2;

/** Exponential backoff between requests for a batch that a member does not have yet. */
const pollMs = { first: 50, longest: 2_000 };

/**
 * How long to wait for a member that lacks the next batch before trying other members. Wait briefly
 * even if the member has no content yet (`missing`), since it may be about to start fetching.
 */
const waitMs = { later: 20_000, missing: 1_000 };

/** A fetch fails if it makes no progress for this long. */
const stallTimeoutMs = 60_000;

/**
 * How long to wait for the first member in `from` if no other has the content. That member is
 * usually the coordinator, which may be down for as long as its leases last, and then has to rejoin.
 */
const sourceRestartMs = leaseTtlMs + 10_000;

interface FetchParts extends FetchOptions {
  readonly manifest: string;
  readonly jobs: StoreJobs;
  readonly host: FetchHost;
}

/**
 * Fetches a manifest's missing chunks in order, so that this node can serve the first chunks to
 * other members while it is still fetching the rest.
 */
export class Fetch {
  readonly #parts: FetchParts;
  /** The batches that are needed next. */
  #queue: Batch[] = [];
  /** Progress, in batches. Undefined until the manifest itself has been fetched. */
  #progress: { stored: number; readonly total: number } | undefined;
  #progressAtMs = performance.now();
  /** Members that sent corrupt data. They are not asked again. */
  readonly #damaged = new Set<string>();
  /** Members in `from` that stopped delivering. They are not waited for again. */
  readonly #exhausted = new Set<string>();
  /** When the first member in `from` became unreachable. Reset when it delivers again. */
  #sourceLostMs: number | undefined;

  constructor(parts: FetchParts) {
    this.#parts = parts;
  }

  /** Resolves when all chunks have been fetched, verified and synced to disk. */
  async run(): Promise<void> {
    const { manifest, jobs, isListOnly } = this.#parts;
    let scrubs = true;
    let previous: string | undefined;
    for (;;) {
      const missing = await jobs.findMissing({ manifest, withFiles: !isListOnly, scrubs });
      const { batches, remaining } = missing;
      if (batches.length === 0) return;
      if (batches.join() === previous)
        throw new TserfError('DAMAGED', `${jobs.dir} is losing data that is written to it`);
      previous = batches.join();
      if (scrubs && remaining !== undefined) {
        scrubs = false;
        this.#progress = { stored: 0, total: remaining };
      }
      this.#queue = [...batches];
      this.#progressAtMs = performance.now();
      await this.#askAll();
    }
  }

  /** Tries members in turn until the queue is empty. */
  async #askAll(): Promise<void> {
    const { from, host, manifest, signal } = this.#parts;
    const fanOut = this.#queue.length === 1 ? Number.POSITIVE_INFINITY : largeFanOut;
    for (const name of sendersOf(host.self.name, from, fanOut)) {
      if (!this.#exhausted.has(name)) await this.#askOne(name, { mayWait: true });
      if (this.#queue.length > 0) this.#exhausted.add(name);
    }
    while (this.#queue.length > 0) {
      const { holders, unknown } = await findHolders(host, manifest, { except: this.#damaged });
      const mayAppear = this.#maySourceReturn || (unknown.length > 0 && !this.#isStalled);
      if (holders.length === 0 && !mayAppear) throw this.#unavailable(unknown);
      for (const name of holders) await this.#askOne(name, { mayWait: false });
      if (this.#queue.length === 0) return;
      if (holders.length > 0 && holders.every((name) => this.#damaged.has(name))) continue;
      if (holders.length > 0 && this.#isStalled)
        throw new ContentUnavailableError(
          `no member has sent the content for ${stallTimeoutMs / 1_000} s (asked: ${holders.join(', ')})`,
        );
      await pause(pollMs.longest, signal);
      signal.throwIfAborted();
    }
  }

  get #isStalled(): boolean {
    return performance.now() - this.#progressAtMs > stallTimeoutMs;
  }

  get #maySourceReturn(): boolean {
    const lostMs = this.#sourceLostMs;
    return lostMs !== undefined && performance.now() - lostMs < sourceRestartMs;
  }

  #noteUnreachable(name: string): void {
    if (name === this.#parts.from[0]) this.#sourceLostMs ??= performance.now();
  }

  #unavailable(unknown: readonly string[]): ContentUnavailableError {
    if (unknown.length > 0)
      return new ContentUnavailableError(
        `cannot find the content, because ${unknownText(unknown)}`,
      );
    const damaged = [...this.#damaged].slice(0, 3).join(', ');
    return new ContentUnavailableError(
      damaged === ''
        ? 'no live member has the content'
        : `no live member has an intact copy of the content (damaged on ${damaged})`,
    );
  }

  /**
   * Fetches batches from a member for as long as it has them. With `mayWait`, also waits while that
   * member is still fetching them.
   */
  async #askOne(name: string, { mayWait }: { readonly mayWait: boolean }): Promise<void> {
    const { signal, manifest, jobs, host, from } = this.#parts;
    if (!host.members().some((each) => each.name === name && each.status === 'alive'))
      return this.#noteUnreachable(name);
    let replies: Promise<BatchReply | undefined>[] = [];
    let backoffMs = pollMs.first;
    for (let batch = this.#queue[0]; batch !== undefined; batch = this.#queue[0]) {
      signal.throwIfAborted();
      // While backing off, send only one request at a time. That is enough to find out whether the
      // member has received more batches.
      const inFlight = backoffMs > pollMs.first ? 1 : parallelBatches;
      for (const next of this.#queue.slice(replies.length, inFlight))
        replies.push(this.#ask(name, next));
      const reply = await replies.shift();
      if (reply === undefined) return this.#noteUnreachable(name);
      if (reply.status === 'sent') {
        const isStored = await jobs.run('writeBatch', { manifest, batch, bytes: reply.bytes });
        freeBytes(reply.bytes);
        if (!isStored) return void this.#damaged.add(name);
        this.#advance();
        if (name === from[0]) this.#sourceLostMs = undefined;
        backoffMs = pollMs.first;
        continue;
      }
      if (!mayWait || performance.now() - this.#progressAtMs > waitMs[reply.status]) return;
      replies = [];
      await pause(backoffMs, signal);
      backoffMs = Math.min(2 * backoffMs, pollMs.longest);
    }
  }

  #advance(): void {
    this.#queue.shift();
    this.#progressAtMs = performance.now();
    if (this.#progress === undefined) return;
    this.#progress.stored += 1;
    this.#parts.onProgress?.(Math.min(1, this.#progress.stored / this.#progress.total));
  }

  #ask(name: string, batch: Batch): Promise<BatchReply | undefined> {
    const { host, manifest, signal } = this.#parts;
    const timeoutMs = batch[0] === 0 ? responseTimeoutMs.root : responseTimeoutMs.batch;
    return host.askBatch(name, { manifest, batch }, { timeoutMs, signal });
  }
}

/**
 * Returns this member's ancestors in the distribution tree, nearest first. `members` is in the same
 * order on every node, and the first member in it has the content. Each member fetches from a
 * member earlier in the list and serves `fanOut` members later in the list, so there are no cycles.
 */
function sendersOf(self: string, members: readonly string[], fanOut: number): string[] {
  const senders: string[] = [];
  let position = members.indexOf(self);
  if (position === -1) position = Math.floor(members.length * (1 + Math.random()));
  while (position > 0) {
    position = Math.floor((position - 1) / fanOut);
    senders.push(members[position] as string);
  }
  return senders;
}
