import type { HandlerContext } from '@tserf/agent/plugin';
import { testMember } from '@tserf/agent/testing';
import { type Payload, QueryEvent } from '@tserf/core';
import type { FileTransfer } from '../../src/content/file-transfer.js';

type Answer = (query: QueryEvent) => Promise<Payload>;

/** Members in one process that only exchange queries. */
export class FakeNetwork {
  /** The queries that a member got, as `web-1: {"sha256":…}`. */
  readonly asked: string[] = [];
  readonly #sentBytes = new Map<string, number>();
  readonly #answers = new Map<string, Answer>();
  readonly #dead = new Set<string>();

  /** The size of all answers of a member. */
  sentBytes(node: string): number {
    return this.#sentBytes.get(node) ?? 0;
  }

  /** What a plugin on this member gets. */
  host(node: string): Pick<HandlerContext, 'count' | 'members' | 'query' | 'self'> {
    const member = (name: string) =>
      testMember({ name, status: this.#dead.has(name) ? 'failed' : 'alive' });
    return {
      count: () => {},
      self: member(node),
      members: () => [...this.#answers.keys()].map(member),
      query: async (name, payload, { filterNodes = [...this.#answers.keys()] } = {}) => {
        const answers = filterNodes.map(async (to) => {
          this.asked.push(`${to}: ${payload}`);
          let sent: Buffer | undefined;
          const respond = async (answer: Payload) => {
            if (answer !== undefined) sent = Buffer.from(answer);
          };
          const query = new QueryEvent({ name, payload, from: node, respond });
          if (!this.#dead.has(to)) await respond(await this.#answers.get(to)?.(query));
          this.#sentBytes.set(to, this.sentBytes(to) + (sent?.length ?? 0));
          return { from: to, payload: sent };
        });
        async function* responses() {
          for (const answer of answers) {
            const { from, payload } = await answer;
            if (payload !== undefined) yield { from, payload };
          }
        }
        return { responses, close: () => {} } as never;
      },
    };
  }

  connect(node: string, files: FileTransfer): void {
    this.answer(node, (query) => files.answer(query));
  }

  answer(node: string, answer: Answer): void {
    this.#answers.set(node, answer);
  }

  kill(node: string): void {
    this.#dead.add(node);
  }
}
