import { DescribeAddressesCommand } from '@aws-sdk/client-ec2';
import { type Aws, abortBy } from '../api/client.js';
import { tagKeys, tagsOf } from '../api/tags.js';
import { type KeyPair, listKeyPairs } from '../compute/key-pairs.js';
import { listScalingGroups, type ScalingGroup } from '../compute/scaling.js';
import { findInstances, instancesById } from '../instances/find.js';
import type { Instance } from '../instances/instance.js';
import type { SecurityGroup } from '../sg/group.js';
import { listGroups } from '../sg/read-groups.js';

/** All resources tagged with a cluster's name. */
export interface ClusterParts {
  readonly scalingGroups: readonly ScalingGroup[];
  /** Includes the instances of the Auto Scaling groups. */
  readonly instances: readonly Instance[];
  readonly addresses: readonly ElasticAddress[];
  readonly keys: readonly KeyPair[];
  readonly securityGroups: readonly SecurityGroup[];
}

/** An Elastic IP address, which stays allocated to the account until it is released. */
interface ElasticAddress {
  readonly id: string;
  readonly address: string;
  readonly tags: ReadonlyMap<string, string>;
}

/**
 * Finds the resources in the region that are tagged with the cluster's name. Rejects with
 * `OperationError`.
 */
export async function findClusterParts(
  aws: Pick<Aws, 'ec2' | 'autoScaling'>,
  cluster: string,
  signal?: AbortSignal,
): Promise<ClusterParts> {
  const isOurs = ({ tags }: Pick<Instance, 'tags'>) => tags.get(tagKeys.cluster) === cluster;
  const tagged = await findInstances(aws, { cluster }, signal);
  const scalingGroups = (await listScalingGroups(aws, signal)).filter(isOurs);
  const scaled = scalingGroups.flatMap(({ instances }) => instances.map(({ id }) => id));
  const others = scaled.filter((id) => !tagged.some((instance) => instance.id === id));
  return {
    scalingGroups,
    instances: [...tagged, ...(await instancesById(aws, others, signal))],
    addresses: (await listAddresses(aws, signal)).filter(isOurs),
    keys: (await listKeyPairs(aws, signal)).filter(isOurs),
    securityGroups: (await listGroups(aws, undefined, signal)).filter(isOurs),
  };
}

async function listAddresses(
  { ec2 }: Pick<Aws, 'ec2'>,
  signal: AbortSignal | undefined,
): Promise<ElasticAddress[]> {
  const { Addresses = [] } = await ec2.send(new DescribeAddressesCommand({}), abortBy(signal));
  return Addresses.map(({ AllocationId = '', PublicIp = '', Tags }) => ({
    id: AllocationId,
    address: PublicIp,
    tags: tagsOf(Tags),
  }));
}
