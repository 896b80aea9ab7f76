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
  /** Such as `t3.micro`. */
  readonly type: string;
  /** An image by its ID, or the newest of an owner whose name matches a pattern with `*`. By default Ubuntu 24.04. */
  readonly image?: string | { readonly owner: string; readonly name: string } | undefined;
  /** IDs or names of security groups. By default the default group of the VPC. */
  readonly groups?: readonly string[] | undefined;
  /** By default one of the default VPC. */
  readonly subnet?: string | undefined;
  readonly zone?: string | undefined;
  /** The name of a key pair, for ssh. */
  readonly key?: string | undefined;
  /** An IAM instance profile: what programs on the instances may do in AWS. */
  readonly instanceProfile?: string | undefined;
  /** A script or cloud-init configuration that runs at the first start. */
  readonly userData?: string | undefined;
  /** More tags. */
  readonly tags?: ReadonlyMap<string, string> | undefined;
}

/** A launch whose parts exist and fit together. */
export interface LaunchPlan {
  readonly request: RunInstancesCommandInput;
  /** The zones of the region that offer this type of instance. */
  readonly zones: readonly string[];
}

/** Canonical's account, and its images of Ubuntu 24.04 for all processors. */
const ubuntu = {
  owner: '099720109477',
  name: 'ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-*-server-*',
};

const userDataLimitBytes = 16_384;

/**
 * Checks what EC2 would notice late or not at all, and writes the request. Requests with the same `run` launch instances only
 * once. Rejects with `OperationError`.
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

  // AWS adds types every month, and refuses unknown ones.
  const InstanceType = type as _InstanceType;
  const types = await ec2.send(
    new DescribeInstanceTypesCommand({ InstanceTypes: [InstanceType] }),
    send,
  );
  const architectures = types.InstanceTypes?.[0]?.ProcessorInfo?.SupportedArchitectures ?? [];
  const image = await chooseImage(aws, settings, architectures, signal);
  const place = await findPlace(aws, settings, signal);
  const offers = await ec2.send(
    new DescribeInstanceTypeOfferingsCommand({
      LocationType: 'availability-zone',
      Filters: [{ Name: 'instance-type', Values: [type] }],
    }),
    send,
  );
  const zones = (offers.InstanceTypeOfferings ?? []).map(({ Location = '' }) => Location).sort();
  if (place.zone !== undefined && !zones.includes(place.zone)) {
    throw new OperationError('INVALID', `${place.zone} has no instances of type ${type}`, {
      remedy: zones.length === 0 ? 'choose another type' : `these zones have: ${zones.join(', ')}`,
    });
  }
  if (key !== undefined) await ec2.send(new DescribeKeyPairsCommand({ KeyNames: [key] }), send);
  const groups = await Promise.all(
    (settings.groups ?? []).map((group) => findGroup(aws, group, place.vpc, signal)),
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
    // Without a session token, a web server on the instance could be tricked into giving its credentials away.
    MetadataOptions: {
      HttpTokens: 'required',
      HttpEndpoint: 'enabled',
      InstanceMetadataTags: 'enabled',
    },
    BlockDeviceMappings: [
      {
        DeviceName: image.rootDevice,
        // Some images leave their disk behind.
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

function checkSettings({ cluster, count, tags, userData = '' }: LaunchSettings): void {
  if (!/^[a-zA-Z0-9][a-zA-Z0-9._-]{0,62}$/.test(cluster)) {
    throw new OperationError('INVALID', `invalid name of a cluster: "${cluster}"`, {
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
    throw new OperationError('INVALID', `the tag "${taken}" is set by AWS or tserf`);
  }
  const bytes = Buffer.byteLength(userData);
  if (bytes > userDataLimitBytes) {
    throw new OperationError('INVALID', `the user data has ${bytes} bytes`, {
      remedy: `EC2 allows ${userDataLimitBytes}: let the script download the rest`,
    });
  }
}

/** The newest image that the processors of this type of instance can run. */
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
    const text = `there is no image of ${image.owner} with a name like "${image.name}"`;
    throw new OperationError('NOT_FOUND', text, { remedy: 'each region has its own images' });
  }
  const fitting = images.filter(({ architecture }) => architectures.includes(architecture));
  const chosen = fitting.find(({ state }) => state === 'available');
  if (chosen !== undefined) return chosen;
  const [unusable] = fitting;
  throw new OperationError(
    'INVALID',
    unusable === undefined
      ? `${first?.id} is for ${first?.architecture}, but ${type} runs ${architectures.join(' or ')}`
      : `the image ${unusable.id} is ${unusable.state}`,
    { remedy: 'choose another image or type' },
  );
}

/** The VPC and, if it is known before, the zone. */
async function findPlace(
  aws: Pick<Aws, 'ec2'>,
  { subnet, zone }: LaunchSettings,
  signal: AbortSignal | undefined,
): Promise<{ readonly vpc: string; readonly zone: string | undefined }> {
  if (subnet === undefined) return { vpc: await findDefaultVpc(aws, signal), zone };
  const found = await findSubnet(aws, subnet, signal);
  if (zone === undefined || zone === found.zone) return found;
  throw new OperationError('INVALID', `${subnet} is in ${found.zone}, not in ${zone}`);
}
