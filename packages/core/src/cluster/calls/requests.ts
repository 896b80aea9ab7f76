import type { Parsed, Unparsed } from '../../common/schema.js';
import type { IncomingRequest, Json, Payload, QueryResponse } from '../cluster-events.js';
import type { DeclaredCall, DeclaredStream } from './define-call.js';
import type { RequestTarget } from './key-route.js';
import type { RequestResponder } from './responder.js';
import type { RequestOptions } from './sent-requests.js';

type Declaration = DeclaredCall | DeclaredStream;

/** What follows a declaration or a name. The input can be left out if its schema allows that. */
export type RequestArguments<Call> = Call extends Declaration
  ? undefined extends Unparsed<Call['input']>
    ? [input?: Unparsed<Call['input']>, options?: RequestOptions]
    : [input: Unparsed<Call['input']>, options?: RequestOptions]
  : [payload?: Payload | Json, options?: RequestOptions];

/** What the caller gets: a call's output, or an item of a stream. */
export type ResponseOf<Call> = Call extends DeclaredCall
  ? Parsed<Call['output']>
  : Call extends DeclaredStream
    ? Parsed<Call['item']>
    : QueryResponse;

type ResultOf<Call> = Call extends DeclaredCall
  ? Unparsed<Call['output']>
  : Call extends DeclaredStream
    ? AsyncIterable<Unparsed<Call['item']>> | Iterable<Unparsed<Call['item']>>
    : never;

/** The responder of a declared call or stream. */
export type ResponderOf<Call extends Declaration> = (
  input: Parsed<Call['input']>,
  request: IncomingRequest,
) => ResultOf<Call> | Promise<ResultOf<Call>>;

/** The functions for requests that a `Cluster` and a plugin's context have in common. */
export interface Requests {
  // The compiler explains only why the last signature doesn't match, so that one takes names too.
  readonly request: Sender<Promise<QueryResponse>> &
    (<Call extends DeclaredCall | string>(
      target: RequestTarget,
      call: Call,
      ...rest: RequestArguments<Call>
    ) => Promise<ResponseOf<Call>>);
  readonly requestStream: Sender<AsyncIterableIterator<QueryResponse>> &
    (<Call extends DeclaredStream | string>(
      target: RequestTarget,
      call: Call,
      ...rest: RequestArguments<Call>
    ) => AsyncIterableIterator<ResponseOf<Call>>);
  readonly onRequest: ((name: string, responder: RequestResponder) => void) &
    (<Call extends Declaration>(call: Call, responder: ResponderOf<Call>) => void);
  readonly offRequest: (call: Declaration | string) => void;
}

type Sender<Result> = (
  target: RequestTarget,
  name: string,
  payload?: Payload | Json,
  options?: RequestOptions,
) => Result;

/** The same functions without declarations. */
export interface NamedRequests {
  readonly request: Sender<Promise<QueryResponse>>;
  readonly requestStream: Sender<AsyncIterableIterator<QueryResponse>>;
  onRequest(name: string, responder: RequestResponder): void;
  offRequest(name: string): void;
}
