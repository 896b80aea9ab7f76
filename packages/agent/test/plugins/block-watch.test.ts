import { Ownership } from '@tserf/core/internal';
import { expect, onTestFinished, test, vi } from 'vitest';
import { BlockWatch } from '../../src/plugins/block-watch.js';
import { testMember } from '../../src/testing/index.js';

test("a plugin's thread gives up its keys while the main thread is blocked", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const self = testMember({ name: 'a' });
  const known = { self, all: [self, testMember({ name: 'b' })] };
  let mainThread = Promise.resolve();
  const watch = new BlockWatch({
    ping: () => mainThread,
    changed: () => ownership.membersChanged(),
  });
  const ownership: Ownership = new Ownership({
    members: () => watch.membersFor(known),
    excluded: () => undefined,
    listenerFailed() {},
  });
  const key = [...'abcdefgh'].find((each) => ownership.ownerOf(each)?.name === 'a') ?? '';
  const owners: unknown[] = [];
  ownership.watchOwners({}, (current) => owners.push(current.ownerOf(key)?.name));
  watch.start();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(owners).toEqual(['a']);

  const block = Promise.withResolvers<void>();
  mainThread = block.promise;
  await vi.advanceTimersByTimeAsync(6_000);
  expect(owners).toEqual(['a', 'b']);

  block.resolve();
  await vi.advanceTimersByTimeAsync(2_000);
  expect(owners).toEqual(['a', 'b']);
  await vi.advanceTimersByTimeAsync(2_000);
  expect(owners).toEqual(['a', 'b', 'a']);
});
