import {
  type _InstanceType,
  DescribeInstanceTypeOfferingsCommand,
  DescribeInstanceTypesCommand,
  DescribeKeyPairsCommand,
  type RunInstancesCommandInput,
} from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { type Aws, abortBy } from '../api/client.js';
import { tagKeys, tagNew } from '../api/tags.js';
import { findImage, type Image, listImages } from '../compute/images.js';
import { findDefaultVpc, findSubnet } from '../network/vpcs.js';
import { findGroup } from '../sg/read-groups.js';

export interface LaunchSettings {
  readonly cluster: string;
  readonly count: number;
  /** The instance type, such as `t3.micro`. */
  readonly type: string;
  /**
   * An image ID, or an owner and a name pattern that select the newest matching image. Defaults to
   * Ubuntu 24.04.
   */
  readonly image?: string | { readonly owner: string; readonly name: string } | undefined;
  /** Security group IDs or names. Defaults to the VPC's default group. */
  readonly groups?: readonly string[] | undefined;
  /** Defaults to a subnet in the default VPC. */
  readonly subnet?: string | undefined;
  readonly zone?: string | undefined;
  /** Name of the SSH key pair. */
  readonly key?: string | undefined;
  /** The IAM instance profile, which determines the instances' AWS permissions. */
  readonly instanceProfile?: string | undefined;
  /** A script or cloud-init configuration that runs on first boot. Limited to 16 KiB. */
  readonly userData?: string | Uint8Array | undefined;
  /** Additional tags. `Name` and the prefixes `aws:` and `tserf:` are reserved. */
  readonly tags?: ReadonlyMap<string, string> | undefined;
}

/** A validated launch request. */
export interface LaunchPlan {
  readonly request: RunInstancesCommandInput;
  /** The availability zones that offer the instance type. */
  readonly zones: readonly string[];
}

/** Canonical's account ID and its Ubuntu 24.04 images for all architectures. */
const ubuntu = {
  owner: '099720109477',
  name: 'ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-*-server-*',
};

export const userDataLimitBytes = 16_384;

/**
 * Builds the launch request, after checking for problems that EC2 would report late or not at all.
 * `run` is the client token that makes the request idempotent. Rejects with `OperationError`.
 */
export async function planLaunch(
  aws: Pick<Aws, 'ec2'>,
  settings: LaunchSettings,
  run: string,
  signal?: AbortSignal,
): Promise<LaunchPlan> {
  const { cluster, count, type, key, userData, instanceProfile } = settings;
  checkSettings(settings);
  const send = abortBy(signal);
  const { ec2 } = aws;

  // AWS adds instance types every month, so leave it to EC2 to reject unknown ones.
  const InstanceType = type as _InstanceType;
  const types = await ec2.send(
    new DescribeInstanceTypesCommand({ InstanceTypes: [InstanceType] }),
    send,
  );
  const architectures = types.InstanceTypes?.[0]?.ProcessorInfo?.SupportedArchitectures ?? [];
  const image = await chooseImage(aws, settings, architectures, signal);
  const placement = await findPlacement(aws, settings, signal);
  const offers = await ec2.send(
    new DescribeInstanceTypeOfferingsCommand({
      LocationType: 'availability-zone',
      Filters: [{ Name: 'instance-type', Values: [type] }],
    }),
    send,
  );
  const zones = (offers.InstanceTypeOfferings ?? []).map(({ Location = '' }) => Location).sort();
  if (placement.zone !== undefined && !zones.includes(placement.zone)) {
    throw new OperationError(
      'INVALID',
      `${placement.zone} does not offer the instance type ${type}`,
      {
        remedy:
          zones.length === 0 ? 'choose another type' : `it is available in ${zones.join(', ')}`,
      },
    );
  }
  if (key !== undefined) await ec2.send(new DescribeKeyPairsCommand({ KeyNames: [key] }), send);
  const groups = await Promise.all(
    (settings.groups ?? []).map((group) => findGroup(aws, group, placement.vpc, signal)),
  );

  const tags = new Map([
    ['Name', cluster],
    ...(settings.tags ?? []),
    [tagKeys.cluster, cluster],
    [tagKeys.run, run],
  ]);
  const request: RunInstancesCommandInput = {
    ClientToken: run,
    ImageId: image.id,
    InstanceType,
    MinCount: count,
    MaxCount: count,
    // Require IMDSv2. Otherwise, a web server on the instance could be tricked into leaking its
    // credentials.
    MetadataOptions: {
      HttpTokens: 'required',
      HttpEndpoint: 'enabled',
      InstanceMetadataTags: [...tags.keys()].every(fitsMetadata) ? 'enabled' : 'disabled',
    },
    BlockDeviceMappings: [
      {
        DeviceName: image.rootDevice,
        // Some images keep their root volume after termination by default.
        Ebs: { VolumeSize: image.rootGibibytes, DeleteOnTermination: true },
      },
    ],
    TagSpecifications: tagNew(['instance', 'volume', 'network-interface'], tags),
    ...(groups.length === 0 ? {} : { SecurityGroupIds: groups.map(({ id }) => id) }),
    ...(settings.subnet === undefined ? {} : { SubnetId: settings.subnet }),
    ...(settings.zone === undefined ? {} : { Placement: { AvailabilityZone: settings.zone } }),
    ...(key === undefined ? {} : { KeyName: key }),
    ...(instanceProfile === undefined ? {} : { IamInstanceProfile: { Name: instanceProfile } }),
    ...(userData === undefined ? {} : { UserData: Buffer.from(userData).toString('base64') }),
  };
  return { request, zones };
}

/** Whether EC2 accepts a tag's key on an instance that can read its tags from its metadata. */
export function fitsMetadata(key: string): boolean {
  return /^(?!(\.\.?|_index)$)[\w+\-=.,:@]+$/.test(key);
}

function checkSettings({ cluster, count, tags, userData = '' }: LaunchSettings): void {
  if (!/^[a-zA-Z0-9][a-zA-Z0-9._-]{0,62}$/.test(cluster)) {
    throw new OperationError('INVALID', `invalid cluster name: "${cluster}"`, {
      remedy: 'use up to 63 letters, digits, dots, dashes and underscores',
    });
  }
  if (!Number.isSafeInteger(count) || count < 1) {
    throw new OperationError('INVALID', `invalid number of instances: ${count}`);
  }
  const taken = [...(tags?.keys() ?? [])].find(
    (key) => key === 'Name' || /^(aws|tserf):/.test(key),
  );
  if (taken !== undefined) {
    throw new OperationError('INVALID', `the tag "${taken}" is reserved by AWS or tserf`);
  }
  if (Buffer.byteLength(userData) > userDataLimitBytes) throw userDataTooLarge();
}

export function userDataTooLarge(): OperationError {
  return new OperationError('INVALID', 'the user data is too large', {
    remedy: `EC2 allows ${userDataLimitBytes} bytes; use a short script that downloads the rest`,
  });
}

/** Picks the newest image that matches the instance type's architecture. */
async function chooseImage(
  aws: Pick<Aws, 'ec2'>,
  { image = ubuntu, type }: LaunchSettings,
  architectures: readonly string[],
  signal: AbortSignal | undefined,
): Promise<Image> {
  const isById = typeof image === 'string';
  const images = isById
    ? [await findImage(aws, image, signal)]
    : await listImages(aws, image, signal);
  const [first] = images;
  if (first === undefined && !isById) {
    const text = `there is no image owned by ${image.owner} that matches "${image.name}"`;
    throw new OperationError('NOT_FOUND', text, { remedy: 'each region has its own images' });
  }
  const compatible = images.filter(({ architecture }) => architectures.includes(architecture));
  const chosen = compatible.find(({ state }) => state === 'available');
  if (chosen !== undefined) return chosen;
  const [unusable] = compatible;
  throw new OperationError(
    'INVALID',
    unusable === undefined
      ? `${first?.id} is for ${first?.architecture}, but ${type} requires ${architectures.join(' or ')}`
      : `the image ${unusable.id} is ${unusable.state}`,
    { remedy: 'choose another image or type' },
  );
}

/** Determines the VPC, and the availability zone if it is known before the launch. */
export async function findPlacement(
  aws: Pick<Aws, 'ec2'>,
  { subnet, zone }: LaunchSettings,
  signal: AbortSignal | undefined,
): Promise<{ readonly vpc: string; readonly zone: string | undefined }> {
  if (subnet === undefined) return { vpc: await findDefaultVpc(aws, signal), zone };
  const found = await findSubnet(aws, subnet, signal);
  if (zone === undefined || zone === found.zone) return found;
  throw new OperationError('INVALID', `${subnet} is in ${found.zone}, not in ${zone}`);
}
