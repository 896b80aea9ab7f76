/*
 * Traces calls with the application's OpenTelemetry SDK, if it has one. Every copy of
 * `@opentelemetry/api` 1.x finds the SDK's providers under one global symbol. Reading them from there
 * needs no dependency, whose version would have to match the application's.
 */

import { traceLimitBytes } from '../../wire/call-messages.js';
import { utf8Length } from '../../wire/utf8.js';

type Context = unknown;
type Carrier = Record<string, unknown>;

export interface Span {
  setAttribute(key: string, value: string): unknown;
  setStatus(status: { readonly code: number }): unknown;
  end(): void;
}

interface Providers {
  readonly trace: {
    getTracer(name: string): {
      startActiveSpan<T>(name: string, options: object, parent: Context, run: (span: Span) => T): T;
    };
  };
  readonly context: { active(): Context };
  readonly propagation?: {
    inject(context: Context, carrier: Carrier, setter: typeof carrierAccess): void;
    extract(context: Context, carrier: Carrier, getter: typeof carrierAccess): Context;
  };
}

const providersKey = Symbol.for('opentelemetry.js.api.1');

const tracerName = '@tserf/core';

/** The values of the API's `SpanKind` and `SpanStatusCode`. */
const spanKind = { server: 1, client: 2 };
const errorStatus = { code: 2 };

const emptyContext = contextOf(new Map());

const carrierAccess = {
  keys: (carrier: Carrier) => Object.keys(carrier),
  get: (carrier: Carrier, key: string) =>
    typeof carrier[key] === 'string' ? carrier[key] : undefined,
  set: (carrier: Carrier, key: string, value: string) => {
    carrier[key] = value;
  },
};

/** Starts the caller's span. `trace` is what the responder needs in order to continue it. */
export function startClientSpan(
  name: string,
): { readonly span: Span; readonly trace: string | undefined } | undefined {
  const providers = activeProviders();
  if (providers === undefined) return undefined;
  const { context, propagation } = providers;
  const options = { kind: spanKind.client, attributes: attributesOf(name) };
  return providers.trace
    .getTracer(tracerName)
    .startActiveSpan(name, options, context.active(), (span) => {
      const carrier: Carrier = {};
      propagation?.inject(context.active(), carrier, carrierAccess);
      // Large baggage must not cost the trace itself.
      const trace = [carrier, { traceparent: carrier['traceparent'] }]
        .values()
        .map((fields) => JSON.stringify(fields))
        .find((text) => utf8Length(text) <= traceLimitBytes);
      return { span, trace };
    });
}

/** Calls `run` in the responder's span, or without one if nothing is traced. */
export function inServerSpan(
  { name, trace }: { readonly name: string; readonly trace: string | undefined },
  run: (span?: Span) => void,
): void {
  const providers = activeProviders();
  if (providers === undefined) {
    run();
    return;
  }
  // What was active when the responder was added has nothing to do with this call.
  const parent = providers.propagation?.extract(emptyContext, carrierOf(trace), carrierAccess);
  const options = { kind: spanKind.server, attributes: attributesOf(name) };
  providers.trace.getTracer(tracerName).startActiveSpan(name, options, parent ?? emptyContext, run);
}

/** An error's message isn't recorded, because it may quote the input. */
export function endSpan(span: Span, peer: string | undefined, errorCode: string | undefined): void {
  if (peer !== undefined) span.setAttribute('tserf.peer', peer);
  if (errorCode !== undefined) {
    span.setAttribute('error.type', errorCode);
    span.setStatus(errorStatus);
  }
  span.end();
}

function activeProviders(): Providers | undefined {
  const providers = (globalThis as { [providersKey]?: Partial<Providers> })[providersKey];
  return providers?.trace && providers.context ? (providers as Providers) : undefined;
}

/** Implements the API's `Context`, which is an immutable map. */
function contextOf(values: ReadonlyMap<symbol, unknown>): Context {
  const setValue = (key: symbol, value?: unknown) => contextOf(new Map(values).set(key, value));
  return { getValue: (key: symbol) => values.get(key), setValue, deleteValue: setValue };
}

function attributesOf(name: string): Record<string, string> {
  return { 'rpc.system.name': 'tserf', 'rpc.method': name };
}

function carrierOf(trace = '{}'): Carrier {
  try {
    return Object(JSON.parse(trace));
  } catch {
    // As with a malformed HTTP header, the call starts a trace of its own.
    return {};
  }
}
