import type { InputOf, OutputOf, Received, Reply, TwoWayQuery } from '@tserf/client';
import { onlyTserf } from '@tserf/core/internal';
import type { RpcClient } from '../connection/rpc-client.js';

/** Sends a declared query to one member. Resolves to its reply, or to undefined after three seconds. */
export type AskMember<Query extends TwoWayQuery> = (
  node: string,
  input: InputOf<Query>,
) => Promise<Reply<OutputOf<Query>> | undefined>;

/** Sends a request as JSON to one member. Resolves to its answer, or to undefined after three seconds. */
export type AskNode = (node: string, request: object) => Promise<Received | undefined>;

/** An agent runs at most 256 queries for one client. */
const parallelLimit = 200;

const timeoutMs = 3_000;

/** For commands that talk to many members individually. Queries beyond the agent's limit wait for their turn. */
export function memberAsker<Query extends TwoWayQuery>(
  client: RpcClient,
  query: Query,
): AskMember<Query> {
  const inTurn = limiter();
  return (node, input) =>
    inTurn(async () => {
      let reply: Reply<OutputOf<Query>> | undefined;
      // The loop runs to its end, because the query counts toward the limit until then.
      for await (const each of client.ask(query, input, { nodes: [node], timeoutMs })) reply = each;
      return reply;
    });
}

/** Like `memberAsker`, for the agent's own queries, which are not declared. */
export function nodeAsker(client: RpcClient, name: string): AskNode {
  const inTurn = limiter();
  return (node, request) =>
    inTurn(async () => {
      const options = { filterNodes: [node], filterTags: onlyTserf, early: true, timeoutMs };
      let answer: Received | undefined;
      for await (const update of await client.query(name, JSON.stringify(request), options))
        if (update.type === 'response' && update.from === node) answer = update;
      return answer;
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
