import { expect, test } from 'vitest';
import { compareRules, createGossipGroup, gossipPermissions } from '../../src/sg/gossip-group.js';
import { permissionText } from '../../src/sg/group.js';
import { fakeAws } from '../fake-aws.js';
import { group } from './groups.js';

const textsOf = (...arguments_: Parameters<typeof gossipPermissions>) =>
  gossipPermissions(...arguments_).map(permissionText);

test('the minimal rules allow gossip between members and all outbound traffic', () => {
  expect(textsOf('sg-a')).toEqual([
    'tcp 7946 from sg-a',
    'udp 7946 from sg-a',
    'all traffic to 0.0.0.0/0',
  ]);
});

test('SSH and RPC are open only to the given networks, and tight egress allows HTTPS', () => {
  const desired = {
    gossipPort: 7000,
    sshFrom: ['203.0.113.7'],
    rpcFrom: ['10.1.2.3/8'],
    isEgressTight: true,
  };

  expect(textsOf('sg-a', desired)).toEqual([
    'tcp 7000 from sg-a',
    'udp 7000 from sg-a',
    'tcp 22 from 203.0.113.7/32',
    'tcp 7373 from 10.0.0.0/8',
    'tcp 7000 to sg-a',
    'udp 7000 to sg-a',
    'tcp 443 to 0.0.0.0/0',
  ]);
});

test('changes only the rules that differ, and keeps the IPv6 rule that AWS adds', () => {
  const rules = ['tcp 7946 from self', 'tcp 80 from 0.0.0.0/0', 'all to 0.0.0.0/0', 'all to ::/0'];

  const { added, removed } = compareRules(group('sg-a', rules), {});

  expect(added.map(permissionText)).toEqual(['udp 7946 from sg-a']);
  expect(removed.map(permissionText)).toEqual(['tcp 80 from 0.0.0.0/0']);
});

test.each([
  ['a', 'belongs to the cluster "a"'],
  [undefined, 'belongs to no cluster'],
])(
  'a group that belongs to cluster %s is not reused for another cluster',
  async (cluster, message) => {
    const Tags = [
      { Key: 'tserf:created-by', Value: 'tserf/0.1.0' },
      ...(cluster === undefined ? [] : [{ Key: 'tserf:cluster', Value: cluster }]),
    ];
    const aws = fakeAws({
      DescribeSecurityGroups: () => ({
        SecurityGroups: [{ GroupId: 'sg-1', GroupName: 'g', Tags }],
      }),
      DescribeSecurityGroupRules: () => ({ SecurityGroupRules: [] }),
    });

    const created = createGossipGroup(aws, 'g', { vpc: 'vpc-1', cluster: 'b' });

    await expect(created).rejects.toMatchObject({
      code: 'CONFLICT',
      message: expect.stringContaining(message),
    });
  },
);

test('rejects an invalid network', () => {
  for (const network of [
    '',
    'me',
    '10.0.0.0/33',
    '10.0.0',
    '::/129',
    'fe80::1%eth0',
    '10.0.0.0/8/8',
  ]) {
    expect(() => gossipPermissions('sg-a', { sshFrom: [network] })).toThrow(`"${network}"`);
  }
});
