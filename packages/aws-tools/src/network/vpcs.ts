import { paginateDescribeSubnets, paginateDescribeVpcs } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { type Aws, abortBy, allPages } from '../api/client.js';
import { tagsOf } from '../api/tags.js';

export interface Vpc {
  readonly id: string;
  readonly name: string | undefined;
  readonly networks: readonly string[];
  readonly isDefault: boolean;
}

export interface Subnet {
  readonly id: string;
  readonly name: string | undefined;
  readonly vpc: string;
  readonly zone: string;
  /** The IPv4 CIDR block, or the IPv6 block of an IPv6-only subnet. */
  readonly network: string;
  readonly freeAddresses: number;
  /** Whether new instances get public addresses. */
  readonly isPublic: boolean;
}

/** Lists the VPCs in the region. Rejects with `OperationError`. */
export async function listVpcs({ ec2 }: Pick<Aws, 'ec2'>, signal?: AbortSignal): Promise<Vpc[]> {
  const pages = paginateDescribeVpcs({ client: ec2 }, {}, abortBy(signal));
  const vpcs = await allPages(pages, (page) => page.Vpcs);
  return vpcs.map((vpc) => ({
    id: vpc.VpcId ?? '',
    name: tagsOf(vpc.Tags).get('Name'),
    networks: [
      ...(vpc.CidrBlockAssociationSet ?? []).map(({ CidrBlock = '' }) => CidrBlock),
      ...(vpc.Ipv6CidrBlockAssociationSet ?? []).map(({ Ipv6CidrBlock = '' }) => Ipv6CidrBlock),
    ],
    isDefault: vpc.IsDefault ?? false,
  }));
}

/**
 * Returns the ID of the region's default VPC. Rejects with `OperationError` (`NOT_FOUND`) if there
 * is none.
 */
export async function findDefaultVpc(aws: Pick<Aws, 'ec2'>, signal?: AbortSignal): Promise<string> {
  const found = (await listVpcs(aws, signal)).find(({ isDefault }) => isDefault);
  if (found !== undefined) return found.id;
  const remedy = 'choose another VPC or subnet: "tserf aws subnet ls" lists them';
  throw new OperationError('NOT_FOUND', 'this region has no default VPC', { remedy });
}

/** Restricts a request to one VPC, if given. */
export const inVpc = (vpc: string | undefined) => ({
  Filters: vpc === undefined ? [] : [{ Name: 'vpc-id', Values: [vpc] }],
});

/** Lists the subnets in the region, or in one VPC. Rejects with `OperationError`. */
export async function listSubnets(
  { ec2 }: Pick<Aws, 'ec2'>,
  vpc?: string,
  signal?: AbortSignal,
): Promise<Subnet[]> {
  const pages = paginateDescribeSubnets({ client: ec2 }, inVpc(vpc), abortBy(signal));
  const subnets = await allPages(pages, (page) => page.Subnets);
  return subnets.map((subnet) => ({
    id: subnet.SubnetId ?? '',
    name: tagsOf(subnet.Tags).get('Name'),
    vpc: subnet.VpcId ?? '',
    zone: subnet.AvailabilityZone ?? '',
    network: subnet.CidrBlock ?? subnet.Ipv6CidrBlockAssociationSet?.[0]?.Ipv6CidrBlock ?? '',
    freeAddresses: subnet.AvailableIpAddressCount ?? 0,
    isPublic: subnet.MapPublicIpOnLaunch ?? false,
  }));
}

/** Looks up a subnet. Rejects with `OperationError` if it doesn't exist. */
export async function findSubnet(
  aws: Pick<Aws, 'ec2'>,
  id: string,
  signal?: AbortSignal,
): Promise<Subnet> {
  const found = (await listSubnets(aws, undefined, signal)).find((subnet) => subnet.id === id);
  if (found !== undefined) return found;
  const remedy = '"tserf aws subnet ls" lists the subnets in the region';
  throw new OperationError('NOT_FOUND', `there is no subnet "${id}"`, { remedy });
}
