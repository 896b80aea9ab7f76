import type { Received } from '@tserf/client';
import { onlyTserf } from '@tserf/core/internal';
import type { RpcClient } from '../connection/rpc-client.js';

/** Sends a request as JSON to one member. Resolves to its answer, or to undefined after three seconds. */
export type AskNode = (node: string, request: object) => Promise<Received | undefined>;

/** An agent runs at most 256 queries for one client. */
const parallelLimit = 200;

/** Asks single members by a query with this name. Requests beyond the limit wait for their turn. */
export function nodeAsker(client: RpcClient, name: string): AskNode {
  const waiting: (() => void)[] = [];
  let unfinished = 0;
  return async (node, request) => {
    unfinished += 1;
    if (unfinished > parallelLimit) await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      const options = { filterNodes: [node], filterTags: onlyTserf, early: true, timeoutMs: 3_000 };
      let answer: Received | undefined;
      for await (const update of await client.query(name, JSON.stringify(request), options))
        if (update.type === 'response' && update.from === node) answer = update;
      return answer;
    } finally {
      unfinished -= 1;
      waiting.shift()?.();
    }
  };
}
