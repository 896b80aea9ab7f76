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
  /** Name of the launch template or legacy launch configuration used for new instances. */
  readonly launchTemplate: string | undefined;
  readonly instances: readonly ScaledInstance[];
  readonly tags: ReadonlyMap<string, string>;
}

interface ScaledInstance {
  readonly id: string;
  readonly zone: string;
  /** The lifecycle state, such as `InService`. */
  readonly state: string;
  readonly isHealthy: boolean;
}

/** The legacy predecessor of launch templates, which AWS no longer develops. */
interface LaunchConfiguration {
  readonly name: string;
  readonly image: string;
  readonly instanceType: string;
  readonly key: string | undefined;
}

/** Lists the Auto Scaling groups in the region. Rejects with `OperationError`. */
export async function listScalingGroups(
  { autoScaling: client }: Pick<Aws, 'autoScaling'>,
  signal?: AbortSignal,
): Promise<ScalingGroup[]> {
  const pages = paginateDescribeAutoScalingGroups({ client }, {}, abortBy(signal));
  return (await allPages(pages, (page) => page.AutoScalingGroups)).map(toScalingGroup);
}

/**
 * Looks up an Auto Scaling group by name. Rejects with `OperationError` (`NOT_FOUND`) if it doesn't
 * exist.
 */
export async function findScalingGroup(
  { autoScaling: client }: Pick<Aws, 'autoScaling'>,
  name: string,
  signal?: AbortSignal,
): Promise<ScalingGroup> {
  const query = { AutoScalingGroupNames: [name] };
  const pages = paginateDescribeAutoScalingGroups({ client }, query, abortBy(signal));
  const [found] = await allPages(pages, (page) => page.AutoScalingGroups);
  if (found !== undefined) return toScalingGroup(found);
  const remedy = '"tserf aws asg ls" lists the scaling groups in the region';
  throw new OperationError('NOT_FOUND', `there is no scaling group "${name}"`, { remedy });
}

/** Lists the launch configurations in the region. Rejects with `OperationError`. */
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
    launchTemplate:
      template?.LaunchTemplateName ?? template?.LaunchTemplateId ?? LaunchConfigurationName,
    instances: (group.Instances ?? []).map((instance) => ({
      id: instance.InstanceId ?? '',
      zone: instance.AvailabilityZone ?? '',
      state: instance.LifecycleState ?? '',
      isHealthy: instance.HealthStatus === 'Healthy',
    })),
    tags: tagsOf(group.Tags),
  };
}
