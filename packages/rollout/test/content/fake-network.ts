import { setMaxListeners } from 'node:events';
import { join } from 'node:path';
import type { HandlerLog, runJob } from '@tserf/agent/plugin';
import { testMember } from '@tserf/agent/testing';
import { onTestFinished } from 'vitest';
import { ContentStore, type ContentStoreOptions } from '../../src/content/content-store.js';
import { StoreJobs } from '../../src/content/store-jobs.js';
import type { TransferHost } from '../../src/content/transfer.js';
import type { BatchReply, BatchRequest } from '../../src/protocol/content.js';
import { limits, runInline, tempDir } from './test-store.js';

type Responder = (request: BatchRequest, from: string) => Promise<BatchReply | undefined>;

interface MemberOptions
  extends Partial<Pick<ContentStoreOptions, 'mayRead' | 'isAnnounced' | 'needed'>> {
  readonly run?: typeof runJob;
}

/** A signal that is never aborted. */
export const { signal } = new AbortController();
// Lift the listener limit, because every waiting fetch adds a listener to this signal.
setMaxListeners(0, signal);

/** In-process members that only exchange files. Create it inside a test. */
export class FakeNetwork {
  /** The batch requests so far. */
  readonly asked: (BatchRequest & { readonly to: string })[] = [];
  /** Members whose next reply to a `locate` query is lost. */
  readonly losesReply = new Set<string>();
  /** Members that reply to no `locate` query. */
  readonly silent = new Set<string>();
  /** The number of `locate` queries that have finished. */
  searches = 0;
  readonly #dir = tempDir();
  readonly #sentBytes = new Map<string, number>();
  readonly #responders = new Map<string, Responder>();
  readonly #stores = new Map<string, ContentStore>();
  readonly #dead = new Set<string>();

  /** Starts a member, or restarts it with its stored data. */
  async start(name: string, options: MemberOptions = {}): Promise<ContentStore> {
    const { run = runInline, ...rules } = options;
    const store = new ContentStore(this.#host(name), {
      jobs: await StoreJobs.open({ dir: this.storeDir(name), limits: () => limits, signal, run }),
      log: { debug() {} } as unknown as HandlerLog,
      mayRead: () => true,
      isAnnounced: () => false,
      needed: async () => [],
      ...rules,
    });
    onTestFinished(() => store.stop());
    this.#stores.set(name, store);
    this.#dead.delete(name);
    this.answer(name, (request, from) => store.transfer.read(request, from));
    return store;
  }

  storeDir(name: string): string {
    return join(this.#dir, name);
  }

  /** The total size of the batches that a member has sent. */
  sentBytes(name: string): number {
    return this.#sentBytes.get(name) ?? 0;
  }

  answer(name: string, responder: Responder): void {
    this.#responders.set(name, responder);
  }

  kill(name: string): void {
    this.#dead.add(name);
  }

  async *#askHolders(self: string, members: readonly string[], manifest: string) {
    for (const from of members.filter((name) => !this.silent.has(name))) {
      const state = await this.#stores.get(from)?.transfer.stateFor(manifest, self);
      if (state !== undefined && !this.losesReply.delete(from)) yield { from, state };
    }
    this.searches += 1;
  }

  #host(self: string): TransferHost {
    const member = (name: string) =>
      testMember({ name, status: this.#dead.has(name) ? 'failed' : 'alive' });
    return {
      count: (_, bytes = 0) => void this.#sentBytes.set(self, this.sentBytes(self) + bytes),
      self: member(self),
      members: () => [...this.#responders.keys()].map(member),
      peers: async () => [...this.#stores.keys()],
      askHolders: (members, manifest) => this.#askHolders(self, members, manifest),
      askBatch: async (to, request) => {
        this.asked.push({ ...request, to });
        if (this.#dead.has(to)) return undefined;
        return this.#responders
          .get(to)?.(request, self)
          .catch(() => undefined);
      },
    };
  }
}
