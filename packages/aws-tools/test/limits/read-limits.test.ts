import { expect, test } from 'vitest';
import { readLimits } from '../../src/index.js';
import { fakeAws, refusal } from '../fake-aws.js';

const vpcs = 'L-F678F1CE';
const quota = (Value: number) => () => ({ Quotas: [{ QuotaCode: vpcs, Value }] });

test('a raised quota takes precedence over the default', async () => {
  const denied = () => {
    throw refusal('AccessDeniedException');
  };
  const aws = fakeAws({
    ListServiceQuotas: quota(12),
    ListAWSDefaultServiceQuotas: quota(5),
    DescribeVpcs: () => ({ Vpcs: [{}, {}, {}] }),
    DescribeSubnets: denied,
    DescribeSecurityGroups: denied,
    DescribeNetworkInterfaces: denied,
    DescribeNetworkAcls: denied,
  });

  const { limits, problems } = await readLimits(aws, ['vpc']);

  expect(limits.find(({ code }) => code === vpcs)).toMatchObject({
    value: 12,
    used: 3,
    source: 'applied',
  });
  expect(problems).toEqual(['The reason (AccessDeniedException)']);
});

test('reads quotas and usage from Auto Scaling', async () => {
  const aws = fakeAws({
    DescribeAccountLimits: () => ({
      MaxNumberOfAutoScalingGroups: 500,
      NumberOfAutoScalingGroups: 2,
      MaxNumberOfLaunchConfigurations: 200,
      NumberOfLaunchConfigurations: 7,
    }),
  });

  const { limits } = await readLimits(aws, ['autoscaling']);

  expect(limits.map(({ value, used }) => [value, used])).toEqual([
    [500, 2],
    [200, 7],
  ]);
});
