// The queries that the plugin of a `TestHandler` sends, and their replies.
import { CallError } from '@tserf/client';
import { decodeQuery, encodeFailure, encodeSuccess, parseWireName } from '@tserf/client/protocol';
import { type Payload, type Query, type QueryOptions, QueryResponse } from '@tserf/core';
import { after, RunningQuery } from '@tserf/core/internal';

/** A declared query that the plugin has sent with `ask` or `tell`. */
export interface SentQuery {
  readonly plugin: string;
  readonly name: string;
  /** The input after a round trip through JSON. */
  readonly input: unknown;
  readonly bytes: Uint8Array;
  /** The target members, or undefined if it was sent to all members. */
  readonly nodes: readonly string[] | undefined;
}

/** The plugin's pending reply to its own query. */
interface OwnReply {
  readonly from: string;
  readonly reply: Promise<Uint8Array | undefined>;
  readonly timeoutMs: number | undefined;
}

/** Matches the default in a small cluster. */
const defaultTimeoutMs = 3_200;

/** Decodes a declared query. Returns undefined for an ordinary one. */
export function readSentQuery(
  name: string,
  payload: Payload,
  { filterNodes }: QueryOptions,
): SentQuery | undefined {
  const address = parseWireName(name);
  const body = payload instanceof Uint8Array ? decodeQuery(payload) : undefined;
  if (address === undefined || body === undefined) return undefined;
  const { json, bytes } = body;
  const input = json.length === 0 ? undefined : JSON.parse(Buffer.from(json).toString());
  return { plugin: address.plugin, name: address.name, input, bytes, nodes: filterNodes };
}

/** Encodes the outputs and `CallError`s that a test provides, by member. */
export function encodeReplies(outputs: Readonly<Record<string, unknown>>): Record<string, Payload> {
  const entries = Object.entries(outputs).map(([from, output]) => [
    from,
    output instanceof CallError ? encodeFailure(output) : encodeSuccess(output),
  ]);
  return Object.fromEntries(entries);
}

/**
 * Creates a query with these responses, by member. It finishes immediately, or once `own` has
 * arrived or timed out.
 */
export function answeredQuery(
  name: string,
  answers: Readonly<Record<string, Payload>>,
  own?: OwnReply,
): Query {
  const query = new RunningQuery(name, () => {});
  for (const [from, payload] of Object.entries(answers))
    query.add(new QueryResponse({ from, payload }));
  if (own === undefined) {
    query.done(true);
    return query;
  }
  const timer = after(own.timeoutMs ?? defaultTimeoutMs, () => query.done(false));
  void own.reply.then((payload) => {
    timer.cancel();
    if (payload !== undefined) query.add(new QueryResponse({ from: own.from, payload }));
    query.done(true);
  });
  return query;
}
