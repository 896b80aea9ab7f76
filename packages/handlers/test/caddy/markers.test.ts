import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { keepOnlyMarkers, Markers, rereadMs } from '../../src/caddy/markers.js';
import { readTree, testDir, writeTree } from '../shared/files.js';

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

test("the markers of a service that is gone are deleted, but not the user's files", async () => {
  const dir = testDir();
  const own = { 'pool-notes.txt': 'mine', 'pool-party/1/a.jpg': 'mine' };
  writeTree(dir, own);
  await new Markers(dir, 'shop').write(['10.0.0.1:80']);

  await keepOnlyMarkers(dir, []);

  expect(readTree(dir)).toEqual(own);
});
