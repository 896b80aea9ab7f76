import {
  type AutoScalingGroup,
  paginateDescribeAutoScalingGroups,
  paginateDescribeLaunchConfigurations,
} from '@aws-sdk/client-auto-scaling';
import { OperationError } from '@tserf/core/internal';
import { type Aws, abortBy, allPages } from '../api/client.js';
import { tagsOf } from '../api/tags.js';

/** An Auto Scaling group, which keeps a number of instances running. */
export interface ScalingGroup {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  readonly desired: number;
  /** What new instances are created from: a launch template, or an older launch configuration. */
  readonly madeFrom: string | undefined;
  readonly instances: readonly ScaledInstance[];
  readonly tags: ReadonlyMap<string, string>;
}

export interface ScaledInstance {
  readonly id: string;
  readonly zone: string;
  /** Such as `InService`. */
  readonly state: string;
  readonly isHealthy: boolean;
}

/** The older form of launch templates. AWS does not develop them any further. */
export interface LaunchConfiguration {
  readonly name: string;
  readonly image: string;
  readonly instanceType: string;
  readonly key: string | undefined;
}

/** The scaling groups of a region. Rejects with `OperationError`. */
export async function listScalingGroups(
  { autoScaling: client }: Pick<Aws, 'autoScaling'>,
  signal?: AbortSignal,
): Promise<ScalingGroup[]> {
  const pages = paginateDescribeAutoScalingGroups({ client }, {}, abortBy(signal));
  return (await allPages(pages, (page) => page.AutoScalingGroups)).map(toScalingGroup);
}

/** Rejects with `OperationError` if there is no such group. */
export async function findScalingGroup(
  { autoScaling: client }: Pick<Aws, 'autoScaling'>,
  name: string,
  signal?: AbortSignal,
): Promise<ScalingGroup> {
  const query = { AutoScalingGroupNames: [name] };
  const pages = paginateDescribeAutoScalingGroups({ client }, query, abortBy(signal));
  const [found] = await allPages(pages, (page) => page.AutoScalingGroups);
  if (found !== undefined) return toScalingGroup(found);
  const remedy = '"tserf aws asg ls" lists all scaling groups of the region';
  throw new OperationError('NOT_FOUND', `there is no scaling group "${name}"`, { remedy });
}

/** The launch configurations of a region. Rejects with `OperationError`. */
export async function listLaunchConfigurations(
  { autoScaling: client }: Pick<Aws, 'autoScaling'>,
  signal?: AbortSignal,
): Promise<LaunchConfiguration[]> {
  const pages = paginateDescribeLaunchConfigurations({ client }, {}, abortBy(signal));
  const found = await allPages(pages, (page) => page.LaunchConfigurations);
  return found.map(
    ({ LaunchConfigurationName = '', ImageId = '', InstanceType = '', KeyName }) => ({
      name: LaunchConfigurationName,
      image: ImageId,
      instanceType: InstanceType,
      key: KeyName || undefined,
    }),
  );
}

function toScalingGroup(group: AutoScalingGroup): ScalingGroup {
  const { LaunchTemplate, MixedInstancesPolicy, LaunchConfigurationName } = group;
  const template =
    LaunchTemplate ?? MixedInstancesPolicy?.LaunchTemplate?.LaunchTemplateSpecification;
  return {
    name: group.AutoScalingGroupName ?? '',
    min: group.MinSize ?? 0,
    max: group.MaxSize ?? 0,
    desired: group.DesiredCapacity ?? 0,
    madeFrom: template?.LaunchTemplateName ?? template?.LaunchTemplateId ?? LaunchConfigurationName,
    instances: (group.Instances ?? []).map((instance) => ({
      id: instance.InstanceId ?? '',
      zone: instance.AvailabilityZone ?? '',
      state: instance.LifecycleState ?? '',
      isHealthy: instance.HealthStatus === 'Healthy',
    })),
    tags: tagsOf(group.Tags),
  };
}
