import type { Instance as Description } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { tagKeys, tagsOf } from '../api/tags.js';

export interface Instance {
  /** Such as `i-0123456789abcdef0`. */
  readonly id: string;
  /** Its tag `Name`. */
  readonly name: string | undefined;
  /** The cluster of tserf that it belongs to. */
  readonly cluster: string | undefined;
  /** AWS's word: `pending`, `running`, `stopping`, `stopped`, `shutting-down` or `terminated`. */
  readonly state: string;
  /** Why it has stopped, if AWS says so. */
  readonly stateReason: string | undefined;
  readonly type: string;
  /** Cheaper than on-demand instances, and ended by AWS when it needs the machine. */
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

/** Reads the answer of EC2, in which anything may be missing. */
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

/** AWS's code for an instance that it does not know. For new ones, that changes within seconds. */
export const unknownInstance = 'InvalidInstanceID.NotFound';

/** What a person calls it. */
export const labelOf = ({ id, name }: Instance) => (name === undefined ? id : `${name} (${id})`);

/** Throws `OperationError`: a variable of a script that is empty by mistake must never mean other instances. */
export function refuseEmptyId(ids: readonly string[]): void {
  if (ids.includes('')) throw new OperationError('INVALID', 'the ID of an instance is empty');
}
