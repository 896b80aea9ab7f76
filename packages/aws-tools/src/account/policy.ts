const readGroups = ['ec2:DescribeSecurityGroupRules', 'ec2:DescribeSecurityGroups'];
const addRules = ['ec2:AuthorizeSecurityGroupEgress', 'ec2:AuthorizeSecurityGroupIngress'];
const removeRules = ['ec2:RevokeSecurityGroupEgress', 'ec2:RevokeSecurityGroupIngress'];
const readQuotas = [
  'ec2:DescribeAccountAttributes',
  'servicequotas:ListAWSDefaultServiceQuotas',
  'servicequotas:ListServiceQuotas',
];
const auditGroups = [
  ...readGroups,
  ...readQuotas,
  'ec2:DescribeManagedPrefixLists',
  'ec2:DescribeNetworkInterfaces',
  'ec2:GetManagedPrefixListEntries',
];
const auditAcls = ['ec2:DescribeInstances', 'ec2:DescribeNetworkAcls', 'ec2:DescribeSubnets'];
const launch = [
  'ec2:CreateTags',
  'ec2:DescribeImages',
  'ec2:DescribeInstanceStatus',
  'ec2:DescribeInstanceTypeOfferings',
  'ec2:DescribeInstanceTypes',
  'ec2:DescribeInstances',
  'ec2:DescribeKeyPairs',
  'ec2:DescribeNatGateways',
  'ec2:DescribeNetworkAcls',
  'ec2:DescribeRouteTables',
  ...readGroups,
  'ec2:DescribeSubnets',
  'ec2:DescribeVpcs',
  'ec2:RunInstances',
  'ec2:TerminateInstances',
];
/**
 * This permission is granted for a single role, because a user who can pass any role to an instance
 * effectively has the permissions of all roles.
 */
const passRole = 'iam:PassRole';

/** The IAM actions that each `tserf aws` command requires. */
const actions: Readonly<Record<string, readonly string[]>> = {
  'acl audit': auditAcls,
  'acl audit -apply': [...auditAcls, 'ec2:CreateNetworkAclEntry'],
  'acl ls': ['ec2:DescribeNetworkAcls'],
  'acl show': ['ec2:DescribeNetworkAcls'],
  'ami ls': ['ec2:DescribeImages'],
  'ami show': ['ec2:DescribeImages'],
  'asg ls': ['autoscaling:DescribeAutoScalingGroups'],
  'asg show': ['autoscaling:DescribeAutoScalingGroups'],
  console: ['ec2:DescribeInstances', 'ec2:GetConsoleOutput'],
  doctor: [
    'ec2:CreateSecurityGroup',
    'ec2:CreateTags',
    'ec2:DescribeImages',
    'ec2:DescribeInstanceTypeOfferings',
    'ec2:DescribeInstanceTypes',
    'ec2:DescribeInstances',
    'ec2:DescribeVpcs',
    'ec2:RunInstances',
  ],
  down: [
    'autoscaling:DeleteAutoScalingGroup',
    'autoscaling:DescribeAutoScalingGroups',
    'ec2:DeleteKeyPair',
    'ec2:DeleteSecurityGroup',
    'ec2:DescribeAddresses',
    'ec2:DescribeInstances',
    'ec2:DescribeKeyPairs',
    ...readGroups,
    ...removeRules,
    'ec2:ReleaseAddress',
    'ec2:TerminateInstances',
  ],
  ips: ['ec2:DescribeInstances', 'ec2:DescribeRegions'],
  'key create': ['ec2:CreateKeyPair', 'ec2:CreateTags', 'ec2:DeleteKeyPair'],
  'key import': ['ec2:CreateTags', 'ec2:DescribeKeyPairs', 'ec2:ImportKeyPair'],
  'key ls': ['ec2:DescribeKeyPairs'],
  'key rm': ['ec2:DeleteKeyPair', 'ec2:DescribeKeyPairs'],
  launch,
  'launch -instance-profile': [...launch, passRole],
  'lc ls': ['autoscaling:DescribeLaunchConfigurations'],
  limits: [
    ...auditGroups,
    'autoscaling:DescribeAccountLimits',
    'ec2:DescribeAddresses',
    'ec2:DescribeInstanceTypes',
    'ec2:DescribeInstances',
    'ec2:DescribeNetworkAcls',
    'ec2:DescribeSubnets',
    'ec2:DescribeVolumes',
    'ec2:DescribeVpcs',
  ],
  ls: ['ec2:DescribeInstances'],
  peers: ['ec2:DescribeInstances'],
  'sg allow': [...readGroups, ...addRules],
  'sg audit': auditGroups,
  'sg audit -apply': [...auditGroups, ...addRules, ...removeRules],
  'sg create-gossip': [
    ...readGroups,
    ...addRules,
    ...removeRules,
    'ec2:CreateSecurityGroup',
    'ec2:CreateTags',
    'ec2:DeleteSecurityGroup',
    'ec2:DescribeVpcs',
  ],
  'sg ls': readGroups,
  'sg revoke': [...readGroups, ...removeRules],
  'sg rm': [...readGroups, 'ec2:DeleteSecurityGroup'],
  'sg show': readGroups,
  show: ['ec2:DescribeInstances'],
  ssh: ['ec2:DescribeInstances'],
  start: ['ec2:DescribeInstances', 'ec2:StartInstances'],
  stop: ['ec2:DescribeInstances', 'ec2:StopInstances'],
  'subnet ls': ['ec2:DescribeSubnets'],
  terminate: ['ec2:DescribeInstances', 'ec2:TerminateInstances'],
  'vpc ls': ['ec2:DescribeVpcs'],
  wait: ['ec2:DescribeInstances', 'ec2:DescribeInstanceStatus'],
};

/** The command names that {@link policyFor} accepts. */
export const policyCommands: readonly string[] = Object.keys(actions).sort();

/**
 * Returns the least-privilege IAM policy for the given commands. Assumes that the instance role is
 * named `tserf`.
 */
export function policyFor(commands: readonly string[]) {
  const needed = new Set(commands.flatMap((command) => actions[command] ?? []));
  const passesRole = needed.delete(passRole);
  return {
    Version: '2012-10-17',
    Statement: [
      { Effect: 'Allow', Action: [...needed].sort(), Resource: '*' },
      ...(passesRole
        ? [{ Effect: 'Allow', Action: [passRole], Resource: 'arn:aws:iam::*:role/tserf' }]
        : []),
    ],
  };
}
