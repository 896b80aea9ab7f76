import { type Image as AwsImage, paginateDescribeImages } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { type Aws, abortBy, allPages } from '../api/client.js';

/** An Amazon Machine Image (AMI). Images are specific to a region. */
export interface Image {
  readonly id: string;
  readonly name: string;
  readonly owner: string;
  readonly architecture: string;
  readonly state: string;
  readonly isPublic: boolean;
  /** ISO 8601, in UTC. */
  readonly createdAt: string;
  readonly description: string | undefined;
  readonly rootDevice: string | undefined;
  /** Size of the root volume. */
  readonly rootGibibytes: number | undefined;
}

export interface ImageQuery {
  /**
   * An account ID, `self` or `amazon`. Defaults to `self`, because there are hundreds of thousands
   * of public images.
   */
  readonly owner?: string | undefined;
  /** A name pattern that supports the wildcards `*` and `?`. */
  readonly name?: string | undefined;
  /** `x86_64` or `arm64`. */
  readonly architecture?: string | undefined;
}

/** Lists images, newest first. Rejects with `OperationError`. */
export async function listImages(
  { ec2: client }: Pick<Aws, 'ec2'>,
  { owner = 'self', name, architecture }: ImageQuery = {},
  signal?: AbortSignal,
): Promise<Image[]> {
  const filters = { name, architecture };
  const Filters = Object.entries(filters).flatMap(([Name, value]) =>
    value === undefined ? [] : [{ Name, Values: [value] }],
  );
  const pages = paginateDescribeImages({ client }, { Owners: [owner], Filters }, abortBy(signal));
  const images = (await allPages(pages, (page) => page.Images)).map(toImage);
  const age = ({ createdAt, name: fullName }: Image) => `${createdAt} ${fullName}`;
  return images.sort((a, b) => (age(a) < age(b) ? 1 : -1));
}

/**
 * Looks up an image by ID. Rejects with `OperationError` (`NOT_FOUND`) if it doesn't exist in this
 * region.
 */
export async function findImage(
  { ec2: client }: Pick<Aws, 'ec2'>,
  id: string,
  signal?: AbortSignal,
): Promise<Image> {
  // Publishers deprecate old images, which can still be launched.
  const query = { Filters: [{ Name: 'image-id', Values: [id] }], IncludeDeprecated: true };
  const pages = paginateDescribeImages({ client }, query, abortBy(signal));
  const [found] = await allPages(pages, (page) => page.Images);
  if (found !== undefined) return toImage(found);
  const remedy =
    'images are specific to a region; "tserf aws ami ls" lists the ones in this region';
  throw new OperationError('NOT_FOUND', `there is no image "${id}" in this region`, { remedy });
}

function toImage(image: AwsImage): Image {
  const root = image.BlockDeviceMappings?.find((disk) => disk.DeviceName === image.RootDeviceName);
  return {
    id: image.ImageId ?? '',
    name: image.Name ?? '',
    owner: image.OwnerId ?? '',
    architecture: image.Architecture ?? '',
    state: image.State ?? '',
    isPublic: image.Public ?? false,
    createdAt: image.CreationDate ?? '',
    description: image.Description,
    rootDevice: image.RootDeviceName,
    rootGibibytes: root?.Ebs?.VolumeSize,
  };
}
