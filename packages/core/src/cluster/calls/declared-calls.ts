// A declared call is a request by name whose payloads are JSON. This file converts between the two.

import { errorText } from '../../common/error-text.js';
import { isSchema, type Schema, type Verdict, validate } from '../../common/schema.js';
import { badArgument } from '../arguments.js';
import type { QueryResponse } from '../cluster-events.js';
import { requestError } from './callee.js';
import { type DeclaredCall, type DeclaredStream, isLeftOut } from './define-call.js';
import type { RequestTarget } from './key-route.js';
import type { NamedRequests, Requests } from './requests.js';
import { isStream, mappedStream, RequestRefusal, type RequestResponder } from './responder.js';
import type { RequestOptions } from './sent-requests.js';

type Declaration = DeclaredCall | DeclaredStream;
type Responder = (...args: unknown[]) => unknown;

/** Returns functions that take a declaration wherever those of `named` take a name. */
export function withDeclarations(named: NamedRequests): Requests {
  async function request(
    target: RequestTarget,
    call: Declaration,
    input: unknown,
    options?: RequestOptions,
  ) {
    if ('item' in call) throw badArgument(`'${call.name}' is a stream, so use requestStream`);
    const response = await named.request(target, call.name, encodeInput(call, input), options);
    return outputOf(response, call.name, call.output);
  }

  async function* requestStream(
    target: RequestTarget,
    call: Declaration,
    input: unknown,
    options?: RequestOptions,
  ) {
    if (!('item' in call)) throw badArgument(`'${call.name}' is not a stream, so use request`);
    for await (const item of named.requestStream(
      target,
      call.name,
      encodeInput(call, input),
      options,
    ))
      yield outputOf(item, call.name, call.item);
  }

  // What is neither a name nor a declaration is refused by `named`.
  return {
    request: (target: RequestTarget, call: string, input?: never, options?: RequestOptions) =>
      isDeclaration(call)
        ? request(target, call, input, options)
        : named.request(target, call, input, options),
    requestStream: (
      target: RequestTarget,
      call: string,
      input?: never,
      options?: RequestOptions,
    ) =>
      isDeclaration(call)
        ? requestStream(target, call, input, options)
        : named.requestStream(target, call, input, options),
    onRequest: (call: string | Declaration, responder: Responder) =>
      isDeclaration(call)
        ? named.onRequest(call.name, responderFor(call, responder))
        : named.onRequest(call, responder),
    offRequest: (call) => named.offRequest(isDeclaration(call) ? call.name : call),
  } as Requests;
}

/** It goes by shape, because the declaration may come from another copy of this package. */
function isDeclaration(call: unknown): call is Declaration {
  return typeof call === 'object' && call !== null && 'input' in call && isSchema(call.input);
}

/** The result stays synchronous if it can, so that responders are called in order. */
function responderFor(call: Declaration, responder: Responder): RequestResponder {
  if (typeof responder !== 'function') throw badArgument('responder must be a function');
  const encode = encoderOf(call);
  return (request) => {
    const verdict = parse(request, call.input);
    return andThen(verdict, (input) => {
      if ('problem' in input)
        throw new RequestRefusal('INVALID_INPUT', `invalid input: ${input.problem}`);
      // The caller may have given up while an async schema was at work.
      if (input !== verdict) request.signal.throwIfAborted();
      return andThen(responder(input.value, request), encode);
    });
  };
}

function encodeInput({ name, input: schema }: Declaration, input: unknown): string | undefined {
  if (input !== undefined && isLeftOut(schema))
    throw badArgument(`'${name}' has no input, so pass undefined before the options`);
  try {
    return JSON.stringify(input);
  } catch (cause) {
    throw badArgument(`the input of '${name}' can't be sent as JSON: ${errorText(cause)}`, cause);
  }
}

/** Without an output, whatever a responder happens to return stays here. */
function encoderOf(call: Declaration): (result: unknown) => unknown {
  if ('item' in call) return encodeItems;
  return isLeftOut(call.output) ? () => undefined : encodeOutput;
}

function encodeOutput(output: unknown): string | undefined {
  if (isStream(output)) throw new Error('it responds with a stream, but declares no item');
  return JSON.stringify(output);
}

function encodeItems(items: unknown): AsyncIterable<string | undefined> {
  if (isStream(items)) return mappedStream(items, encodeOutput);
  if (typeof items !== 'object' || items === null || !(Symbol.iterator in items))
    throw new Error('it declares a stream, but its response is not iterable');
  return encodeItems(
    (async function* () {
      yield* items as Iterable<unknown>;
    })(),
  );
}

function outputOf(response: QueryResponse, name: string, schema: Schema): unknown {
  return andThen(parse(response, schema), (output) => {
    if (!('problem' in output)) return output.value;
    const subject = { member: response.from, name, mayHaveRun: true };
    throw requestError(subject, 'INVALID_RESPONSE', `invalid response: ${output.problem}`);
  });
}

function parse(
  message: Pick<QueryResponse, 'payload' | 'text'>,
  schema: Schema,
): Verdict | Promise<Verdict> {
  let value: unknown;
  try {
    if (message.payload !== undefined) value = JSON.parse(message.text);
  } catch {
    // The parser's message would quote the payload.
    return { problem: 'it is not JSON' };
  }
  return validate(schema, value);
}

function andThen<Value>(value: Value | Promise<Value>, next: (value: Value) => unknown): unknown {
  const isPending = typeof (value as Promise<Value> | undefined)?.then === 'function';
  return isPending ? Promise.resolve(value).then(next) : next(value as Value);
}
