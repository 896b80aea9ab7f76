import { toOperationError } from '../api/aws-error.js';
import type { Aws } from '../api/client.js';
import { readQuotas } from '../api/quotas.js';
import { type Limit, type LimitFacts, type LimitService, limitServices } from './limit.js';
import { counters } from './usage.js';

const rows: readonly (readonly [LimitService, code: string, name: string])[] = [
  ['ec2', 'L-1216C47A', 'vCPUs of running on-demand standard instances'],
  ['ec2', 'L-0263D0A3', 'elastic IP addresses'],
  ['vpc', 'L-F678F1CE', 'VPCs'],
  ['vpc', 'L-407747CB', 'subnets per VPC'],
  ['vpc', 'L-E79EC296', 'security groups'],
  ['vpc', 'L-0EA8095F', 'rules per security group and direction'],
  ['vpc', 'L-2AFB9258', 'security groups per interface'],
  ['vpc', 'L-2AEEBF1A', 'rules per network ACL and direction'],
  ['ebs', 'L-D18FCD1D', 'gp2 storage in TiB'],
  ['ebs', 'L-7A658B76', 'gp3 storage in TiB'],
  ['autoscaling', 'L-CDE20ADC', 'scaling groups'],
  ['autoscaling', 'L-6B80B8FA', 'launch configurations'],
];

/**
 * Reads quotas and their current usage. Values that can't be read are `undefined`, with the reasons
 * in `problems`. Rejects with `OperationError` if nothing can be read.
 */
export async function readLimits(
  aws: Aws,
  services: readonly LimitService[] = limitServices,
  signal?: AbortSignal,
): Promise<{ readonly limits: readonly Limit[]; readonly problems: readonly string[] }> {
  await aws.region();
  const readings: readonly Promise<LimitFacts>[] = services.flatMap((service) => [
    // Auto Scaling reports its quotas together with their usage.
    ...(service === 'autoscaling' ? [] : [readQuotas(aws, service, signal)]),
    ...counters[service].map((count) => count(aws, signal)),
  ]);
  const facts = await Promise.all(readings.map((reading) => reading.catch(toProblem)));
  const problems = facts.flatMap(({ problem }) => problem ?? []);
  const [first] = problems;
  const isEmpty = facts.every(({ quotas, used }) => !quotas?.size && used === undefined);
  if (isEmpty && first !== undefined) throw first;
  return {
    limits: rows
      .filter(([service]) => services.includes(service))
      .map(([service, code, name]) => ({ service, code, name, ...factsAbout(code, facts) })),
    problems: [...new Set(problems.map(({ message }) => message))],
  };
}

function toProblem(error: unknown): LimitFacts {
  const problem = toOperationError(error);
  if (problem.code === 'ABORTED') throw problem;
  return { problem };
}

function factsAbout(code: string, facts: readonly LimitFacts[]) {
  const quota = facts.map(({ quotas }) => quotas?.get(code)).find((found) => found !== undefined);
  const used = facts.map((each) => each.used?.[code]).find((found) => found !== undefined);
  return { value: quota?.value, source: quota?.source, used };
}
