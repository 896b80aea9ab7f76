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
  declaredInput,
  decodeReply,
  encodeQuery,
  type Failure,
  type Success,
  wireName,
} from './wire.js';

/** Options for `Client.call`. */
export interface RequestOptions extends Attachments {
  /**
   * The handler's name. Needed only if the agent's configuration renames the plugin or runs several
   * instances of it.
   */
  readonly handler?: string | undefined;
  /** Aborts the wait. The plugin may still process the request. */
  readonly signal?: AbortSignal | undefined;
  /** Called with the bytes that the plugin attached to its reply, if any. */
  readonly onBytes?: (bytes: Uint8Array) => void;
}

/** Options for {@link Asker.ask} and {@link Asker.tell}. */
export interface AskOptions extends Attachments {
  /**
   * The members to query, which may include the sender. Each is contacted directly over TCP, and
   * the query (input, bytes and these names) is limited to just under 60 kB. An empty list sends
   * nothing. If omitted, the query is gossiped to all members and must fit in 1 KiB.
   */
  readonly nodes?: readonly string[] | undefined;
  /**
   * How long to wait for replies. The default depends on the size of the cluster and is at least
   * 3.2 s.
   */
  readonly timeoutMs?: number | undefined;
  /** Aborts the wait. The `for await` loop then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** A member's reply to a declared query. */
export type Reply<Output> = { readonly from: string } & (Success<Output> | Failure);

/**
 * Sends declared queries. The RPC client, the context of a plugin and the agent all have these
 * methods.
 */
export interface Asker {
  /**
   * Sends a query when iteration starts, and yields each member's validated reply (up to 1 MiB) as
   * it arrives. Iteration finishes when all queried live members have replied, or at the timeout. A
   * member without the plugin, such as a Serf agent or a library member, yields the code
   * `NO_PLUGIN` immediately. Members that are unreachable yield nothing.
   *
   * @throws If the query cannot be sent, for example because it is too large or the client lacks
   *   the permission.
   * @example
   * ```ts
   * const replies = client.ask(protocol.queries.size, { volume: 'db' }, { nodes: ['db-1'] });
   * for await (const reply of replies)
   *   console.log(reply.from, reply.status === 'ok' ? reply.output : reply.message);
   * ```
   */
  ask<Query extends TwoWayQuery>(
    query: Query,
    input: InputOf<Query>,
    options?: AskOptions,
  ): AsyncGenerator<Reply<OutputOf<Query>>, void, undefined>;
  /**
   * Sends a one-way query (one declared without `output`). Resolves once it has been sent; delivery
   * is not confirmed.
   */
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

/** Timeout for delivering a one-way query directly to a member. */
const oneWayTimeoutMs = 3_000;

export function askerOver(send: SendQuery): Asker {
  async function start(query: TwoWayQuery | OneWayQuery, input: unknown, options: AskOptions) {
    const { nodes, timeoutMs, signal } = options;
    const body = callBody(query, await declaredInput(query, input), options);
    const payload = encodeQuery(body, query.output === undefined);
    return send(wireName(query), payload, {
      ...(nodes !== undefined && { filterNodes: nodes }),
      ...(timeoutMs !== undefined && { timeoutMs }),
      ...(signal !== undefined && { signal }),
    });
  }
  return {
    async *ask(query, input, options = {}) {
      if (query.output === undefined)
        throw new TypeError(`the query '${query.name}' has no output: send it with tell()`);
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
        throw new TypeError(`the query '${query.name}' has an output: send it with ask()`);
      if (options.nodes?.length === 0) return;
      const sent = await start(query, input, { ...options, timeoutMs: oneWayTimeoutMs });
      await sent.close();
    },
  };
}

/**
 * Decodes the reply to a request and returns its validated output.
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
