import { createHash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { freeBytes, type HandlerContext, pause } from '@tserf/agent/plugin';
import {
  type Chunk,
  type ChunkRequest,
  chunkBytes,
  type FileRef,
  isListed,
  isListOf,
  listIndex,
} from '../protocol/file-ref.js';
import { ContentUnavailableError } from '../resource/resource.js';
import type { FileStore } from './file-store.js';
import { findHolders, type LocateHost } from './locate.js';

/** What the transfer needs of its agent. */
export interface TransferHost extends LocateHost, Pick<HandlerContext, 'count'> {
  /** Resolves to undefined if the member does not reply in time. Never rejects. */
  askChunk(
    member: string,
    request: ChunkRequest,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<Chunk | undefined>;
}

/** Chunks on their way at the same time. With two, the network is not idle while one is written. Each costs the sender memory. */
const parallelChunks = 2;

/**
 * How long a member has to answer. The list is small, and some members do not have the plugin. By default, the engine closes a connection
 * after ten seconds, so a chunk that takes longer is lost.
 */
const answerMs = { list: 5_000, chunk: 15_000 };

/** How many members get a large file directly from another one. A small one comes from the first member, which is faster. */
const largeFanOut = 2;

/** Between two questions for a chunk that a member does not have yet. The pause doubles until the chunk is there. */
const pollMs = { first: 250, longest: 2_000 };

/** How long to wait for a member without the next chunk, before the others are asked. One without the file may be about to fetch it. */
const waitMs = { withFile: 20_000, withoutFile: 1_000 };

/** A fetch fails when nothing has arrived for this long. */
const patienceMs = 60_000;

export interface FetchOptions {
  /**
   * The members that have the file, or are getting it at the moment. If all of them use the same order, they get the file from each other, and
   * the first one, which should have it, sends it only twice. If none of them delivers, any other member that has the file is used.
   */
  readonly from: readonly string[];
  /** Aborts the fetch. The next one resumes it. */
  readonly signal: AbortSignal;
  /** Called whenever a part has arrived, with the number of bytes that are here. */
  readonly onProgress?: (bytes: number) => void;
}

interface FetchParts extends FetchOptions {
  readonly ref: FileRef;
  readonly store: FileStore;
  readonly host: TransferHost;
}

/** Gets one file, in the order of its chunks, so that others can get the first chunks from here before the last ones have arrived. */
export class Fetch {
  readonly #parts: FetchParts;
  /** Of the chunks that are here. */
  #hash = createHash('sha256');
  #list: Uint8Array = new Uint8Array();
  /** The chunk that is needed next. All chunks before it are here. */
  #next = listIndex;
  #progressAtMs = performance.now();
  /** Members that have sent wrong bytes. They are not asked again. */
  readonly #damaged = new Set<string>();

  constructor(parts: FetchParts) {
    this.#parts = parts;
  }

  /** Resolves when the file is complete and verified. */
  async run(): Promise<void> {
    const { ref, store } = this.#parts;
    const { sha256, sizeBytes } = ref;
    await this.#useEarlierChunks();
    // A false size or chunk list must not destroy a file that other specs need.
    if (!this.#isComplete && (await store.isIntact(sha256))) return;
    const file = await open(store.path(sha256), 'a', 0o600);
    try {
      await file.truncate(Math.min(sizeBytes, Math.max(0, this.#next) * chunkBytes));
      await this.#askAll(file);
    } finally {
      await file.close();
    }
    if (this.#hash.digest('hex') === sha256) return;
    await store.delete(sha256);
    throw new Error(`the content does not match the announced SHA-256 ${sha256}`);
  }

  get #isComplete(): boolean {
    return this.#next * chunkBytes >= this.#parts.ref.sizeBytes;
  }

  get #isStuck(): boolean {
    return performance.now() - this.#progressAtMs > patienceMs;
  }

  /** Continues a fetch that was interrupted. A complete file is verified in this way, too. */
  async #useEarlierChunks(): Promise<void> {
    const { ref, store } = this.#parts;
    const list = (await store.readList(ref.sha256)) ?? new Uint8Array();
    if (!this.#accept(list)) return;
    while (!this.#isComplete) {
      const { index, bytes } = this.#request(this.#next);
      const chunk = await store.read(ref.sha256, index * chunkBytes, bytes);
      if (chunk === undefined || !this.#accept(chunk)) return;
      freeBytes(chunk);
    }
  }

  /** Asks one member after another until the file is complete. */
  async #askAll(file: FileHandle): Promise<void> {
    const { from, host, ref, signal } = this.#parts;
    const isSmall = ref.sizeBytes <= chunkBytes;
    const fanOut = isSmall ? Number.POSITIVE_INFINITY : largeFanOut;
    const senders = sendersOf(host.self.name, from, fanOut);
    for (const name of senders) await this.#askOne(name, file, true);
    while (!this.#isComplete) {
      const holders = await findHolders(host, ref, { except: this.#damaged });
      if (holders.length === 0) throw this.#unavailable();
      for (const name of holders) await this.#askOne(name, file, false);
      if (this.#isComplete) return;
      if (holders.every((name) => this.#damaged.has(name))) continue;
      if (this.#isStuck)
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

  /** Gets chunks from a member for as long as it has them. With `mayWait`, also waits while the member gets them itself. */
  async #askOne(name: string, file: FileHandle, mayWait: boolean): Promise<void> {
    const { signal, ref, store, host } = this.#parts;
    if (!host.members().some((each) => each.name === name && each.status === 'alive')) return;
    let answers: Promise<Chunk | undefined>[] = [];
    let pauseMs = pollMs.first;
    while (!this.#isComplete) {
      signal.throwIfAborted();
      // One question is enough to find out whether the member has more.
      const isWaiting = this.#next === listIndex || pauseMs > pollMs.first;
      const end = Math.min(
        this.#next + (isWaiting ? 1 : parallelChunks),
        Math.ceil(ref.sizeBytes / chunkBytes),
      );
      for (let index = this.#next + answers.length; index < end; index += 1)
        answers.push(this.#ask(name, index));
      const answer = await answers.shift();
      if (answer === undefined) return;
      const index = this.#next;
      if (answer.status === 'sent') {
        const { bytes } = answer;
        if (!this.#accept(bytes)) return void this.#damaged.add(name);
        if (index === listIndex) await store.writeList(ref.sha256, bytes);
        else await file.appendFile(bytes).finally(() => freeBytes(bytes));
        pauseMs = pollMs.first;
        continue;
      }
      if (!mayWait) return;
      const limitMs = answer.status === 'later' ? waitMs.withFile : waitMs.withoutFile;
      if (performance.now() - this.#progressAtMs > limitMs) return;
      answers = [];
      await pause(pauseMs, signal);
      pauseMs = Math.min(2 * pauseMs, pollMs.longest);
    }
  }

  /** Whether these are the bytes that are needed next. */
  #accept(bytes: Uint8Array): boolean {
    const { ref, onProgress } = this.#parts;
    if (this.#next === listIndex) {
      if (!isListOf(ref, bytes)) return false;
      this.#list = bytes;
    } else {
      const hash = this.#hash.copy().update(bytes);
      if (!isListed(this.#list, this.#next, hash)) return false;
      this.#hash = hash;
    }
    this.#next += 1;
    this.#progressAtMs = performance.now();
    onProgress?.(Math.min(ref.sizeBytes, this.#next * chunkBytes));
    return true;
  }

  #request(index: number): ChunkRequest {
    const { sha256, sizeBytes } = this.#parts.ref;
    const bytes =
      index === listIndex
        ? 32 * Math.ceil(sizeBytes / chunkBytes)
        : Math.min(chunkBytes, sizeBytes - index * chunkBytes);
    return { sha256, index, bytes };
  }

  /** Undefined when the member does not answer. */
  #ask(name: string, index: number): Promise<Chunk | undefined> {
    const { host, signal } = this.#parts;
    const timeoutMs = index === listIndex ? answerMs.list : answerMs.chunk;
    return host.askChunk(name, this.#request(index), { timeoutMs, signal });
  }
}

/**
 * The members that a member waits for, the best one first. `members` has the same order everywhere, and the first one has the file. Each
 * member gets it from one before it, and sends it to `fanOut` members behind it. So no two members wait for each other.
 */
function sendersOf(self: string, members: readonly string[], fanOut: number): string[] {
  const senders: string[] = [];
  let place = members.indexOf(self);
  if (place === -1) place = Math.floor(members.length * (1 + Math.random()));
  while (place > 0) {
    place = Math.floor((place - 1) / fanOut);
    senders.push(members[place] as string);
  }
  return senders;
}
