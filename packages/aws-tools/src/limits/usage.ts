import { DescribeAccountLimitsCommand } from '@aws-sdk/client-auto-scaling';
import {
  DescribeAddressesCommand,
  paginateDescribeInstanceTypes,
  paginateDescribeNetworkAcls,
  paginateDescribeVolumes,
  type Volume,
} from '@aws-sdk/client-ec2';
import { type Aws, abortBy, allPages } from '../api/client.js';
import type { Quota } from '../api/quotas.js';
import { listInstances } from '../instances/find.js';
import type { Instance } from '../instances/instance.js';
import { listSubnets, listVpcs } from '../network/vpcs.js';
import { countRules } from '../sg/group.js';
import { listGroups, listInterfaces, withPrefixLists } from '../sg/read-groups.js';
import type { LimitFacts, LimitService } from './limit.js';

type Counter = (aws: Aws, signal: AbortSignal | undefined) => Promise<LimitFacts>;

/**
 * Usage counters. Each reads one resource type, so that a missing permission doesn't affect the
 * others.
 */
export const counters: Readonly<Record<LimitService, readonly Counter[]>> = {
  ec2: [countCpus, countAddresses],
  vpc: [countVpcs, countSubnets, countGroups, countGroupsOfInterfaces, countAclRules],
  ebs: [countStorage],
  autoscaling: [readScalingLimits],
};

async function countCpus(aws: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  const running = await listInstances(aws, { states: ['pending', 'running'] }, signal);
  const types = running.filter(isOnDemandStandard).map(({ type }) => type);
  if (types.length === 0) return { used: { 'L-1216C47A': 0 } };
  const query = { Filters: [{ Name: 'instance-type', Values: [...new Set(types)] }] };
  const described = await allPages(
    paginateDescribeInstanceTypes({ client: aws.ec2 }, query, abortBy(signal)),
    (page) => page.InstanceTypes,
  );
  const cpus = new Map<string, number>(
    described.map(({ InstanceType = '', VCpuInfo }) => [InstanceType, VCpuInfo?.DefaultVCpus ?? 0]),
  );
  return { used: { 'L-1216C47A': types.reduce((sum, type) => sum + (cpus.get(type) ?? 0), 0) } };
}

/**
 * The instance families A, C, D, H, I, M, R, T and Z share one quota. Others, such as `inf1` and
 * `mac2`, start with the same letters but don't count toward it.
 */
const standardFamily = /^(a|c|d|h|i|im|is|m|r|t|z)\d/;

export function isOnDemandStandard({ type, isSpot }: Pick<Instance, 'type' | 'isSpot'>): boolean {
  return !isSpot && standardFamily.test(type);
}

async function countAddresses({ ec2 }: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  const { Addresses = [] } = await ec2.send(new DescribeAddressesCommand({}), abortBy(signal));
  return { used: { 'L-0263D0A3': Addresses.length } };
}

async function countVpcs(aws: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  return { used: { 'L-F678F1CE': (await listVpcs(aws, signal)).length } };
}

async function countSubnets(aws: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  const subnets = await listSubnets(aws, undefined, signal);
  return { used: { 'L-407747CB': largestShare(subnets.map(({ vpc }) => vpc)) } };
}

async function countGroups(aws: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  const groups = await withPrefixLists(aws, await listGroups(aws, undefined, signal), signal);
  const rules = groups.map((group) => countRules(group.rules));
  return { used: { 'L-E79EC296': groups.length, 'L-0EA8095F': Math.max(0, ...rules) } };
}

async function countGroupsOfInterfaces(aws: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  const interfaces = await listInterfaces(aws, undefined, signal);
  return { used: { 'L-2AFB9258': Math.max(0, ...interfaces.map(({ groups }) => groups.length)) } };
}

async function countAclRules({ ec2: client }: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  const pages = paginateDescribeNetworkAcls({ client }, {}, abortBy(signal));
  const acls = await allPages(pages, (page) => page.NetworkAcls);
  // The catch-all deny rules also count toward the quota.
  const rules = acls.map(({ Entries = [] }) => largestShare(Entries.map(({ Egress }) => Egress)));
  return { used: { 'L-2AEEBF1A': Math.max(0, ...rules) } };
}

async function countStorage({ ec2: client }: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  const pages = paginateDescribeVolumes({ client }, {}, abortBy(signal));
  const volumes = await allPages(pages, (page) => page.Volumes);
  const used = {
    'L-D18FCD1D': sumTebibytes(volumes, 'gp2'),
    'L-7A658B76': sumTebibytes(volumes, 'gp3'),
  };
  return { used };
}

async function readScalingLimits({ autoScaling }: Aws, signal?: AbortSignal): Promise<LimitFacts> {
  const response = await autoScaling.send(new DescribeAccountLimitsCommand({}), abortBy(signal));
  const quota = (code: string, value?: number): (readonly [string, Quota])[] =>
    value === undefined ? [] : [[code, { value, source: 'applied' }]];
  return {
    quotas: new Map([
      ...quota('L-CDE20ADC', response.MaxNumberOfAutoScalingGroups),
      ...quota('L-6B80B8FA', response.MaxNumberOfLaunchConfigurations),
    ]),
    used: {
      'L-CDE20ADC': response.NumberOfAutoScalingGroups ?? 0,
      'L-6B80B8FA': response.NumberOfLaunchConfigurations ?? 0,
    },
  };
}

/** Returns the number of occurrences of the most frequent value. */
export function largestShare(values: readonly unknown[]): number {
  const counts = new Map<unknown, number>();
  for (const value of values) counts.set(value, (counts.get(value) ?? 0) + 1);
  return Math.max(0, ...counts.values());
}

export function sumTebibytes(volumes: readonly Volume[], type: string): number {
  const sizes = volumes.map(({ VolumeType, Size = 0 }) => (VolumeType === type ? Size : 0));
  return sizes.reduce((sum, size) => sum + size, 0) / 1_024;
}
