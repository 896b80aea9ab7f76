import type { HttpHost } from '@tserf/agent/http';
import { askMembers, type InputOf, type OutputOf, type TwoWayQuery } from '@tserf/client';
import { errorText } from '@tserf/core/internal';

/** Timeout for querying a node directly. */
const directTimeoutMs = 3_000;

/**
 * Maximum total size of a survey's replies, as JSON. A member could forge additional members and
 * reply for each of them.
 */
const limitCharacters = 8_000_000;

export type QueryHost = Pick<HttpHost, 'ask' | 'leaving' | 'log' | 'members'>;

interface StoredReply<Output> {
  readonly output: Output;
  /** On the monotonic clock. */
  readonly receivedMs: number;
  /** Milliseconds since the epoch. */
  readonly receivedAt: number;
  readonly characters: number;
}

/**
 * The latest reply of each node to one query. Replies that would exceed the size limit are dropped.
 */
export class Survey<Query extends TwoWayQuery> {
  readonly #host: QueryHost;
  readonly #query: Query;
  readonly #input: InputOf<Query>;
  readonly #replies = new Map<string, StoredReply<OutputOf<Query>>>();
  #characters = 0;

  constructor(host: QueryHost, query: Query, input: InputOf<Query>) {
    this.#host = host;
    this.#query = query;
    this.#input = input;
  }

  of(node: string): OutputOf<Query> | undefined {
    return this.#replies.get(node)?.output;
  }

  /** When a node's reply arrived, in milliseconds since the epoch. */
  receivedAt(node: string): number | undefined {
    return this.#replies.get(node)?.receivedAt;
  }

  /** The replies of the members that are alive. */
  *live(): Generator<[node: string, output: OutputOf<Query>]> {
    for (const { name, status } of this.#host.members()) {
      const output = status === 'alive' ? this.of(name) : undefined;
      if (output !== undefined) yield [name, output];
    }
  }

  /**
   * Queries the given nodes directly, or all nodes by gossip. Replies are stored as they arrive.
   * A silent node keeps its last reply, which ages. Never rejects.
   */
  async ask(nodes?: readonly string[]): Promise<void> {
    const names = nodes ?? this.#host.members().map(({ name }) => name);
    const isBroadcast = nodes === undefined;
    const ask = (batch: readonly string[]) => this.#collect(isBroadcast ? undefined : batch);
    await askMembers(names, ask, { tries: 1, isBroadcast });
  }

  forgetOlderThan(ageMs: number): void {
    for (const [node, { receivedMs, characters }] of this.#replies) {
      if (performance.now() - receivedMs <= ageMs) continue;
      this.#replies.delete(node);
      this.#characters -= characters;
    }
  }

  /** Yields only who replied, so that no output is held outside of the size limit. */
  async *#collect(nodes: readonly string[] | undefined) {
    for await (const { from, output } of replies(this.#host, this.#query, this.#input, nodes)) {
      this.#store(from, output);
      yield { from };
    }
  }

  #store(node: string, output: OutputOf<Query>): void {
    const characters = JSON.stringify(output).length;
    const total = this.#characters - (this.#replies.get(node)?.characters ?? 0) + characters;
    if (total > limitCharacters) return;
    this.#replies.set(node, {
      output,
      receivedMs: performance.now(),
      receivedAt: Date.now(),
      characters,
    });
    this.#characters = total;
  }
}

/** Resolves to one node's reply, or undefined if no valid reply arrives in time. Never rejects. */
export async function askNode<Query extends TwoWayQuery>(
  host: QueryHost,
  query: Query,
  input: InputOf<Query>,
  node: string,
): Promise<OutputOf<Query> | undefined> {
  for await (const { output } of replies(host, query, input, [node])) return output;
  return undefined;
}

/** Yields the valid replies of known members. */
async function* replies<Query extends TwoWayQuery>(
  host: QueryHost,
  query: Query,
  input: InputOf<Query>,
  nodes: readonly string[] | undefined,
): AsyncGenerator<{ readonly from: string; readonly output: OutputOf<Query> }> {
  if (host.leaving.aborted) return;
  const queried = new Set(nodes ?? host.members().map(({ name }) => name));
  try {
    for await (const reply of host.ask(
      query,
      input,
      nodes && { nodes, timeoutMs: directTimeoutMs },
    ))
      if (reply.status === 'ok' && queried.has(reply.from)) yield reply;
  } catch (error) {
    const name = `${query.plugin}/${query.name}`;
    host.log('DEBUG', `agent: Cannot send the query ${name}: ${errorText(error)}`);
  }
}
