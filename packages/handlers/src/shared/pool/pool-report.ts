import { errorText, type PoolServer, shortList } from '@tserf/agent/experimental';
import { type InventoryNode, isDrained, publishedPorts } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';
import { groupBy } from '../group-by.js';
import {
  addressOf,
  type BackEnd,
  type BackEndOptions,
  backEndOf,
  parseAddress,
} from './back-ends.js';

/** What a load balancer does with one address. */
export interface ServerUse extends Pick<PoolServer, 'state' | 'reason' | 'requests'> {
  /** Whether `PoolTarget.restore` would put it back. */
  readonly isRestorable?: boolean;
}

interface RunningPool {
  readonly state: 'up';
  /** By `addressOf`. A member's old port stays `used` for as long as it may get new requests. */
  readonly servers: ReadonlyMap<string, ServerUse>;
  /** Why the balancer can take no more servers, if it can't. */
  readonly whyFull?: string | undefined;
  /** Why the balancer can't be relied on to move a server to another port, if it can't. */
  readonly whyFixed?: string | undefined;
}

/** What a load balancer says about a pool. */
export type PoolContents = RunningPool | { readonly state: 'down'; readonly reason: string };

interface PoolFacts {
  readonly options: BackEndOptions;
  /** See `poolMembers`. */
  readonly members: readonly SerfMember[];
  /** The servers that the balancer was last told to use. */
  readonly wanted: readonly BackEnd[];
  /** The servers that are drained only for a change. */
  readonly temporary: readonly BackEnd[];
  /** The servers of the last update that began before the reading. It may still be under way. */
  readonly given: readonly BackEnd[];
  /** See `ownersOf`. */
  readonly owners: ReadonlyMap<string, string>;
  /** Why the last update failed. */
  readonly failure?: string | undefined;
}

/** Says for each selected member whether the balancer uses it, and why not. */
export function poolServers(pool: RunningPool, facts: PoolFacts): PoolServer[] {
  const { servers, whyFull, whyFixed } = pool;
  const usesPublished = facts.options.port === undefined;
  const portsInUse = portFinder(pool, facts);
  const wanted = new Set(facts.wanted.map(addressOf));
  const temporary = new Set(facts.temporary.map(addressOf));
  return facts.members.map((member): PoolServer => {
    const node = member.name;
    let backEnd: BackEnd | undefined;
    let omission: PoolServer = { node, state: 'excluded', reason: 'its weight is 0' };
    try {
      backEnd = backEndOf(member, facts.options);
    } catch (error) {
      // An app has no port until its first release has started.
      const { port, service = '' } = facts.options;
      omission =
        port === undefined && isDrained(member.tags, service)
          ? { node, state: 'removed', requests: 0 }
          : { node, state: 'rejected', reason: errorText(error) };
    }
    // A pool keeps its last servers, whatever their tags say.
    backEnd ??= facts.wanted.find(({ name }) => name === node);
    if (backEnd === undefined) return { ...omission, ...(usesPublished && { followsPort: true }) };

    const { host, port } = backEnd;
    const oldPort = usesPublished ? portsInUse(backEnd).find((each) => each !== port) : undefined;
    const address = { host, port: oldPort ?? port };
    const key = addressOf(address);
    const isMoving = oldPort !== undefined;
    // A reading that overlaps a move may miss the old port, although the server never left the pool.
    const absent: ServerUse = { state: isMoving ? 'checking' : 'removed' };
    const missing: ServerUse =
      whyFull && wanted.has(key) ? { state: 'rejected', reason: whyFull } : absent;
    const { isRestorable, ...use } = servers.get(key) ?? missing;
    const reason = usesPublished && use.state === 'used' && (isMoving ? facts.failure : whyFixed);
    return {
      node,
      address,
      ...(reason && { reason }),
      ...use,
      ...(usesPublished && (isMoving || whyFixed === undefined) && { followsPort: true }),
      ...(isRestorable && temporary.has(key) && { isRestoredOnStop: true }),
    };
  });
}

/** Returns the name of the member for which the balancer was given each address that it still has. */
export function ownersOf(
  { servers }: RunningPool,
  given: readonly BackEnd[],
  before: ReadonlyMap<string, string>,
): ReadonlyMap<string, string> {
  const all = [...before, ...given.map((each) => [addressOf(each), each.name] as const)];
  return new Map(all.filter(([address]) => servers.has(address)));
}

/**
 * Finds the service behind a pool that names none: the only app that its members have, or else the
 * service that is named after their role. Any other guess could blame one app for another's fault.
 */
export function serviceBehind(
  { select = {} }: Pick<BackEndOptions, 'select'>,
  members: readonly SerfMember[],
  inventory: readonly InventoryNode[],
): string | undefined {
  const services = servicesOn(members, inventory);
  const released = services.filter(({ version }) => version !== undefined);
  const apps = released.length > 0 ? released : services.filter((it) => it.condition === 'empty');
  if (new Set(apps.map(({ name }) => name)).size === 1) return apps[0]?.name;
  return services.find(({ name }) => name === select['role'])?.name;
}

/** Says so if a pool's members have apps, but the pool cannot speak for any of them. */
export function serviceProblem(
  options: Pick<BackEndOptions, 'select' | 'service'>,
  members: readonly SerfMember[],
  inventory: readonly InventoryNode[],
): string | undefined {
  const services = servicesOn(members, inventory);
  const own = options.service ?? serviceBehind(options, members, inventory);
  const apps = services.flatMap(({ name, version }) => (version === undefined ? [] : name));
  if (apps.length === 0 || services.some(({ name }) => name === own)) return undefined;
  const publishers = members.flatMap(({ name, tags }) =>
    own !== undefined && publishedPorts(tags).has(own) ? name : [],
  );
  if (publishers.length > 0)
    return `the status ignores ${own}, because nothing checks it (add an 'uptime' check named ${own} on ${shortList(publishers, 3)})`;
  const cause = own === undefined ? 'its members run several apps' : `no member runs ${own}`;
  const names = shortList([...new Set(apps)].sort(), 3);
  return `deploys and the status ignore this pool, because ${cause} (set 'service' to one of: ${names})`;
}

/** Returns the addresses to which the balancer may send requests. */
export function enabledAddresses({ servers }: RunningPool): Pick<BackEnd, 'host' | 'port'>[] {
  return [...servers]
    .filter(([, { state }]) => state !== 'removed' && state !== 'excluded')
    .map(([address]) => parseAddress(address));
}

/** Returns a function that lists the ports of a member to which the balancer may send requests. */
function portFinder(pool: RunningPool, { given, owners }: PoolFacts) {
  const enabled = enabledAddresses(pool).map((each) => ({
    ...each,
    name: owners.get(addressOf(each)),
  }));
  const byHost = groupBy([...enabled, ...given], ({ host }) => host);
  // An address from before the plugin started may belong to any member on its host.
  return ({ name, host }: BackEnd) =>
    (byHost.get(host) ?? []).filter((each) => (each.name ?? name) === name).map(({ port }) => port);
}

function servicesOn(members: readonly SerfMember[], inventory: readonly InventoryNode[]) {
  const names = new Set(members.map(({ name }) => name));
  return inventory.flatMap((node) => (names.has(node.name) ? node.services : []));
}
