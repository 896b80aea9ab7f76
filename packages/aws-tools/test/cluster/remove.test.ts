import { expect, test } from 'vitest';
import { removeClusterParts } from '../../src/index.js';
import type { SecurityGroup } from '../../src/sg/group.js';
import { fakeAws, refusal } from '../fake-aws.js';

/** A group in the cluster `lab`, with one rule that allows traffic from another group. */
const group = (id: string, peer: string): SecurityGroup => ({
  id,
  name: id,
  vpc: 'vpc-1',
  account: '1',
  tags: new Map([['tserf:cluster', 'lab']]),
  rules: [
    {
      id: `sgr-${id}`,
      groupId: id,
      direction: 'in',
      protocol: 'tcp',
      ports: { first: 7946, last: 7946 },
      peer: { type: 'group', id: peer },
    },
  ],
});

test('removes groups whose rules reference each other', async () => {
  const rules = new Set(['sgr-sg-1', 'sgr-sg-2']);
  const removed: unknown[] = [];
  const aws = fakeAws({
    RevokeSecurityGroupIngress({ SecurityGroupRuleIds }) {
      for (const id of SecurityGroupRuleIds as string[]) rules.delete(id);
      return {};
    },
    DeleteSecurityGroup({ GroupId }) {
      if (rules.size > 0) throw refusal('InvalidGroup.InUse');
      removed.push(GroupId);
      return {};
    },
  });
  const nothing = { scalingGroups: [], instances: [], addresses: [], keys: [] };

  const securityGroups = [group('sg-1', 'sg-2'), group('sg-2', 'sg-1')];
  await removeClusterParts(aws, { ...nothing, securityGroups });

  expect(removed).toEqual(['sg-1', 'sg-2']);
});
