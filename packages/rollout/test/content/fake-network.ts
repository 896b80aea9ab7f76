import { testMember } from '@tserf/agent/testing';
import type { TransferHost } from '../../src/content/fetch.js';
import type { FileTransfer } from '../../src/content/file-transfer.js';
import type { Chunk, ChunkRequest, FileState } from '../../src/protocol/file-ref.js';

type Responder = (request: ChunkRequest, from: string) => Promise<Chunk | undefined>;

/** Members in one process that only exchange chunks. */
export class FakeNetwork {
  /** The requests that members got, as `web-1: {"sha256":…}`. */
  readonly asked: string[] = [];
  /** Members whose next reply to the question for a file gets lost. */
  readonly losesReply = new Set<string>();
  readonly #sentBytes = new Map<string, number>();
  readonly #responders = new Map<string, Responder>();
  readonly #transfers = new Map<string, FileTransfer>();
  readonly #dead = new Set<string>();

  /** The size of all chunks that a member has sent. */
  sentBytes(node: string): number {
    return this.#sentBytes.get(node) ?? 0;
  }

  host(node: string): TransferHost {
    const member = (name: string) =>
      testMember({ name, status: this.#dead.has(name) ? 'failed' : 'alive' });
    return {
      count: () => {},
      self: member(node),
      members: () => [...this.#responders.keys()].map(member),
      askHolders: async (members, file) => {
        const states = new Map<string, FileState>();
        for (const name of members) {
          const state = await this.#transfers.get(name)?.stateFor(file, node);
          if (state !== undefined && !this.losesReply.delete(name)) states.set(name, state);
        }
        return states;
      },
      askChunk: async (to, request) => {
        this.asked.push(`${to}: ${JSON.stringify(request)}`);
        if (this.#dead.has(to)) return undefined;
        const chunk = await this.#responders.get(to)?.(request, node);
        if (chunk?.status === 'sent')
          this.#sentBytes.set(to, this.sentBytes(to) + chunk.bytes.length);
        return chunk;
      },
    };
  }

  connect(node: string, files: FileTransfer): void {
    this.#transfers.set(node, files);
    this.answer(node, (request, from) => files.read(request, from));
  }

  answer(node: string, responder: Responder): void {
    this.#responders.set(node, responder);
  }

  kill(node: string): void {
    this.#dead.add(node);
  }
}
