import type { Protocol } from '@tserf/client';
import { decodeQuery, encodeFailure, parseWireName } from '@tserf/client/protocol';
import type { QueryEvent } from '@tserf/core';
import { freeBytes } from '@tserf/core/free-bytes';
import { printable } from '@tserf/core/internal';
import { reasonOf } from '../system/reason-of.js';
import {
  type CallShape,
  dispatcher,
  failure,
  findCall,
  type Implementation,
  type IncomingCall,
  incompatible,
  isExpired,
  type Outcome,
  type ProtocolShape,
  protocolShape,
} from './calls.js';

/** An object that serves declared queries: either a running plugin or the agent itself. */
export interface QueryTarget {
  readonly protocol: ProtocolShape;
  /** Never rejects. */
  answer(call: IncomingCall, declared: CallShape): Promise<Outcome>;
}

export type BuiltInTarget = ReturnType<typeof builtInTarget>;

/** Serves the agent's built-in requests and queries, none of which is signed. */
export function builtInTarget(protocol: Protocol, functions: Implementation) {
  const dispatch = dispatcher(protocol, functions);
  const hooks = {
    signal: new AbortController().signal,
    authorize: async () => failure('REFUSED', "the agent's built-in queries cannot be signed"),
  };
  const shape = protocolShape(protocol);
  return {
    protocol: shape,
    async answer(call: IncomingCall): Promise<Outcome> {
      const { kind, name, node } = call;
      if (findCall(shape, kind, name) === undefined)
        return incompatible(node, `the ${kind} '${printable(name)}' of '${protocol.plugin}'`);
      if (isExpired(call))
        return failure('BUSY', 'the query expired before the agent could respond');
      return dispatch(call, hooks).catch((error) => failure('FAILED', reasonOf(error)));
    },
  };
}

/**
 * Replies to a declared query, which is untrusted input. It never rejects, and logs nothing because
 * read-only clients can send invalid queries.
 *
 * @param node The name of this node.
 * @param targetOf Finds the target on this node by plugin name.
 */
export async function answerQuery(
  query: QueryEvent,
  node: string,
  targetOf: (plugin: string) => QueryTarget | Promise<QueryTarget> | undefined,
): Promise<void> {
  const address = parseWireName(query.name);
  const body = decodeQuery(query.payload);
  if (address === undefined || body === undefined) return;
  const { plugin, name, permission } = address;
  const { isOneWay, ...content } = body;
  const target = await targetOf(plugin);
  const declared = target && findCall(target.protocol, 'query', name);
  let outcome: Outcome;
  if (target === undefined)
    outcome = failure('NO_PLUGIN', `the plugin '${plugin}' is not running on that node`);
  // The permission in the query name must match the declared permission, because the sender's agent
  // checked the client's token against the name.
  else if (declared?.permission !== permission)
    outcome = incompatible(
      node,
      `the query '${name}' of '${plugin}' with the permission '${permission}'`,
    );
  else {
    const deadline = isOneWay ? undefined : query.deadline;
    const call = { ...content, kind: 'query', name, from: query.from, node, deadline } as const;
    outcome = await target.answer(call, declared);
  }
  if (!isOneWay) await respond(query, outcome);
}

async function respond(query: QueryEvent, outcome: Outcome): Promise<void> {
  const reply = outcome.status === 'ok' ? outcome.reply : encodeFailure(outcome);
  try {
    await query.respond(reply);
  } catch (error) {
    // Serf's error message says "key query" for every kind of query.
    const reason = reasonOf(error).replace('failed to respond to key query: ', '');
    const notice = encodeFailure(failure('FAILED', `the reply was not sent: ${reason}`));
    // If the reply was too large, this error reaches the sender. If the reply was too late, nobody
    // is listening anyway.
    await query.respond(notice).catch(() => undefined);
  } finally {
    freeBytes(reply);
  }
}
