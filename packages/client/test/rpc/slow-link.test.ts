import { Duplex } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Client } from '../../src/index.js';

test('a large request times out only after ten seconds without progress', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let isStalled = false;
  const stream = new Duplex({
    read() {},
    write: (chunk, _encoding, done) => void (isStalled || setTimeout(done, chunk.length / 10)),
  });
  const client = await Client.connect({ stream });
  const failure = client.event('large', Buffer.alloc(1_000_000)).catch((error) => error);

  await vi.advanceTimersByTimeAsync(60_000);
  expect(stream.destroyed).toBe(false);
  isStalled = true;
  await vi.advanceTimersByTimeAsync(20_000);

  expect(await failure).toMatchObject({ code: 'TIMEOUT' });
});
