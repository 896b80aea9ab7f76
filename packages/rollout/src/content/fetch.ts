// See docs/internals/protocol/content.md, "Transfer".

import { freeBytes, pause } from '@tserf/agent/plugin';
import type { Batch } from '../manifest/batches.js';
import type { BatchReply, BatchRequest } from '../protocol/content.js';
import type { FetchOptions } from '../resource/files.js';
import { ContentUnavailableError } from '../resource/resource.js';
import { findHolders, type LocateHost } from './locate.js';
import type { StoreJobs } from './store-jobs.js';

/** What a fetch needs of its agent. */
export interface FetchHost extends LocateHost {
  /** Resolves to undefined if the member does not reply in time. Never rejects. */
  askBatch(
    member: string,
    request: BatchRequest,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<BatchReply | undefined>;
}

/** Batches in flight at the same time. With two, the network is not idle while one is written. Each costs the sender memory. */
const parallelBatches = 2;

/**
 * How long a member has to answer. The root is small, and some members do not have the plugin. By default, the engine closes a connection
 * after ten seconds, so a batch that takes longer is lost.
 */
const answerMs = { root: 5_000, batch: 15_000 };

/** How many members get large content directly from another one. A single batch comes from the first member, which is faster. */
const largeFanOut = 2;

/** Exponential backoff between requests for a batch that a member does not have yet. */
const pollMs = { first: 50, longest: 2_000 };

/** How long to wait for a member without the next batch before asking others. One that has nothing may be about to start its own fetch. */
const waitMs = { later: 20_000, missing: 1_000 };

/** A fetch fails when nothing has arrived for this long. */
const patienceMs = 60_000;

interface FetchParts extends FetchOptions {
  readonly manifest: string;
  readonly jobs: StoreJobs;
  readonly host: FetchHost;
}

/** Gets the missing chunks of one manifest in order, so that others can get the first ones from here before the last have arrived. */
export class Fetch {
  readonly #parts: FetchParts;
  /** The batches that are needed next. */
  #queue: Batch[] = [];
  /** In batches. Undefined until the manifest itself is here. */
  #progress: { stored: number; readonly total: number } | undefined;
  #progressAtMs = performance.now();
  /** Members that have sent wrong bytes. They are not asked again. */
  readonly #damaged = new Set<string>();
  /** Members from `from` that have stopped delivering. They are not waited for again. */
  readonly #exhausted = new Set<string>();

  constructor(parts: FetchParts) {
    this.#parts = parts;
  }

  /** Resolves when everything is here, verified and synced to disk. */
  async run(): Promise<void> {
    const { manifest, jobs, isListOnly } = this.#parts;
    let scrubs = true;
    let previous: string | undefined;
    for (;;) {
      const missing = await jobs.findMissing({ manifest, withFiles: !isListOnly, scrubs });
      const { batches, remaining } = missing;
      if (batches.length === 0) return;
      if (batches.join() === previous) throw new Error(`${jobs.dir} loses what is written to it`);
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

  /** Asks one member after another until the queue is empty. */
  async #askAll(): Promise<void> {
    const { from, host, manifest, signal } = this.#parts;
    const fanOut = this.#queue.length === 1 ? Number.POSITIVE_INFINITY : largeFanOut;
    for (const name of sendersOf(host.self.name, from, fanOut)) {
      if (!this.#exhausted.has(name)) await this.#askOne(name, { mayWait: true });
      if (this.#queue.length > 0) this.#exhausted.add(name);
    }
    while (this.#queue.length > 0) {
      const holders = await findHolders(host, manifest, { except: this.#damaged });
      if (holders.length === 0) throw this.#unavailable();
      for (const name of holders) await this.#askOne(name, { mayWait: false });
      if (this.#queue.length === 0) return;
      if (holders.every((name) => this.#damaged.has(name))) continue;
      if (performance.now() - this.#progressAtMs > patienceMs)
        throw new ContentUnavailableError(
          `no member has sent the content for ${patienceMs / 1_000} s (asked: ${holders.join(', ')})`,
        );
      await pause(pollMs.longest, signal);
      signal.throwIfAborted();
    }
  }

  #unavailable(): ContentUnavailableError {
    const damaged = [...this.#damaged].slice(0, 3).join(', ');
    return new ContentUnavailableError(
      damaged === ''
        ? 'no live member has the content'
        : `no live member has an intact copy of the content (damaged on ${damaged})`,
    );
  }

  /** Gets batches from a member for as long as it has them. With `mayWait`, also waits while the member fetches them itself. */
  async #askOne(name: string, { mayWait }: { readonly mayWait: boolean }): Promise<void> {
    const { signal, manifest, jobs, host } = this.#parts;
    if (!host.members().some((each) => each.name === name && each.status === 'alive')) return;
    let replies: Promise<BatchReply | undefined>[] = [];
    let pauseMs = pollMs.first;
    for (let batch = this.#queue[0]; batch !== undefined; batch = this.#queue[0]) {
      signal.throwIfAborted();
      // One request is enough to find out whether the member has more.
      const inFlight = pauseMs > pollMs.first ? 1 : parallelBatches;
      for (const next of this.#queue.slice(replies.length, inFlight))
        replies.push(this.#ask(name, next));
      const reply = await replies.shift();
      if (reply === undefined) return;
      if (reply.status === 'sent') {
        const isStored = await jobs.run('writeBatch', { manifest, batch, bytes: reply.bytes });
        freeBytes(reply.bytes);
        if (!isStored) return void this.#damaged.add(name);
        this.#advance();
        pauseMs = pollMs.first;
        continue;
      }
      if (!mayWait || performance.now() - this.#progressAtMs > waitMs[reply.status]) return;
      replies = [];
      await pause(pauseMs, signal);
      pauseMs = Math.min(2 * pauseMs, pollMs.longest);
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
    const timeoutMs = batch[0] === 0 ? answerMs.root : answerMs.batch;
    return host.askBatch(name, { manifest, batch }, { timeoutMs, signal });
  }
}

/**
 * The members that a member waits for, the best one first. `members` has the same order everywhere, and the first one has the content. Each
 * member gets it from one before it, and sends it to `fanOut` members after it. So no two members wait for each other.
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
