import { type Filter, paginateDescribeInstances } from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { type Aws, abortBy, allPages, piecesOf } from '../api/client.js';
import { tagKeys } from '../api/tags.js';
import { type Instance, instanceOf, refuseEmptyId } from './instance.js';

export interface InstanceFilter {
  readonly cluster?: string | undefined;
  /** Tags that an instance must have, with exactly these values. */
  readonly tags?: ReadonlyMap<string, string> | undefined;
  /** By default all states but `terminated`: AWS lists terminated instances for an hour. */
  readonly states?: readonly string[] | undefined;
}

/** All states but `terminated`. */
export const existing = ['pending', 'running', 'stopping', 'stopped', 'shutting-down'];

const allStates = [...existing, 'terminated'];

/** Lists the instances of a region, sorted by name and ID. Without a filter these are all. Rejects with `OperationError`. */
export async function listInstances(
  aws: Pick<Aws, 'ec2'>,
  { cluster, tags = new Map(), states = existing }: InstanceFilter = {},
  signal?: AbortSignal,
): Promise<readonly Instance[]> {
  const unknown = states.find((state) => !allStates.includes(state));
  if (unknown !== undefined) {
    const remedy = `choose from ${allStates.join(', ')}`;
    throw new OperationError('INVALID', `instances have no state "${unknown}"`, { remedy });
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
  // EC2 reads `*` and `?` in filters as wildcards.
  return found.filter((instance) =>
    wanted.every(([key, value]) => instance.tags.get(key) === value),
  );
}

/** The instances that an operation is about: some by ID or name, or those of a cluster. There is no way to say "all". */
export type Selection = { readonly instances: readonly string[] } | { readonly cluster: string };

const looksLikeId = (word: string) => /^i-[0-9a-f]+$/.test(word);

/**
 * Finds what is selected. Rejects with `OperationError` if one of several is missing, if a name is ambiguous, and if nothing is
 * selected; a cluster may have no instances.
 */
export async function findInstances(
  aws: Pick<Aws, 'ec2'>,
  selection: Selection,
  signal?: AbortSignal,
): Promise<readonly Instance[]> {
  if ('cluster' in selection) {
    if (selection.cluster === '')
      throw new OperationError('INVALID', 'the name of the cluster is empty');
    return listInstances(aws, selection, signal);
  }
  const words = [...new Set(selection.instances)];
  if (words.length === 0) throw new OperationError('INVALID', 'no instance is given');
  refuseEmptyId(words);
  const byId = await instancesById(aws, words.filter(looksLikeId), signal);
  const names = words.filter((word) => !looksLikeId(word));
  const named = await instancesBy(aws, 'tag:Name', names, signal);
  const found: Instance[] = [];
  for (const word of words) {
    const matches = looksLikeId(word)
      ? byId.filter(({ id }) => id === word)
      : calledNow(named.filter(({ name }) => name === word));
    if (matches.length === 0) {
      const remedy = `the region is ${await aws.ec2.config.region()}; "tserf aws ls" lists its instances`;
      throw new OperationError('NOT_FOUND', `there is no instance "${word}"`, { remedy });
    }
    if (matches.length > 1) {
      const ids = matches.map(({ id }) => id).join(', ');
      throw new OperationError('CONFLICT', `several instances are called "${word}"`, {
        remedy: `choose one by its ID: ${ids}`,
      });
    }
    found.push(...matches);
  }
  return [...new Map(found.map((instance) => [instance.id, instance])).values()];
}

/** A new instance takes over the name of a terminated one, which EC2 lists for an hour. */
function calledNow(namesakes: readonly Instance[]): readonly Instance[] {
  const living = namesakes.filter(({ state }) => state !== 'terminated');
  if (living.length > 0) return living;
  return [...namesakes].sort((a, b) => Number(a.launchedAt) - Number(b.launchedAt)).slice(-1);
}

/** Leaves out what EC2 does not know (yet): it may take seconds until a new instance can be found. */
export function instancesById(
  aws: Pick<Aws, 'ec2'>,
  ids: readonly string[],
  signal?: AbortSignal,
): Promise<readonly Instance[]> {
  return instancesBy(aws, 'instance-id', ids, signal);
}

/** Without values nothing is asked, because EC2 would answer with all instances. */
async function instancesBy(
  aws: Pick<Aws, 'ec2'>,
  filter: string,
  values: readonly string[],
  signal: AbortSignal | undefined,
): Promise<readonly Instance[]> {
  const found: Instance[] = [];
  for (const Values of piecesOf(values, 200)) {
    found.push(...(await describe(aws, [{ Name: filter, Values }], signal)));
  }
  return found;
}

async function describe(
  { ec2 }: Pick<Aws, 'ec2'>,
  Filters: Filter[],
  signal: AbortSignal | undefined,
): Promise<readonly Instance[]> {
  // EC2 throttles requests for everything at once earlier than those for pages.
  const paging = { client: ec2, pageSize: 1000 };
  const pages = paginateDescribeInstances(paging, { Filters }, abortBy(signal));
  const reservations = await allPages(pages, ({ Reservations }) => Reservations);
  const label = ({ name = '', id }: Instance) => `${name} ${id}`;
  return reservations
    .flatMap(({ Instances }) => (Instances ?? []).map(instanceOf))
    .sort((a, b) => (label(a) < label(b) ? -1 : 1));
}
