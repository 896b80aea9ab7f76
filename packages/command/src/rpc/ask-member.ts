import type { InputOf, OutputOf, Reply, TwoWayQuery } from '@tserf/client';
import type { RpcClient } from '../connection/rpc-client.js';

/** Sends a declared query to one member. Resolves to its reply, or to undefined after three seconds. */
export type AskMember<Query extends TwoWayQuery> = (
  node: string,
  input: InputOf<Query>,
  bytes?: Uint8Array,
) => Promise<Reply<OutputOf<Query>> | undefined>;

/** An agent runs at most 256 queries for one client. */
const parallelLimit = 200;

const timeoutMs = 3_000;

/** For commands that talk to many members individually. Queries beyond the agent's limit wait for their turn. */
export function memberAsker<Query extends TwoWayQuery>(
  client: RpcClient,
  query: Query,
): AskMember<Query> {
  const inTurn = limiter();
  return (node, input, bytes) =>
    inTurn(async () => {
      let reply: Reply<OutputOf<Query>> | undefined;
      // The loop runs to its end, because the query counts toward the limit until then.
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
