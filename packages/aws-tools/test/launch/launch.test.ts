import { expect, test } from 'vitest';
import { checkLaunch } from '../../src/launch/launch.js';
import { fakeAws, refusal } from '../fake-aws.js';

test('the dry run does not reuse the launch token', async () => {
  const requests: unknown[] = [];
  const aws = fakeAws({
    RunInstances(request) {
      requests.push(request);
      throw refusal('DryRunOperation');
    },
  });

  const request = { ClientToken: 'release-7', MinCount: 1, MaxCount: 1 };
  await checkLaunch(aws, { request, zones: [] });

  expect(requests).toEqual([{ MinCount: 1, MaxCount: 1, DryRun: true }]);
});
