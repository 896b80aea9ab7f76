/*
 * A request is a direct query to one member, with a reply in every case:
 *
 *   name of the query   _serf_tserf_request/NAME
 *   its payload         the payload of the request
 *   the answer          one byte of `replyKinds`, then the response or the reason why there is none
 */

import { setMaxListeners } from 'node:events';
import { errorText } from '../common/error-text.js';
import { printable } from '../common/printable.js';
import { abortable, withSignal } from '../common/timer.js';
import type { LogLevel } from '../engine/protocol.js';
import type { SerfMember } from '../serf/member.js';
import { programPrefix } from '../serf/queries/query-names.js';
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

export const requestPrefix = `${programPrefix}request/`;

export interface RequestOptions {
  /** How long to wait for the response, in milliseconds. Default: 5,000. */
  readonly timeoutMs?: number;
  /** Stops waiting; the request rejects with the signal's reason. The responder may still run. */
  readonly signal?: AbortSignal;
}

/** Returns the response: text, bytes, a value that is sent as JSON, or nothing. The sender gets the message of an error that it throws. */
export type RequestResponder = (request: IncomingRequest) => unknown;

/**
 * Thrown by a responder that only routes requests, when it has not run anything. A `RequestError` can't say that, because a responder
 * may be passing on the failure of a request of its own.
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

/** The position in this list is the first byte of a reply. */
const replyKinds = ['empty', 'payload', 'NO_RESPONDER', 'REFUSED', 'REMOTE_ERROR'] as const;

const defaultTimeoutMs = 5_000;

/** Maximum number of concurrent calls of one responder. Further requests are refused. */
const runningLimit = 1_024;

/** Maximum length of the reason in a reply. */
const reasonLimit = 2_000;

interface Responder {
  readonly respond: RequestResponder;
  running: number;
}

/** Sends this node's requests, and answers those of other members. */
export class Requests {
  readonly #host: RequestsHost;
  readonly #responders = new Map<string, Responder>();
  readonly #ending = new AbortController();

  constructor(host: RequestsHost) {
    this.#host = host;
    // Every call listens. By default Node.js warns of a leak when there are more than ten.
    setMaxListeners(0, this.#ending.signal);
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
      throw badArgument(`timeoutMs must be a number above 0, got ${String(timeoutMs)}`);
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
    // A connection attempt that hangs is given up at the deadline, too.
    if (undelivered !== undefined && Date.now() < query.deadline - 1)
      throw failed('UNREACHABLE', undelivered);
    if (early) throw failed('UNREACHABLE', 'the member failed or left before it responded');
    throw failed('TIMEOUT', `no response within ${timeoutMs} ms`);
  }

  add(name: string, respond: RequestResponder): void {
    if (typeof respond !== 'function') throw badArgument('responder must be a function');
    if (this.#responders.has(textOf(name, 'name')))
      throw badArgument(`the request '${name}' has a responder already`);
    this.#responders.set(name, { respond, running: 0 });
  }

  remove(name: string): void {
    this.#responders.delete(name);
  }

  /** The node has ended. Aborts the signals of the calls in progress, whose deadlines must not keep the process alive. */
  end(): void {
    this.#ending.abort();
  }

  /** Replies to a query whose name starts with `requestPrefix`. Never rejects. */
  async answer(query: QueryEvent): Promise<void> {
    // It expired while this thread was busy. The sender may have acted on its timeout.
    if (Date.now() >= query.deadline) return;
    const { payload, from, deadline } = query;
    const name = query.name.slice(requestPrefix.length);
    const reply = await withSignal([this.#ending.signal], deadline - Date.now(), (signal) =>
      this.#replyTo(new IncomingRequest({ name, payload, from, deadline, signal })),
    );
    try {
      await query.respond(reply);
    } catch (error) {
      // Serf calls every query a key query here.
      const reason = errorText(error).replace('failed to respond to key query: ', '');
      const notice = encodeReason('REMOTE_ERROR', `its response was not sent: ${reason}`);
      // This reaches the sender if the response was too large. If it was too late, nobody is listening.
      await query.respond(notice).catch(() => undefined);
    }
  }

  async #replyTo(request: IncomingRequest): Promise<Uint8Array> {
    const responder = this.#responders.get(request.name);
    if (responder === undefined)
      return encodeReason('NO_RESPONDER', 'the member has no responder for it');
    if (responder.running >= runningLimit)
      return encodeReason('REFUSED', `${runningLimit} calls of its responder are still running`);
    responder.running += 1;
    try {
      const result = await abortable(this.#ending.signal, async () => responder.respond(request));
      const response = payloadOf(withJson(result as Payload | Json));
      return response === undefined ? encodeReply('empty') : encodeReply('payload', response);
    } catch (error) {
      if (error instanceof RequestRefusal) return encodeReason(error.code, error.message);
      // The sender reports the error. Only the stack trace would be lost.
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
  if (kind === undefined) throw failed('REMOTE_ERROR', 'its reply cannot be read');
  throw failed(kind, new TextDecoder().decode(body).slice(0, reasonLimit));
}
