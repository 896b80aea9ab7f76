import { expect, test } from 'vitest';
import { downloadWarnings } from '../../src/launch/download-warnings.js';
import { fakeAws, refusal } from '../fake-aws.js';

const everywhere = '0.0.0.0/0';
const igw = { DestinationCidrBlock: everywhere, GatewayId: 'igw-1', State: 'active' };
const nat = { DestinationCidrBlock: everywhere, NatGatewayId: 'nat-1', State: 'active' };
const entry = (Egress: boolean, more = {}) => ({
  RuleNumber: 100,
  Protocol: '-1',
  RuleAction: 'allow',
  CidrBlock: everywhere,
  Egress,
  ...more,
});
const denied = { RuleNumber: 1, RuleAction: 'deny' };
const open = [entry(true), entry(false)];

/** The default subnets `a` and `b` use the main route table. The subnet `private` may have its own. */
function vpc({
  main = [igw] as object[],
  own = undefined as object[] | undefined,
  gateway = { SubnetId: 'a' } as object,
  acl = open,
  egress = { IpProtocol: '-1' } as object,
}) {
  const subnet = (SubnetId: string, AvailabilityZone: string, isDefault: boolean) => ({
    SubnetId,
    AvailabilityZone,
    VpcId: 'vpc-1',
    DefaultForAz: isDefault,
    MapPublicIpOnLaunch: isDefault,
  });
  const Subnets = [
    subnet('a', 'z1', true),
    subnet('b', 'z2', true),
    subnet('private', 'z1', false),
  ];
  const ownTable = { RouteTableId: 'rtb-2', Associations: [{ SubnetId: 'private' }], Routes: own };
  const mainTable = { RouteTableId: 'rtb-1', Associations: [{ Main: true }], Routes: main };
  return {
    DescribeVpcs: () => ({ Vpcs: [{ VpcId: 'vpc-1', IsDefault: true }] }),
    DescribeSubnets: () => ({ Subnets }),
    DescribeRouteTables: () => ({ RouteTables: own ? [mainTable, ownTable] : [mainTable] }),
    DescribeNatGateways: () => ({ NatGateways: [gateway] }),
    DescribeNetworkAcls: () => ({
      NetworkAcls: [{ NetworkAclId: 'acl-1', Associations: Subnets, Entries: acl }],
    }),
    DescribeSecurityGroups: () => ({ SecurityGroups: [{ GroupId: 'sg-1', GroupName: 'default' }] }),
    DescribeSecurityGroupRules: () => ({
      SecurityGroupRules: [{ GroupId: 'sg-1', IsEgress: true, CidrIpv4: everywhere, ...egress }],
    }),
  };
}

const settings = { cluster: 'lab', count: 1, type: 't3.micro' };
const inPrivate = { subnet: 'private' };
const tcp = (port: number) => ({ IpProtocol: 'tcp', FromPort: port, ToPort: port });

test.each([
  ['a default VPC', {}, {}],
  ['a NAT gateway', { own: [nat] }, inPrivate],
  ['a regional NAT gateway', { main: [nat], gateway: {} }, inPrivate],
  [
    'a transit gateway',
    { own: [{ ...igw, GatewayId: undefined, TransitGatewayId: 't' }] },
    inPrivate,
  ],
  ['a group that allows only HTTPS', { egress: tcp(443) }, {}],
  [
    'an ACL that denies one network',
    { acl: [entry(true, { ...denied, CidrBlock: '1.2.3.0/24' }), ...open] },
    {},
  ],
])('%s causes no warning', async (_, network, place) => {
  expect(await downloadWarnings(fakeAws(vpc(network)), { ...settings, ...place })).toEqual([]);
});

test.each([
  [{ own: [] }, inPrivate, 'in private, its route table rtb-2 has no route to 0.0.0.0/0'],
  [{ main: [] }, {}, "in a or b, the VPC's main route table rtb-1 has no route"],
  [{ main: [] }, { zone: 'z2' }, ': in b, '],
  [{}, inPrivate, 'assigns no public IPv4 addresses'],
  [{ own: [{ ...nat, State: 'blackhole' }] }, inPrivate, 'rtb-2 is a blackhole'],
  [
    { main: [], own: [nat] },
    inPrivate,
    "nat-1 is in a, and the VPC's main route table rtb-1 has no",
  ],
  [{ main: [nat] }, inPrivate, 'whose default route leads back to it'],
  [
    { own: [nat], gateway: { SubnetId: 'a', ConnectivityType: 'private' } },
    inPrivate,
    'is private',
  ],
  [{ acl: [entry(true, denied), ...open] }, {}, 'acl-1 denies outbound HTTPS (rule 1, '],
  [{ acl: [entry(true)] }, {}, 'denies the responses to HTTPS requests (no rule matches)'],
  [{ egress: tcp(80) }, {}, "security groups (default) don't allow outbound HTTPS"],
])('warns about an obstacle: %$', async (network, place, text) => {
  const warnings = await downloadWarnings(fakeAws(vpc(network)), { ...settings, ...place });

  expect(warnings).toEqual([expect.stringContaining(text)]);
});

test('says what it may not read, and checks the rest', async () => {
  const aws = fakeAws({
    ...vpc({ egress: tcp(80) }),
    DescribeRouteTables() {
      throw refusal('UnauthorizedOperation', 'Not authorized.', 403);
    },
  });

  expect(await downloadWarnings(aws, settings)).toEqual([
    'cannot check whether the routes allow downloads: Not authorized (UnauthorizedOperation)',
    expect.stringContaining('security groups'),
  ]);
});
