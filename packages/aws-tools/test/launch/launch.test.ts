import { expect, test } from 'vitest';
import { checkLaunch } from '../../src/launch/launch.js';
import { planLaunch } from '../../src/launch/plan.js';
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

/** Plans a launch of an image that its publisher has deprecated. */
async function requestFor(settings: object) {
  const image = { ImageId: 'ami-1', Architecture: 'x86_64', State: 'available' };
  const aws = fakeAws({
    DescribeInstanceTypes: () => ({
      InstanceTypes: [{ ProcessorInfo: { SupportedArchitectures: ['x86_64'] } }],
    }),
    DescribeImages: ({ IncludeDeprecated }) => ({ Images: IncludeDeprecated ? [image] : [] }),
    DescribeVpcs: () => ({ Vpcs: [{ VpcId: 'vpc-1', IsDefault: true }] }),
    DescribeInstanceTypeOfferings: () => ({}),
  });
  const common = { cluster: 'lab', count: 1, type: 't3.micro', image: 'ami-1' };
  return (await planLaunch(aws, { ...common, ...settings }, 'run')).request;
}

test('a deprecated image is found by its ID', async () => {
  expect(await requestFor({})).toMatchObject({ ImageId: 'ami-1' });
});

test.each([
  ['cost-center', 'enabled'],
  ['Cost Center', 'disabled'],
  ['kubernetes.io/role', 'disabled'],
])('with the tag %j, tags in the metadata are %s', async (key, InstanceMetadataTags) => {
  const { MetadataOptions } = await requestFor({ tags: new Map([[key, 'a']]) });

  expect(MetadataOptions).toMatchObject({ InstanceMetadataTags });
});
