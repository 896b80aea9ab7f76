import type { Parsed, Schema, Unparsed } from '../../common/schema.js';
import type { IncomingRequest, Json, Payload, QueryResponse } from '../cluster-events.js';
import type { DeclaredCall, DeclaredStream } from './define-call.js';
import type { RequestTarget } from './key-route.js';
import type { RequestResponder } from './responder.js';
import type { RequestOptions } from './sent-requests.js';

/** The input can be left out if its schema allows that. */
export type InputAndOptions<Input> =
  undefined extends Unparsed<Input>
    ? [input?: Unparsed<Input>, options?: RequestOptions]
    : [input: Unparsed<Input>, options?: RequestOptions];

/** The responder of a declared call. */
export type CallResponder<Input, Output> = (
  input: Parsed<Input>,
  request: IncomingRequest,
) => Unparsed<Output> | Promise<Unparsed<Output>>;

type Items<Item> = AsyncIterable<Unparsed<Item>> | Iterable<Unparsed<Item>>;

/** The responder of a declared stream. */
export type StreamResponder<Input, Item> = (
  input: Parsed<Input>,
  request: IncomingRequest,
) => Items<Item> | Promise<Items<Item>>;

/** The signatures of `request`: with a declaration, or with a name. */
interface SendRequest {
  <Input extends Schema, Output extends Schema>(
    target: RequestTarget,
    call: DeclaredCall<Input, Output>,
    ...rest: InputAndOptions<Input>
  ): Promise<Parsed<Output>>;
  (
    target: RequestTarget,
    name: string,
    payload?: Payload | Json,
    options?: RequestOptions,
  ): Promise<QueryResponse>;
}

/** The signatures of `requestStream`: with a declaration, or with a name. */
interface SendStreamRequest {
  <Input extends Schema, Item extends Schema>(
    target: RequestTarget,
    call: DeclaredStream<Input, Item>,
    ...rest: InputAndOptions<Input>
  ): AsyncIterableIterator<Parsed<Item>>;
  (
    target: RequestTarget,
    name: string,
    payload?: Payload | Json,
    options?: RequestOptions,
  ): AsyncIterableIterator<QueryResponse>;
}

/** The signatures of `onRequest`: with a declaration, or with a name. */
interface AddResponder {
  <Input extends Schema, Item extends Schema>(
    call: DeclaredStream<Input, Item>,
    responder: StreamResponder<Input, Item>,
  ): void;
  <Input extends Schema, Output extends Schema>(
    call: DeclaredCall<Input, Output>,
    responder: CallResponder<Input, Output>,
  ): void;
  (name: string, responder: RequestResponder): void;
}

/** The signature of `offRequest`. */
type RemoveResponder = (call: string | DeclaredCall | DeclaredStream) => void;

/** The functions for requests that a `Cluster` and a plugin's context have in common. */
export interface Requests {
  readonly request: SendRequest;
  readonly requestStream: SendStreamRequest;
  readonly onRequest: AddResponder;
  readonly offRequest: RemoveResponder;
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
