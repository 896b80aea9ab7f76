import type { ResourceType, TagSpecification } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { version } from './version.js';

/**
 * Tags that identify the resources tserf created. Cluster-wide operations never touch untagged
 * resources.
 */
export const tagKeys = {
  cluster: 'tserf:cluster',
  /** Identifies one run of a command, so that a rerun can find the resources it created. */
  run: 'tserf:run',
  /** Set on instances once their launch has completed. */
  launched: 'tserf:launched',
  createdBy: 'tserf:created-by',
} as const;

interface Tag {
  readonly Key?: string | undefined;
  readonly Value?: string | undefined;
}

/** Converts an AWS tag list to a map. */
export function tagsOf(tags: readonly Tag[] | undefined): ReadonlyMap<string, string> {
  return new Map((tags ?? []).map(({ Key = '', Value = '' }) => [Key, Value]));
}

/** Builds the `TagSpecifications` for new resources from the given tags plus `tserf:created-by`. */
export function tagNew(
  types: readonly ResourceType[],
  tags: ReadonlyMap<string, string>,
): TagSpecification[] {
  const all = new Map([...tags, [tagKeys.createdBy, `tserf/${version}`]]);
  const Tags = [...all].map(([Key, Value]) => ({ Key, Value }));
  return types.map((ResourceType) => ({ ResourceType, Tags }));
}

/** Returns the cluster tag for `tagNew`, or an empty map if there is no cluster. */
export function clusterTags(cluster: string | undefined): ReadonlyMap<string, string> {
  return new Map<string, string>(cluster === undefined ? [] : [[tagKeys.cluster, cluster]]);
}

/**
 * Protects resources that tserf didn't create, since other tools or people may depend on them.
 *
 * @param what Describes the resource in the error message.
 * @throws {OperationError} With code `CONFLICT` if the resource has no tserf tag.
 */
export function requireManaged(what: string, tags: ReadonlyMap<string, string>): void {
  if (tags.has(tagKeys.createdBy) || tags.has(tagKeys.cluster)) return;
  const remedy = 'change it with the tool that created it, or choose another name';
  throw new OperationError('CONFLICT', `${what} was not created by tserf`, { remedy });
}
