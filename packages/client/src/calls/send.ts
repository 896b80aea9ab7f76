import { CallError } from '../wire/rpc-error.js';
import type {
  DeclaredRequest,
  InputOf,
  OneWayQuery,
  OutputOf,
  TwoWayQuery,
} from './define-protocol.js';
import {
  type Attachments,
  callBody,
  decodeReply,
  encodeQuery,
  type Failure,
  type Success,
  wireName,
} from './wire.js';

export interface RequestOptions extends Attachments {
  /** The name of the handler, if the agent's configuration names it differently or runs the plugin several times. */
  readonly handler?: string | undefined;
  /** Stops waiting. The plugin may still carry out the request. */
  readonly signal?: AbortSignal | undefined;
  /** Receives the bytes that the plugin attached to its reply, if there are any. */
  readonly onBytes?: (bytes: Uint8Array) => void;
}

export interface AskOptions extends Attachments {
  /**
   * The members to ask, possibly including the sender. Each is contacted directly over TCP, and the query (input, bytes and these names)
   * may have almost 60 kB. An empty list asks nobody. Without `nodes`, the query reaches all members by gossip and must fit into 1 KiB.
   */
  readonly nodes?: readonly string[] | undefined;
  /** How long to wait for replies. The default depends on the size of the cluster and is at least 3.2 s. */
  readonly timeoutMs?: number | undefined;
  /** Stops waiting; the loop throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** A member's reply to a declared query. */
export type Reply<Output> = { readonly from: string } & (Success<Output> | Failure);

/** Sends declared queries. The RPC client, the context of a plugin and the agent all have these methods. */
export interface Asker {
  /**
   * Sends a query when the loop starts, and yields each member's validated reply (up to 1 MiB) as it arrives. The loop ends as soon as all
   * live members that were asked have replied, or at the timeout. A tserf agent without the plugin replies at once, with the code
   * `NO_PLUGIN`. Members that are unreachable or run Serf yield nothing.
   *
   * @throws If the query cannot be sent, for example because it is too large or the client lacks the permission.
   * @example
   * for await (const reply of client.ask(protocol.queries.size, { volume: 'db' }, { nodes: ['db-1'] }))
   *   console.log(reply.from, reply.status === 'ok' ? reply.output : reply.message);
   */
  ask<Query extends TwoWayQuery>(
    query: Query,
    input: InputOf<Query>,
    options?: AskOptions,
  ): AsyncGenerator<Reply<OutputOf<Query>>, void, undefined>;
  /** Sends a one-way query, which is declared without `output`. Resolves when it is on its way; delivery is not confirmed. */
  tell<Query extends OneWayQuery>(
    query: Query,
    input: InputOf<Query>,
    options?: Omit<AskOptions, 'timeoutMs'>,
  ): Promise<void>;
}

/** Sends a Serf query. */
export type SendQuery = (
  name: string,
  payload: Uint8Array,
  options: { filterNodes?: readonly string[]; timeoutMs?: number; signal?: AbortSignal },
) => Promise<SentQuery>;

interface SentQuery {
  readonly updates: AsyncIterable<{
    readonly type: string;
    readonly from: string;
    readonly payload?: Uint8Array | undefined;
  }>;
  close(): unknown;
}

/** How long a one-way query may take to reach a member directly. */
const oneWayTimeoutMs = 3_000;

export function askerOver(send: SendQuery): Asker {
  function start(query: TwoWayQuery | OneWayQuery, input: unknown, options: AskOptions) {
    const { nodes, timeoutMs, signal } = options;
    const payload = encodeQuery(callBody(input, options), query.output === undefined);
    return send(wireName(query), payload, {
      ...(nodes !== undefined && { filterNodes: nodes }),
      ...(timeoutMs !== undefined && { timeoutMs }),
      ...(signal !== undefined && { signal }),
    });
  }
  return {
    async *ask(query, input, options = {}) {
      if (query.output === undefined)
        throw new TypeError(`the query '${query.name}' has no output: send it with tell`);
      if (options.nodes?.length === 0) return;
      const asked = options.nodes && new Set(options.nodes);
      const sent = await start(query, input, options);
      try {
        for await (const { type, from, payload } of sent.updates) {
          if (type !== 'response' || asked?.has(from) === false) continue;
          yield { from, ...(await decodeReply(query, payload)) } as Reply<never>;
        }
      } finally {
        await sent.close();
      }
    },
    async tell(query, input, options = {}) {
      if (query.output !== undefined)
        throw new TypeError(`the query '${query.name}' has an output: send it with ask`);
      if (options.nodes?.length === 0) return;
      const sent = await start(query, input, { ...options, timeoutMs: oneWayTimeoutMs });
      await sent.close();
    },
  };
}

/**
 * The validated output in the reply to a request.
 *
 * @throws {CallError} If the reply is an error or is invalid.
 */
export async function requestOutput<Request extends DeclaredRequest>(
  request: Request,
  payload: Uint8Array | undefined,
  { onBytes }: RequestOptions,
): Promise<OutputOf<Request>> {
  const reply = await decodeReply(request, payload);
  if (reply.status === 'error') throw new CallError(reply.code, reply.message);
  if (reply.bytes.length > 0) onBytes?.(reply.bytes);
  return reply.output as OutputOf<Request>;
}
