import type { Instance as Description } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { tagKeys, tagsOf } from '../api/tags.js';

export interface Instance {
  /** For example, `i-0123456789abcdef0`. */
  readonly id: string;
  /** Value of the `Name` tag. */
  readonly name: string | undefined;
  /** The tserf cluster that the instance belongs to. */
  readonly cluster: string | undefined;
  /**
   * The EC2 state: `pending`, `running`, `stopping`, `stopped`, `shutting-down` or `terminated`.
   */
  readonly state: string;
  /** Why the instance stopped, if AWS reports a reason. */
  readonly stateReason: string | undefined;
  readonly type: string;
  /** Whether this is a Spot Instance, which AWS can reclaim when it needs the capacity. */
  readonly isSpot: boolean;
  readonly zone: string;
  readonly image: string;
  readonly privateAddress: string | undefined;
  readonly publicAddress: string | undefined;
  readonly ipv6Address: string | undefined;
  readonly subnet: string | undefined;
  readonly securityGroups: readonly string[];
  readonly key: string | undefined;
  readonly launchedAt: Date | undefined;
  readonly tags: ReadonlyMap<string, string>;
}

/** Converts an EC2 instance description, in which every field is optional. */
export function instanceOf(description: Description): Instance {
  const { InstanceId: id = '', Placement, State, StateReason, NetworkInterfaces } = description;
  const tags = tagsOf(description.Tags);
  const ipv6 = (NetworkInterfaces ?? []).flatMap(({ Ipv6Addresses }) => Ipv6Addresses ?? []);
  return {
    id,
    name: tags.get('Name') || undefined,
    cluster: tags.get(tagKeys.cluster),
    state: State?.Name ?? 'unknown',
    stateReason: StateReason?.Message || undefined,
    type: description.InstanceType ?? '',
    isSpot: description.InstanceLifecycle === 'spot',
    zone: Placement?.AvailabilityZone ?? '',
    image: description.ImageId ?? '',
    privateAddress: description.PrivateIpAddress || undefined,
    publicAddress: description.PublicIpAddress || undefined,
    ipv6Address: ipv6[0]?.Ipv6Address || undefined,
    subnet: description.SubnetId,
    securityGroups: (description.SecurityGroups ?? []).map(({ GroupId = '' }) => GroupId),
    key: description.KeyName,
    launchedAt: description.LaunchTime,
    tags,
  };
}

/**
 * The AWS error code for an unknown instance. EC2 also returns it for a few seconds after an
 * instance is launched.
 */
export const unknownInstance = 'InvalidInstanceID.NotFound';

/** Formats an instance for messages. */
export const labelOf = ({ id, name }: Instance) => (name === undefined ? id : `${name} (${id})`);

/**
 * Throws `OperationError` for an empty ID, so that an unset variable in a script never selects
 * other instances.
 */
export function refuseEmptyId(ids: readonly string[]): void {
  if (ids.includes('')) throw new OperationError('INVALID', 'an instance ID is empty');
}
