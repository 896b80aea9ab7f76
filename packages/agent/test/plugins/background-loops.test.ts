import { expect, test, vi } from 'vitest';
import { defineHandler } from '../../src/plugin.js';
import { TestHandler } from '../../src/testing/index.js';

test("a failing loop is shown next to the plugin's own problem, and ends with the plugin", async () => {
  let loop: Promise<void> | undefined;
  const plugin = defineHandler({
    name: 'mirror',
    setup({ problem, supervise }) {
      problem('rsync is old');
      loop = supervise('the download', () => Promise.reject(new Error('no route')));
      return { stop() {} };
    },
  });
  const handler = await TestHandler.start(plugin);
  await vi.waitFor(() =>
    expect(handler.problem).toBe('the download failed: no route; rsync is old'),
  );
  await handler.stop();
  await loop;
});
