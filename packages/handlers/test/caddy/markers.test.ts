import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Markers, rereadMs } from '../../src/caddy/markers.js';

test('markers that someone else has deleted come back with the next rereading', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  const dir = mkdtempSync(join(tmpdir(), 'tserf-markers-'));
  onTestFinished(() => {
    vi.useRealTimers();
    rmSync(dir, { recursive: true });
  });
  const markers = new Markers(dir, 'shop');
  const addresses = ['10.0.0.1:80'];
  await markers.write(addresses);
  expect(await markers.recent()).toEqual(addresses);
  rmSync(markers.dir, { recursive: true });
  expect(await markers.write(addresses)).toBe(false);

  vi.advanceTimersByTime(rereadMs);
  await markers.write(addresses);

  expect(await markers.read()).toEqual(addresses);
});
