import {
  type Payload,
  type Query,
  QueryEvent,
  type QueryOptions,
  type SerfMember,
} from '@tserf/core';
import { leaseProtocol } from '../leases/protocol.js';
import { answerQuery, type QueryTarget } from '../plugins/answer-query.js';
import { answeredQuery, encodeReplies, readSentQuery, type SentQuery } from './sent-queries.js';
import type { TestHandlerOptions } from './test-handler-options.js';

/** The test's callbacks that respond on behalf of other members. */
type Answers = Pick<TestHandlerOptions<unknown>, 'answer' | 'reply'>;

type FindTarget = (plugin: string) => QueryTarget | undefined;

/**
 * Records the queries of a `TestHandler`, and gets their replies from the test and from the node
 * itself.
 */
export class TestQueries {
  readonly declared: SentQuery[] = [];
  readonly ordinary: { readonly name: string; readonly payload: Payload }[] = [];
  readonly #node: string;
  readonly #members: ReadonlyMap<string, SerfMember>;
  readonly #answers: Answers;
  readonly #findTarget: FindTarget;

  /** @param findTarget Finds the target for a plugin's declared queries on this node. */
  constructor(
    node: string,
    members: ReadonlyMap<string, SerfMember>,
    answers: Answers,
    findTarget: FindTarget,
  ) {
    this.#node = node;
    this.#members = members;
    this.#answers = answers;
    this.#findTarget = findTarget;
  }

  /** Handles a query that the plugin sends. */
  async send(name: string, payload: Payload, options: QueryOptions): Promise<Query> {
    const sent = readSentQuery(name, payload, options);
    if (sent === undefined) {
      this.ordinary.push({ name, payload });
      return answeredQuery(name, this.#reached(this.#answers.answer?.(name, payload), options));
    }
    this.declared.push(sent);
    const replies = encodeReplies(this.#reached(this.#answers.reply?.(sent), options));
    const from = this.#node;
    const isOwn =
      sent.plugin === leaseProtocol.plugin
        ? sent.name in leaseProtocol.queries
        : this.#findTarget(sent.plugin) !== undefined;
    if (!isOwn || sent.nodes?.includes(from) === false) return answeredQuery(name, replies);
    const own = { from, reply: this.reply(name, payload, from), timeoutMs: options.timeoutMs };
    return answeredQuery(name, replies, own);
  }

  /** Resolves to the encoded reply of this node to a declared query. */
  async reply(name: string, payload: Payload, from: string): Promise<Uint8Array | undefined> {
    let reply: Uint8Array | undefined;
    // Copy the bytes, because the agent frees a large reply once it has been sent.
    const respond = async (bytes: Payload) => {
      reply = Buffer.from(bytes ?? '');
    };
    await answerQuery(
      new QueryEvent({ name, payload, from, respond }),
      this.#node,
      this.#findTarget,
    );
    return reply;
  }

  /** Drops the responses of members that the query doesn't name, or that are down. */
  #reached<T>(
    responses: Readonly<Record<string, T>> | undefined,
    { filterNodes = [] }: QueryOptions,
  ): Record<string, T> {
    const entries = Object.entries(responses ?? {}).filter(([name]) => {
      const status = this.#members.get(name)?.status ?? 'alive';
      return status === 'alive' && (filterNodes.length === 0 || filterNodes.includes(name));
    });
    return Object.fromEntries(entries);
  }
}
