import { expect, onTestFinished, test } from 'vitest';
import { FakeCluster } from './fake-cluster.js';

test.for([false, true])(
  'onRetire runs after the signal has aborted (thread: %s)',
  { timeout: 60_000 },
  async (thread) => {
    const cluster = new FakeCluster();
    onTestFinished(() => cluster.end());
    const setup = 'setup: ({ signal }) => ({ onRetire: () => [String(signal.aborted)] })';
    await cluster.configure('probe.mjs', setup, { thread });

    expect(await cluster.handlers.plugins.retire()).toEqual({
      notes: ['probe: true'],
      problems: [],
    });
  },
);
