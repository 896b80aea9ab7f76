import { afterEach, beforeEach, expect, expectTypeOf, test, vi } from 'vitest';
import { z } from 'zod';
import { type Cluster, defineCall, RequestError, ResponderError } from '../../../src/index.js';
import { TestNetwork } from '../../../src/testing/index.js';

let network: TestNetwork;
let caller: Cluster;
let shop: Cluster;
beforeEach(async () => {
  network = new TestNetwork();
  shop = await network.start({ node: 'shop' });
  caller = await network.start({ node: 'caller' });
});
afterEach(() => network.stop());

const price = defineCall({
  name: 'price',
  input: z.object({ product: z.string(), count: z.int().default(1) }),
  output: z.object({ cents: z.int(), until: z.iso.date().transform((text) => new Date(text)) }),
});
const count = defineCall({ name: 'count', input: z.int(), item: z.int() });
const until = '2030-01-01';

test('each side gets what the schema makes of the value that it receives', async () => {
  shop.onRequest(price, (input, { from }) => {
    expectTypeOf(input).toEqualTypeOf<{ product: string; count: number }>();
    return { cents: input.count * from.length, until };
  });

  const output = await caller.request('shop', price, { product: 'tea' });

  expectTypeOf(output).toEqualTypeOf<{ cents: number; until: Date }>();
  expect(output).toEqual({ cents: 6, until: new Date(until) });
});

test.for(['text', '', '"', 0, false, null, undefined, [1]])(
  '%j arrives as it is',
  async (value) => {
    const echo = defineCall({ name: 'echo', input: z.unknown(), output: z.unknown() });
    shop.onRequest(echo, (input) => input);

    expect(await caller.request('shop', echo, value)).toEqual(value);
  },
);

test('a call without schemas takes and returns nothing', async () => {
  const flush = defineCall({ name: 'flush' });
  const respond = vi.fn((): unknown => 'secret');
  shop.onRequest(flush, respond as () => void);

  expect(await caller.request('shop', flush)).toBeUndefined();
  expect((await caller.request('shop', 'flush')).payload).toBeUndefined();
  // @ts-expect-error The options are in the place of the input.
  await expect(caller.request('shop', flush, { timeoutMs: 1 })).rejects.toThrow('has no input');
  shop.offRequest(flush);

  await expect(caller.request('shop', flush)).rejects.toMatchObject({ code: 'NO_RESPONDER' });
  expect(respond).toHaveBeenCalledTimes(2);
});

test('a call by name reaches a declared responder, and the other way around', async () => {
  shop.onRequest(price, ({ count }) => ({ cents: count, until }));
  caller.onRequest('price', () => ({ cents: 7, until }));

  const byName = await caller.request('shop', 'price', { product: 'tea', count: 3 });

  expect(byName.json()).toEqual({ cents: 3, until });
  expect(await shop.request('caller', price, { product: 'tea' })).toMatchObject({ cents: 7 });
});

test.for([
  [{ product: 7 }, 'invalid input: product: Invalid input: expected string, received number'],
  ['secret', 'invalid input: it is not JSON'],
] as const)('the input %j is refused before the responder runs', async ([payload, text]) => {
  const respond = vi.fn();
  shop.onRequest(price, respond);

  await expect(caller.request('shop', 'price', payload)).rejects.toMatchObject({
    code: 'INVALID_INPUT',
    mayHaveRun: false,
    message: `request 'price' to 'shop' failed: ${text}`,
  });
  expect(respond).not.toHaveBeenCalled();
});

test('an invalid response fails the call, and an invalid item stops its stream', async () => {
  const closed = Promise.withResolvers<void>();
  shop.onRequest('price', () => ({ cents: 'free' }));
  shop.onRequest('count', async function* () {
    try {
      yield 1;
      for (;;) yield 1.5;
    } finally {
      closed.resolve();
    }
  });
  const invalid = { code: 'INVALID_RESPONSE', member: 'shop', mayHaveRun: true };
  const items = caller.requestStream('shop', count, 0);

  await expect(caller.request('shop', price, { product: 'tea' })).rejects.toMatchObject(invalid);
  expect(await items.next()).toEqual({ done: false, value: 1 });
  await expect(items.next()).rejects.toMatchObject(invalid);
  await closed.promise;
});

test('a schema may be async', async () => {
  const even = z.int().refine(async (value) => value % 2 === 0, 'odd');
  const half = defineCall({ name: 'half', input: even, output: even });
  shop.onRequest(half, async (value) => value / 2);

  expect(await caller.request('shop', half, 4)).toBe(2);
  await expect(caller.request('shop', half, 3)).rejects.toMatchObject({ code: 'INVALID_INPUT' });
  await expect(caller.request('shop', half, 2)).rejects.toMatchObject({ code: 'INVALID_RESPONSE' });
});

test('a call that expires while its input is validated is not started', async () => {
  const validated = Promise.withResolvers<boolean>();
  const slow = defineCall({ name: 'slow', input: z.int().refine(() => validated.promise) });
  const respond = vi.fn();
  shop.onRequest(slow, respond);

  await expect(shop.request('shop', slow, 1, { timeoutMs: 50 })).rejects.toThrow('within 50 ms');
  await expect.poll(() => shop.metricsText()).toContain('received_request_errors_total');
  validated.resolve(true);
  await shop.request('shop', slow, 2);

  expect(respond.mock.calls.map(([input]) => input)).toEqual([2]);
});

test('a stream may be any iterable, and fails with a code after its items', async () => {
  shop.onRequest(count, (to) => (to < 3 ? [1, 2] : failAfter(to)));
  async function* failAfter(item: number) {
    yield item;
    throw new ResponderError('TOO_MANY');
  }
  const items = caller.requestStream('shop', count, 9);

  expectTypeOf(items).toEqualTypeOf<AsyncIterableIterator<number>>();
  expect(await Array.fromAsync(caller.requestStream('shop', count, 2))).toEqual([1, 2]);
  expect((await items.next()).value).toBe(9);
  await expect(items.next()).rejects.toMatchObject({ name: 'ResponderError', code: 'TOO_MANY' });
});

test('a ResponderError keeps its code across two hops, and no other error does', async () => {
  shop.onRequest('sell', ({ text }) => {
    if (text === 'gold') throw new ResponderError('SOLD_OUT', 'no gold:\nask tomorrow');
    throw Object.assign(new Error('no such file'), { code: 'UNREACHABLE' });
  });
  caller.onRequest('buy', ({ text }) => caller.request('shop', 'sell', text));

  const onPurpose = await shop.request('caller', 'buy', 'gold').catch((error) => error);
  const accident = await caller.request('shop', 'sell', 'tea').catch((error) => error);

  expect(onPurpose).toBeInstanceOf(ResponderError);
  expect(onPurpose).toMatchObject({ code: 'SOLD_OUT', member: 'caller' });
  expect(onPurpose.message).toBe('no gold:\\nask tomorrow');
  expect(accident).toBeInstanceOf(RequestError);
  expect(accident).toMatchObject({ code: 'REMOTE_ERROR' });
});

test('a mistake in a declaration, or in its use, is named', async () => {
  const schema = z.int();

  expect(() => defineCall({ name: 'a', input: {} as never })).toThrow('must be a Standard Schema');
  expect(() => defineCall({ name: 'a', ouput: schema } as never)).toThrow("did you mean 'output'");
  expect(() => defineCall({ name: 'a', output: schema, item: schema } as never)).toThrow(
    'not both',
  );
  expect(() => new ResponderError('sold out')).toThrow('a code must be');
  // @ts-expect-error A stream needs `requestStream`.
  await expect(caller.request('shop', count, 1)).rejects.toThrow('use requestStream');
  // @ts-expect-error A single response needs `request`.
  await expect(caller.requestStream('shop', price, {}).next()).rejects.toThrow('use request');
  // @ts-expect-error The input is missing.
  await expect(caller.request({ key: 'k', tag: {} }, price)).rejects.toThrow("did you mean 'tags'");
});
