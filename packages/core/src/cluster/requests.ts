/*
 * A request is a direct query to one member that always gets a reply:
 *
 *   query name      _serf_tserf_request/VERSION/NAME
 *   query payload   the request payload
 *   response        one byte (an index into `replyKinds`), then the response or an error message
 *
 * A member refuses a version that it doesn't know. That reply must stay the same in all versions,
 * so that a newer sender can fall back. A reply of an unknown kind is a failure, with a message.
 */

import { setMaxListeners } from 'node:events';
import { errorText } from '../common/error-text.js';
import { printable } from '../common/printable.js';
import { abortable, withSignal } from '../common/timer.js';
import type { LogLevel } from '../engine/protocol.js';
import type { SerfMember } from '../serf/member.js';
import { anyRequestPrefix } from '../serf/queries/query-names.js';
import { onlyTserf } from '../serf/queries/targeted-event.js';
import { badArgument, payloadOf, refuseUnknown, textOf } from './arguments.js';
import { ClusterError, RequestError } from './cluster-error.js';
import {
  IncomingRequest,
  type Json,
  type Payload,
  type QueryEvent,
  QueryResponse,
  withJson,
} from './cluster-events.js';
import type { Query, QueryOptions, UndeliveredListener } from './query.js';

const formatVersion = 1;

export const requestPrefix = `${anyRequestPrefix}${formatVersion}/`;

/** Options for `Cluster.request`. */
export interface RequestOptions {
  /** How long to wait for the response, in milliseconds. Default: 5,000. */
  readonly timeoutMs?: number;
  /** Stops waiting; the request rejects with the signal's reason. The responder may still run. */
  readonly signal?: AbortSignal;
}

/**
 * Handles a request and returns the response: a string, bytes, a value that is sent as JSON, or
 * nothing. If it throws, the sender receives the error message.
 */
export type RequestResponder = (request: IncomingRequest) => unknown;

/**
 * Thrown by a responder that forwards requests, to signal that no handler was run. A `RequestError`
 * would be ambiguous, because a responder may be propagating the failure of its own nested request.
 */
export class RequestRefusal extends Error {
  readonly code: 'NO_RESPONDER' | 'REFUSED';

  constructor(code: RequestRefusal['code'], message: string) {
    super(message);
    this.code = code;
  }
}

export interface RequestsHost {
  member(name: string): SerfMember | undefined;
  query(
    name: string,
    payload: Payload | Json,
    options: QueryOptions,
    onUndelivered: UndeliveredListener,
  ): Promise<Query>;
  log(level: LogLevel, text: string): void;
}

/** The first byte of a reply is an index into this list. */
const replyKinds = ['empty', 'payload', 'NO_RESPONDER', 'REFUSED', 'REMOTE_ERROR'] as const;

const defaultTimeoutMs = 5_000;

/** Maximum number of concurrent calls to one responder. Additional requests are refused. */
const runningLimit = 1_024;

/** Maximum length of the reason in a reply. */
const reasonLimit = 2_000;

interface Responder {
  readonly respond: RequestResponder;
  running: number;
}

/** Sends outgoing requests and handles incoming ones. */
export class Requests {
  readonly #host: RequestsHost;
  readonly #responders = new Map<string, Responder>();
  readonly #answers = new Set<Promise<void>>();
  readonly #stopping = new AbortController();

  constructor(host: RequestsHost) {
    this.#host = host;
    // Every running call adds a listener, and by default Node.js warns about a leak above ten.
    setMaxListeners(0, this.#stopping.signal);
  }

  /** See `Cluster.request`. */
  async send(
    member: string,
    name: string,
    payload?: Payload | Json,
    options: RequestOptions = {},
  ): Promise<QueryResponse> {
    refuseUnknown(options, { timeoutMs: true, signal: true }, 'options');
    const { timeoutMs = defaultTimeoutMs, signal } = options;
    if (!(typeof timeoutMs === 'number' && timeoutMs > 0))
      throw badArgument(`timeoutMs must be a positive number, got ${String(timeoutMs)}`);
    const subject = `request '${textOf(name, 'name')}' to '${textOf(member, 'member')}'`;
    const failed: Failed = (code, reason) =>
      new RequestError(code, member, printable(`${subject} failed: ${reason}`));

    const status = this.#host.member(member)?.status;
    if (status === undefined) throw failed('UNKNOWN_MEMBER', 'there is no such member');
    if (status !== 'alive') throw failed('UNREACHABLE', `the member's status is '${status}'`);

    let query: Query | undefined;
    let undelivered: string | undefined;
    try {
      query = await this.#host.query(
        requestPrefix + name,
        payload,
        {
          filterNodes: [member],
          filterTags: onlyTserf,
          isDirect: true,
          timeoutMs,
          ...(signal && { signal }),
        },
        (_, reason) => {
          undelivered = reason;
          query?.close();
        },
      );
    } catch (error) {
      const isRefused = error instanceof ClusterError && error.code === 'REFUSED';
      throw isRefused ? failed('REFUSED', error.message) : error;
    }
    if (undelivered !== undefined) query.close();

    const { responses, early } = await query.finished;
    const reply = responses.find(({ from }) => from === member);
    if (reply !== undefined) return responseOf(reply, failed);
    // Report a connection attempt that was still hanging at the deadline as `TIMEOUT`, not as
    // `UNREACHABLE`.
    if (undelivered !== undefined && Date.now() < query.deadline - 1)
      throw failed('UNREACHABLE', undelivered);
    if (early || this.#host.member(member)?.status === 'left')
      throw failed('UNREACHABLE', 'the member failed or left before it responded');
    throw failed('TIMEOUT', `no response within ${timeoutMs} ms`);
  }

  add(name: string, respond: RequestResponder): void {
    if (typeof respond !== 'function') throw badArgument('responder must be a function');
    if (this.#responders.has(textOf(name, 'name')))
      throw badArgument(`the request '${name}' already has a responder`);
    this.#responders.set(name, { respond, running: 0 });
  }

  remove(name: string): void {
    this.#responders.delete(name);
  }

  /**
   * Called when the node stops. Aborts the running calls so that their deadline timers don't keep
   * the process alive.
   */
  end(): void {
    this.#stopping.abort();
  }

  /** Replies to a query whose name starts with `anyRequestPrefix`. Never rejects. */
  async answer(query: QueryEvent): Promise<void> {
    const answer = this.#answer(query);
    this.#answers.add(answer);
    await answer;
    this.#answers.delete(answer);
  }

  /** Resolves once every request that has arrived so far has been replied to. */
  async answered(): Promise<void> {
    await Promise.all(this.#answers);
  }

  async #answer(query: QueryEvent): Promise<void> {
    // Skip a request that expired while this thread was busy, because the sender may already have
    // acted on the timeout.
    if (Date.now() >= query.deadline) return;
    const { payload, from, deadline } = query;
    const name = query.name.slice(requestPrefix.length);
    const reply = query.name.startsWith(requestPrefix)
      ? await withSignal([this.#stopping.signal], deadline - Date.now(), (signal) =>
          this.#replyTo(new IncomingRequest({ name, payload, from, deadline, signal })),
        )
      : encodeReason('REFUSED', `the member supports only version ${formatVersion} of requests`);
    try {
      await query.respond(reply);
    } catch (error) {
      // Strip the prefix of Serf's error message, which says "key query" for every kind of query.
      const reason = errorText(error).replace('failed to respond to key query: ', '');
      const notice = encodeReason('REMOTE_ERROR', `its response was not sent: ${reason}`);
      // Tell the sender why the response wasn't sent, which helps if it was too large. If the
      // deadline has passed, this reply fails as well, but the sender is no longer listening
      // anyway.
      await query.respond(notice).catch(() => undefined);
    }
  }

  async #replyTo(request: IncomingRequest): Promise<Uint8Array> {
    const responder = this.#responders.get(request.name);
    if (responder === undefined)
      return encodeReason('NO_RESPONDER', 'the member has no responder for this request');
    if (responder.running >= runningLimit)
      return encodeReason('REFUSED', `its responder is already handling ${runningLimit} requests`);
    responder.running += 1;
    try {
      const result = await abortable(this.#stopping.signal, async () => responder.respond(request));
      const response = payloadOf(withJson(result as Payload | Json));
      return response === undefined ? encodeReply('empty') : encodeReply('payload', response);
    } catch (error) {
      if (error instanceof RequestRefusal) return encodeReason(error.code, error.message);
      // The sender reports the error, so only the stack trace is worth logging here.
      const trace = (error instanceof Error && error.stack) || errorText(error);
      this.#host.log('DEBUG', printable(`cluster: the responder for ${request} threw: ${trace}`));
      return encodeReason('REMOTE_ERROR', errorText(error));
    } finally {
      responder.running -= 1;
    }
  }
}

type Failed = (code: RequestError['code'], reason: string) => RequestError;
type ReplyKind = (typeof replyKinds)[number];

function encodeReply(kind: ReplyKind, body: Uint8Array = new Uint8Array()): Uint8Array {
  const reply = new Uint8Array(1 + body.length);
  reply[0] = replyKinds.indexOf(kind);
  reply.set(body, 1);
  return reply;
}

function encodeReason(kind: ReplyKind, reason: string): Uint8Array {
  return encodeReply(kind, new TextEncoder().encode(reason.slice(0, reasonLimit)));
}

function responseOf({ from, payload = new Uint8Array() }: QueryResponse, failed: Failed) {
  const kind = replyKinds[payload[0] ?? -1];
  const body = payload.subarray(1);
  if (kind === 'empty') return new QueryResponse({ from });
  if (kind === 'payload') return new QueryResponse({ from, payload: body });
  const reason = new TextDecoder().decode(body).slice(0, reasonLimit);
  throw failed(
    kind ?? 'REMOTE_ERROR',
    kind ? reason : `its reply is of an unknown kind: ${reason}`,
  );
}
