import { expect, test } from 'vitest';
import { EventResults } from '../../src/handlers/event-results.js';
import { HandlerQueue } from '../../src/handlers/handler-queue.js';
import { incomingQuery, userEvent } from '../events.js';

const options = { timeoutMs: undefined, concurrency: 1, queueLimit: 1 };
const retry = { attempts: 0, delayMs: 0, maxDelayMs: 0 };
const host = { log: () => {}, ending: new AbortController().signal };

function queue(name: string, run: () => Promise<void>): HandlerQueue {
  return new HandlerQueue({ ...options, retry, name, kind: 'script' }, run, host);
}

test("the response lists each handler's result for the next event with that name", async () => {
  const results = new EventResults();
  const question = incomingQuery('results', { payload: 'deploy' });
  const queues = [queue('a', async () => {}), queue('b', () => Promise.reject(new Error('no')))];

  const answer = results.answer(question);
  for (const name of ['other', 'deploy']) {
    const event = userEvent(name);
    const handled = queues.map(async (each) => [
      { queue: each, isFinished: await each.add(event) },
    ]);
    results.add(event, name === 'deploy' ? handled : []);
    await Promise.all(handled);
  }

  expect(JSON.parse((await answer) ?? '')).toEqual([
    { handler: 'a', outcome: 'succeeded' },
    { handler: 'b', outcome: 'failed', error: 'no' },
  ]);
});

test('a thousand stale queries do not keep a new one from getting its response', async () => {
  const results = new EventResults();
  const ask = (payload: string) => results.answer(incomingQuery('results', { payload }));
  const [oldest] = Array.from({ length: 1_000 }, () => ask('never'));

  const answer = ask('deploy');
  results.add(userEvent('deploy'), []);

  expect(await answer).toBe('[]');
  expect(await oldest).toBeUndefined();
});
