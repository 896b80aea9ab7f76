import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { labelLimits } from '../../../src/cluster/calls/call-metrics.js';
import { type Cluster, ResponderError } from '../../../src/index.js';
import { TestNetwork } from '../../../src/testing/index.js';

async function linesOf(cluster: Cluster, prefix: string): Promise<string[]> {
  const lines = (await cluster.metricsText()).split('\n');
  return lines.filter((line) => line.startsWith(prefix)).map((line) => line.slice(prefix.length));
}

test('both sides count the requests, errors and durations of each name', async () => {
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a' });
  const b = await network.start({ node: 'b' });
  b.onRequest('shop.get', async ({ text }) => {
    if (text === 'gold') throw new ResponderError('SOLD_OUT');
    await sleep(30);
  });
  b.onRequest('hang', () => new Promise(() => {}));

  await Promise.allSettled([
    a.request('b', 'shop.get'),
    a.request('b', 'shop.get', 'gold'),
    a.request({ key: 'k', quorum: 3 }, 'shop.get'),
    a.request('b', 'hang', '', { timeoutMs: 200 }),
    a.request('b', 'hang', '', { signal: AbortSignal.timeout(100) }),
  ]);

  expect((await linesOf(a, 'tserf_sent_request_errors_total')).sort()).toEqual([
    '{request="hang",code="ABORTED"} 1',
    '{request="hang",code="TIMEOUT"} 1',
    '{request="shop.get",code="NO_OWNER"} 1',
    '{request="shop.get",code="SOLD_OUT"} 1',
  ]);
  expect(await linesOf(a, 'tserf_sent_request_seconds_count{request="shop.get"} ')).toEqual(['3']);
  await expect.poll(() => linesOf(b, 'tserf_received_request_errors_total')).toHaveLength(3);
  const buckets = await linesOf(b, 'tserf_received_request_seconds_bucket{request="shop.get",le=');
  expect(buckets.slice(-2)).toEqual(['"10"} 2', '"+Inf"} 2']);
  expect(buckets).not.toContain('"0.025"} 2');
  expect(await linesOf(b, 'tserf_members{state="alive"} ')).toEqual(['2']);
});

test('a stream that its reader leaves is no error', async () => {
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a' });
  a.onRequest('list', async function* () {
    for (;;) yield 'x';
  });

  for await (const _ of a.requestStream('a', 'list')) break;

  await expect.poll(() => linesOf(a, 'tserf_received_request_seconds_count')).toHaveLength(1);
  expect(await linesOf(a, 'tserf_sent_request_seconds_count')).toEqual(['{request="list"} 1']);
  expect(await a.metricsText()).not.toContain('_errors_total');
});

test('names beyond the limit, and those without a responder, are counted together', async () => {
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a' });
  const names = Array.from({ length: labelLimits.names + 20 }, (_, index) => `"\\\n${index}`);

  await Promise.allSettled(names.map((name) => a.request('a', name)));

  const sent = await linesOf(a, 'tserf_sent_request_seconds_count');
  expect(sent).toHaveLength(labelLimits.names + 1);
  expect([sent[0], sent.at(-1)]).toEqual(['{request="\\"\\\\\\n0"} 1', '{request="(other)"} 20']);
  expect(await linesOf(a, 'tserf_received_request_errors_total')).toEqual([
    `{request="(other)",code="NO_RESPONDER"} ${names.length}`,
  ]);
});

test('every error is counted, however many names and codes there are', async () => {
  await using network = new TestNetwork();
  const a = await network.start({ node: 'a' });
  const names = Array.from({ length: 110 }, (_, index) => `n${index}`);
  for (const name of names)
    a.onRequest(name, ({ text }) => Promise.reject(new ResponderError(text)));

  await Promise.allSettled(
    names.flatMap((name) => [...'abcdefghijkl'].map((code) => a.request('a', name, code))),
  );

  const counts = (await linesOf(a, 'tserf_sent_request_errors_total')).map((line) =>
    Number(line.split(' ')[1]),
  );
  expect(counts.reduce((sum, count) => sum + count)).toBe(110 * 12);
  expect(counts.length).toBeLessThanOrEqual(labelLimits.errors + labelLimits.names + 1);
});
