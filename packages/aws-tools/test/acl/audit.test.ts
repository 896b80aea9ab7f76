import { expect, test } from 'vitest';
import { auditAcls } from '../../src/index.js';
import { fakeAws } from '../fake-aws.js';

/**
 * Three subnets in one VPC. The ACL of `subnet-a` denies everything, and the others' ACL allows
 * everything.
 */
const aws = fakeAws({
  DescribeSubnets: () => ({
    Subnets: ['a', 'b', 'c'].map((name, index) => ({
      SubnetId: `subnet-${name}`,
      VpcId: 'vpc-1',
      CidrBlock: `10.0.${index}.0/24`,
    })),
  }),
  DescribeNetworkAcls: () => ({
    NetworkAcls: [
      { NetworkAclId: 'acl-a', VpcId: 'vpc-1', Associations: [{ SubnetId: 'subnet-a' }] },
      {
        NetworkAclId: 'acl-open',
        VpcId: 'vpc-1',
        Associations: [{ SubnetId: 'subnet-b' }, { SubnetId: 'subnet-c' }],
        Entries: [false, true].map((Egress) => ({
          RuleNumber: 100,
          Egress,
          RuleAction: 'allow',
          Protocol: '-1',
          CidrBlock: '0.0.0.0/0',
        })),
      },
    ],
  }),
});

test("a subnet's ACL is checked for traffic to and from all other subnets", async () => {
  const { findings } = await auditAcls(aws, { subnets: ['subnet-a'] });

  expect(findings[0]?.text).toMatch(/^acl-a: gossip over UDP is blocked from 10\.0\.1\.0\/24/);
  expect((await auditAcls(aws, { subnets: ['subnet-b'] })).findings).toEqual([]);
});

test('an unknown subnet is an error', async () => {
  await expect(auditAcls(aws, { subnets: ['subnet-x'] })).rejects.toMatchObject({
    code: 'NOT_FOUND',
  });
});
