import { expect, test } from 'vitest';
import { changeInstances, connectAws, waitForInstances } from '../../src/index.js';
import { findInstances } from '../../src/instances/find.js';

/** Nothing listens at this endpoint, so any request fails with UNREACHABLE. */
const aws = connectAws({
  region: 'eu-central-1',
  endpoint: 'http://127.0.0.1:1',
  maxAttempts: 1,
});

test.each([{ instances: [] }, { instances: [''] }, { instances: ['i-1', ''] }, { cluster: '' }])(
  '%j is rejected without sending a request',
  async (selection) => {
    await expect(findInstances(aws, selection)).rejects.toMatchObject({ code: 'INVALID' });
  },
);

test('changing or waiting for an empty list is a no-op', async () => {
  for (const change of ['start', 'stop', 'terminate'] as const) {
    await expect(changeInstances(aws, change, [])).resolves.toBeUndefined();
    const missing = changeInstances(aws, change, [{ id: '' }]);
    await expect(missing).rejects.toMatchObject({ code: 'INVALID' });
  }
  await expect(waitForInstances(aws, [], 'running')).resolves.toEqual([]);
});
