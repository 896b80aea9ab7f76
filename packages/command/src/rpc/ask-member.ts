import type { InputOf, OutputOf, Reply, TwoWayQuery } from '@tserf/client';
import type { RpcClient } from '../connection/rpc-client.js';

/**
 * Sends a declared query to one member. Resolves to its reply, or to undefined after three seconds.
 */
type AskMember<Query extends TwoWayQuery> = (
  node: string,
  input: InputOf<Query>,
  bytes?: Uint8Array,
) => Promise<Reply<OutputOf<Query>> | undefined>;

/** An agent runs at most 256 queries for one client. */
const parallelLimit = 200;

const timeoutMs = 3_000;

/**
 * Returns a function that sends a query to one member, for commands that contact many members
 * individually. At most 200 queries run concurrently, and the rest are queued.
 */
export function memberAsker<Query extends TwoWayQuery>(
  client: RpcClient,
  query: Query,
): AskMember<Query> {
  const limit = limiter();
  return (node, input, bytes) =>
    limit(async () => {
      let reply: Reply<OutputOf<Query>> | undefined;
      // Drain the iterator, because the query counts toward the limit until it has finished.
      for await (const each of client.ask(query, input, { nodes: [node], timeoutMs, bytes }))
        reply = each;
      return reply;
    });
}

function limiter(): <T>(work: () => Promise<T>) => Promise<T> {
  const waiting: (() => void)[] = [];
  let unfinished = 0;
  return async (work) => {
    unfinished += 1;
    if (unfinished > parallelLimit) await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await work();
    } finally {
      unfinished -= 1;
      waiting.shift()?.();
    }
  };
}
