import type { ResourceType, TagSpecification } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { version } from './version.js';

/** The tags by which our things are found again. Nothing else is ever changed or removed by cluster. */
export const tagKeys = {
  cluster: 'tserf:cluster',
  /** One run of a command; a repeated run finds by it what the first has created. */
  run: 'tserf:run',
  /** On instances whose launch has come to its end. */
  launched: 'tserf:launched',
  createdBy: 'tserf:created-by',
} as const;

interface Tag {
  readonly Key?: string | undefined;
  readonly Value?: string | undefined;
}

/** The tags of a thing in AWS as a map. */
export function tagsOf(tags: readonly Tag[] | undefined): ReadonlyMap<string, string> {
  return new Map((tags ?? []).map(({ Key = '', Value = '' }) => [Key, Value]));
}

/** The tags for new things of a cluster, and others by name, for the parameter `TagSpecifications`. */
export function tagNew(
  types: readonly ResourceType[],
  tags: ReadonlyMap<string, string>,
): TagSpecification[] {
  const all = new Map([...tags, [tagKeys.createdBy, `tserf/${version}`]]);
  const Tags = [...all].map(([Key, Value]) => ({ Key, Value }));
  return types.map((ResourceType) => ({ ResourceType, Tags }));
}

/** The tag of a cluster for `tagNew`, or none. */
export function clusterTags(cluster: string | undefined): ReadonlyMap<string, string> {
  return new Map<string, string>(cluster === undefined ? [] : [[tagKeys.cluster, cluster]]);
}

/** Throws `OperationError` for things without a tag of tserf: other programs or people depend on them. */
export function refuseForeign(what: string, tags: ReadonlyMap<string, string>): void {
  if (tags.has(tagKeys.createdBy) || tags.has(tagKeys.cluster)) return;
  const remedy = 'change it with the tool that made it, or choose another name';
  throw new OperationError('CONFLICT', `${what} was not made by tserf`, { remedy });
}
