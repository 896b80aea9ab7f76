// @module-tag ci
import type { Worker } from 'node:worker_threads';
import { errorText } from '@tserf/core/internal';
import { expect, onTestFinished, test } from 'vitest';
import { runJob } from '../../../src/system/processes/run-job.js';

const module = new URL('../../fixtures/jobs.mjs', import.meta.url);
const { signal } = new AbortController();

test('a function runs in another thread, and its error arrives with its code', async () => {
  const add = runJob<(input: { a: number; b: number }) => number>;

  expect(await add(module, 'add', { a: 1, b: 2 }, { signal })).toBe(3);
  await expect(runJob(module, 'fail', undefined, { signal })).rejects.toThrow('no such column');
  await expect(runJob(module, 'fillDisk', undefined, { signal })).rejects.toMatchObject({
    message: 'no space left',
    code: 'ENOSPC',
  });
});

test('a few bytes of a large buffer arrive without the rest', async () => {
  const result = await runJob<() => { bytes: Uint8Array }>(module, 'slice', undefined, { signal });

  expect(result).toEqual({ bytes: Uint8Array.of(7, 7), isLast: true });
  expect(result.bytes.buffer.byteLength).toBe(2);
});

test('a runaway job is terminated at its timeout or by its plugin, and the next one gets a thread', async () => {
  const plugin = new AbortController();
  const [late, endless] = [
    runJob(module, 'hang', undefined, { signal, timeoutMs: 2_000 }),
    runJob(module, 'hang', undefined, { signal: plugin.signal }),
  ].map((job) => job.catch(errorText));

  expect(await runJob(module, 'add', { a: 1, b: 2 }, { signal })).toBe(3);

  expect(await late).toBe('timed out after 2s');
  plugin.abort(new Error('the plugin was stopped'));
  expect(await endless).toBe('the plugin was stopped');
});

test('a job that uses too much memory is terminated without affecting the agent', async () => {
  await expect(runJob(module, 'hoard', undefined, { signal })).rejects.toThrow('memory');
}, 120_000);

test('no thread is left after jobs have tapered off', async () => {
  const running = new Set<Worker>();
  const track = (worker: Worker) => running.add(worker.once('exit', () => running.delete(worker)));
  process.on('worker', track);
  onTestFinished(() => void process.off('worker', track));
  const add = () => runJob(module, 'add', { a: 1, b: 2 }, { signal });

  for (let round = 0; round < 2; round += 1) {
    for (const length of [3, 2, 1]) await Promise.all(Array.from({ length }, add));
    expect(running.size).toBeGreaterThan(0);
    await expect.poll(() => running.size, { timeout: 60_000, interval: 500 }).toBe(0);
  }
});
