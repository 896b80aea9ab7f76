import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import {
  CompositePropagator,
  W3CBaggagePropagator,
  W3CTraceContextPropagator,
} from '@opentelemetry/core';
import { type ReadableSpan, TracerProvider } from '@opentelemetry/sdk-trace';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { ResponderError } from '../../../src/index.js';
import { TestNetwork } from '../../../src/testing/index.js';

let network: TestNetwork;
let spans: ReadableSpan[];
beforeEach(() => {
  network = new TestNetwork();
  spans = [];
  const done = async () => {};
  const recorder = {
    onStart() {},
    onEnd: (span: ReadableSpan) => void spans.push(span),
    forceFlush: done,
    shutdown: done,
  };
  const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()];
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors: [recorder] }));
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new CompositePropagator({ propagators }));
});
afterEach(async () => {
  await network.stop();
  for (const api of [trace, context, propagation]) api.disable();
});

function inSpan<Result>(name: string, run: () => Promise<Result>): Promise<Result> {
  return trace.getTracer('app').startActiveSpan(name, (span) => run().finally(() => span.end()));
}

/** Each span with its ancestors, outermost first. */
function paths(): string[] {
  const pathOf = ({ name, kind, parentSpanContext }: ReadableSpan): string => {
    const parent = spans.find((span) => span.spanContext().spanId === parentSpanContext?.spanId);
    const own = kind === SpanKind.INTERNAL ? name : `${SpanKind[kind]} ${name}`;
    return parent === undefined ? own : `${pathOf(parent)} > ${own}`;
  };
  return spans.map(pathOf).sort();
}

test('a trace and its baggage continue across two hops, and into a stream', async () => {
  const web = await network.start({ node: 'web' });
  const api = await network.start({ node: 'api' });
  const db = await network.start({ node: 'db' });
  api.onRequest(
    'list',
    async () => (await Array.fromAsync(api.requestStream('db', 'rows')))[1]?.text,
  );
  db.onRequest('rows', async function* () {
    yield 'first';
    yield inSpan('read', async () => propagation.getActiveBaggage()?.getEntry('user')?.value);
  });
  const baggage = propagation.createBaggage({ user: { value: 'ada' } });

  const { text } = await context.with(propagation.setBaggage(context.active(), baggage), () =>
    inSpan('page', () => web.request('api', 'list')),
  );

  expect(text).toBe('ada');
  expect(spans).toHaveLength(6);
  expect(paths().at(-1)).toBe(
    'page > CLIENT list > SERVER list > CLIENT rows > SERVER rows > read',
  );
  expect(spans.at(-2)?.attributes).toEqual({
    'rpc.system.name': 'tserf',
    'rpc.method': 'list',
    'tserf.peer': 'api',
  });
});

test("both spans have an error's code, but not its message", async () => {
  const node = await network.start({ node: 'a' });
  node.onRequest('buy', () => Promise.reject(new ResponderError('SOLD_OUT', 'secret')));

  await expect(node.request('a', 'buy')).rejects.toThrow('secret');

  const failed = {
    status: { code: SpanStatusCode.ERROR },
    attributes: { 'error.type': 'SOLD_OUT' },
  };
  expect(spans).toMatchObject([failed, failed]);
  expect(spans.map(({ status, events }) => [status.message, events])).toEqual([
    [undefined, []],
    [undefined, []],
  ]);
});

test('a call from an untraced member starts a trace, whatever was active at onRequest', async () => {
  const untraced = await network.start({ node: 'a', tracing: false });
  const traced = await network.start({ node: 'b' });
  const baggage = propagation.createBaggage({ user: { value: 'root' } });
  await context.with(propagation.setBaggage(context.active(), baggage), () =>
    inSpan('startup', async () => traced.onRequest('get', () => !propagation.getActiveBaggage())),
  );
  untraced.onRequest('get', () => {});

  expect((await untraced.request('b', 'get')).json()).toBe(true);
  await untraced.request('a', 'get');

  expect(paths()).toEqual(['SERVER get', 'startup']);
});

test('the spans of a stream end when it is aborted, even if its reader has paused', async () => {
  const node = await network.start({ node: 'a' });
  node.onRequest('list', async function* () {
    for (;;) yield 'x';
  });
  const reader = new AbortController();
  await node.requestStream('a', 'list', '', { signal: reader.signal }).next();

  reader.abort();

  await expect.poll(paths).toEqual(['CLIENT list', 'CLIENT list > SERVER list']);
});

test('baggage that is too large is left behind, and the trace goes on', async () => {
  const node = await network.start({ node: 'a' });
  node.onRequest('get', () => propagation.getActiveBaggage() !== undefined);
  const large = { value: 'x'.repeat(4_085) };
  const baggage = propagation.createBaggage({ a: large, b: large });

  const response = await context.with(propagation.setBaggage(context.active(), baggage), () =>
    node.request('a', 'get'),
  );

  expect(response.json()).toBe(false);
  expect(paths()).toEqual(['CLIENT get', 'CLIENT get > SERVER get']);
});
