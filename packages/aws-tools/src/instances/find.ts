import { type Filter, paginateDescribeInstances } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { type Aws, abortBy, allPages, chunksOf } from '../api/client.js';
import { tagKeys } from '../api/tags.js';
import { type Instance, instanceOf, refuseEmptyId } from './instance.js';

export interface InstanceFilter {
  readonly cluster?: string | undefined;
  /** Tags that an instance must have, with exactly these values. */
  readonly tags?: ReadonlyMap<string, string> | undefined;
  /**
   * Defaults to all states except `terminated`, because AWS keeps listing terminated instances for
   * an hour.
   */
  readonly states?: readonly string[] | undefined;
}

/** All states but `terminated`. */
export const existing = ['pending', 'running', 'stopping', 'stopped', 'shutting-down'];

const allStates = [...existing, 'terminated'];

/**
 * Lists the instances in the region that match the filter, sorted by name and ID. Rejects with
 * `OperationError`.
 */
export async function listInstances(
  aws: Pick<Aws, 'ec2'>,
  { cluster, tags = new Map(), states = existing }: InstanceFilter = {},
  signal?: AbortSignal,
): Promise<readonly Instance[]> {
  const unknown = states.find((state) => !allStates.includes(state));
  if (unknown !== undefined) {
    const remedy = `choose from ${allStates.join(', ')}`;
    throw new OperationError('INVALID', `unknown instance state "${unknown}"`, { remedy });
  }
  const wanted = [...tags, ...(cluster === undefined ? [] : [[tagKeys.cluster, cluster] as const])];
  const found = await describe(
    aws,
    [
      { Name: 'instance-state-name', Values: [...states] },
      ...wanted.map(([key, value]) => ({ Name: `tag:${key}`, Values: [value] })),
    ],
    signal,
  );
  // Filter again, because EC2 treats `*` and `?` as wildcards.
  return found.filter((instance) =>
    wanted.every(([key, value]) => instance.tags.get(key) === value),
  );
}

/**
 * Selects instances by ID or name, or by cluster. There is deliberately no way to select all
 * instances.
 */
export type Selection = { readonly instances: readonly string[] } | { readonly cluster: string };

const looksLikeId = (word: string) => /^i-[0-9a-f]+$/.test(word);

/**
 * Resolves a selection to instances. The result for a cluster may be empty.
 *
 * @throws {OperationError} With code `NOT_FOUND` if an instance doesn't exist, `CONFLICT` if a name
 *   is ambiguous, or `INVALID` if the selection is empty.
 */
export async function findInstances(
  aws: Pick<Aws, 'ec2'>,
  selection: Selection,
  signal?: AbortSignal,
): Promise<readonly Instance[]> {
  if ('cluster' in selection) {
    if (selection.cluster === '') throw new OperationError('INVALID', 'the cluster name is empty');
    return listInstances(aws, selection, signal);
  }
  const words = [...new Set(selection.instances)];
  if (words.length === 0) throw new OperationError('INVALID', 'no instance was specified');
  refuseEmptyId(words);
  const byId = await instancesById(aws, words.filter(looksLikeId), signal);
  const names = words.filter((word) => !looksLikeId(word));
  const named = await instancesBy(aws, 'tag:Name', names, signal);
  const found: Instance[] = [];
  for (const word of words) {
    const matches = looksLikeId(word)
      ? byId.filter(({ id }) => id === word)
      : preferLive(named.filter(({ name }) => name === word));
    if (matches.length === 0) {
      const remedy = `the region is ${await aws.ec2.config.region()}; "tserf aws ls" lists its instances`;
      throw new OperationError('NOT_FOUND', `there is no instance "${word}"`, { remedy });
    }
    if (matches.length > 1) {
      const ids = matches.map(({ id }) => id).join(', ');
      throw new OperationError('CONFLICT', `several instances are named "${word}"`, {
        remedy: `choose one by its ID: ${ids}`,
      });
    }
    found.push(...matches);
  }
  return [...new Map(found.map((instance) => [instance.id, instance])).values()];
}

/**
 * Prefers live instances, because a name can be reused while EC2 still lists the terminated
 * instance.
 */
function preferLive(candidates: readonly Instance[]): readonly Instance[] {
  const live = candidates.filter(({ state }) => state !== 'terminated');
  if (live.length > 0) return live;
  return [...candidates].sort((a, b) => Number(a.launchedAt) - Number(b.launchedAt)).slice(-1);
}

/**
 * Looks up instances by ID, omitting IDs that EC2 doesn't know. A new instance can take a few
 * seconds to appear.
 */
export function instancesById(
  aws: Pick<Aws, 'ec2'>,
  ids: readonly string[],
  signal?: AbortSignal,
): Promise<readonly Instance[]> {
  return instancesBy(aws, 'instance-id', ids, signal);
}

/**
 * Lists the instances that match a filter. Sends no request if `values` is empty, because EC2 would
 * return all instances.
 */
async function instancesBy(
  aws: Pick<Aws, 'ec2'>,
  filter: string,
  values: readonly string[],
  signal: AbortSignal | undefined,
): Promise<readonly Instance[]> {
  const found: Instance[] = [];
  for (const Values of chunksOf(values, 200)) {
    found.push(...(await describe(aws, [{ Name: filter, Values }], signal)));
  }
  return found;
}

async function describe(
  { ec2 }: Pick<Aws, 'ec2'>,
  Filters: Filter[],
  signal: AbortSignal | undefined,
): Promise<readonly Instance[]> {
  // EC2 has a lower rate limit for unpaginated requests than for paginated ones.
  const paging = { client: ec2, pageSize: 1000 };
  const pages = paginateDescribeInstances(paging, { Filters }, abortBy(signal));
  const reservations = await allPages(pages, ({ Reservations }) => Reservations);
  const label = ({ name = '', id }: Instance) => `${name} ${id}`;
  return reservations
    .flatMap(({ Instances }) => (Instances ?? []).map(instanceOf))
    .sort((a, b) => (label(a) < label(b) ? -1 : 1));
}
