// Decides what `tserf setup` does. Everything here is pure.
import { CommandError } from '@tserf/command';
import type { SshAddress } from '@tserf/command/ssh';
import { errorText } from '@tserf/core/internal';
import { fingerprintOf, readKeyLine } from '@tserf/signing';
import semver from 'semver';
import { type Grant, grantsOf } from '../init/grants.js';
import { lostStateText } from '../init/keyring.js';
import { serviceState } from '../init/write-setup.js';
import type { ConfigFile } from '../setup-server/protocol.js';
import { type Configuration, digestOf, staysOnServer } from './configuration.js';
import { type DockerGroupPlan, planDockerGroup } from './docker-group-plan.js';
import type { Facts, Membership } from './facts.js';
import type { ServerPackage } from './released-package.js';

export interface Server {
  readonly address: SshAddress;
  readonly facts: Facts;
  /** Without `-config`, the server keeps its files. */
  readonly configuration?: Configuration | undefined;
}

/** An existing cluster, and the member through which it is reached. */
export interface Cluster extends Membership {
  readonly member: Server;
}

export interface ClusterWishes {
  /** The cluster that the user is connected to. */
  readonly connected: Cluster | undefined;
  /** The value of `-trust-domain`. */
  readonly name: string | undefined;
  /** The user's public keys, each as its type and base64. */
  readonly ownKeys: readonly string[];
}

/** What changes on one server. */
export interface ServerPlan {
  readonly server: Server;
  readonly tserfPackage: ServerPackage | undefined;
  readonly systemPackages: readonly string[];
  readonly membership: 'create' | 'join' | 'keep';
  readonly write: readonly ConfigFile[];
  readonly remove: readonly string[];
  readonly becomesSelfManaged: boolean;
  /** Whether it needs `caddy.service` to be enabled and running. */
  readonly usesCaddy: boolean;
  readonly restoresCaddyDropIn: boolean;
  readonly dockerGroup: DockerGroupPlan;
  readonly needsPeer: boolean;
}

/** Returns the cluster that a server is a member of. */
export function clusterOf(member: Server): Cluster | undefined {
  const { membership } = member.facts;
  return typeof membership === 'string' ? undefined : { ...membership, member };
}

/**
 * Returns the cluster that the servers will be members of, or undefined for a new one. Without a
 * connection, a server's own cluster counts only if the user is one of its operators, as after an
 * interrupted first run.
 *
 * @throws {CommandError} With every server that cannot be a member.
 */
export function planCluster(
  servers: readonly Server[],
  wishes: ClusterWishes,
): Cluster | undefined {
  const { connected, name, ownKeys } = wishes;
  if (connected !== undefined && (name ?? connected.name) !== connected.name)
    refuse([
      `${connected.member.address}: it belongs to the cluster '${connected.name}', not to '${name}'`,
    ]);
  const isOwn = (found: Cluster) =>
    (name ?? found.name) === found.name && ownKeys.some((key) => found.operators.includes(key));
  const cluster = connected ?? servers.flatMap((server) => clusterOf(server) ?? []).find(isOwn);
  refuseEach(
    servers,
    (server) => membershipProblem(server, cluster) ?? identityProblem(server, servers, cluster),
  );
  return cluster;
}

/**
 * Returns each server's changes, in the order in which to apply them. The member that the others
 * join comes first.
 *
 * @param options.packages The package for each server that has one.
 * @throws {CommandError} With every server that needs a package that it cannot get.
 */
export function planServers(
  servers: readonly Server[],
  cluster: Cluster | undefined,
  options: {
    readonly packages: ReadonlyMap<Server, ServerPackage>;
    readonly isSelfManaged: boolean;
    /** The value of `-install`. */
    readonly systemPackages: readonly string[];
  },
): ServerPlan[] {
  refuseEach(servers, (server) => packageProblem(server.facts, options.packages.get(server)));
  const first = cluster?.member ?? servers[0];
  const plans = servers.map((server): ServerPlan => {
    const { facts, configuration } = server;
    const isFirst = facts.machine === first?.facts.machine;
    const entry = isFirst ? 'create' : 'join';
    const available = options.packages.get(server);
    const isDropped = (name: string) => configuration?.files.every((file) => file.name !== name);
    const isInstalled = available?.hash === facts.packageHash && facts.deletedPaths.length === 0;
    const isUserManaged = configuration?.caddyEntries.some((each) => each.isUserManaged) === true;
    const drivesCaddy = !isUserManaged && hasCaddyEntry(server);
    return {
      server,
      tserfPackage: isInstalled ? undefined : available,
      systemPackages: facts.missingPackages,
      membership: facts.membership === 'none' ? entry : 'keep',
      write:
        configuration?.files.filter((file) => facts.files.get(file.name) !== digestOf(file)) ?? [],
      remove: [...facts.files.keys()].filter(isDropped),
      becomesSelfManaged:
        facts.selfManaged === 'partly' || (options.isSelfManaged && facts.selfManaged === 'no'),
      usesCaddy: drivesCaddy || (!isUserManaged && options.systemPackages.includes('caddy')),
      restoresCaddyDropIn: drivesCaddy && facts.caddy.isDropInDeleted,
      dockerGroup: planDockerGroup(facts, configuration),
      needsPeer: !isFirst,
    };
  });
  return plans.sort((a, b) => Number(a.needsPeer) - Number(b.needsPeer));
}

/**
 * An existing cluster keeps its operators, so `-operator` may only repeat them.
 *
 * @param wanted The name of each key that is to have all roles.
 */
export function operatorProblems(cluster: Cluster, wanted: ReadonlyMap<string, string>): string[] {
  let grants: Grant[];
  try {
    grants = grantsOf(cluster);
  } catch (error) {
    return [`${cluster.member.address}: cannot read its operators: ${errorText(error)}`];
  }
  const withAllRoles = grants
    .filter(({ isAuthority, isRevoked }) => !isAuthority && !isRevoked)
    .filter(({ roles }) => roles.includes('*@tserf') && !roles.some((role) => role.startsWith('!')))
    .map(({ key }) => key);
  return [...wanted].flatMap(([line, name]) => {
    const key = fingerprintOf(readKeyLine(line));
    return withAllRoles.includes(key)
      ? []
      : `${name} (${key}) does not have all roles in '${cluster.name}', and -operator cannot change an existing cluster (omit it, or use "tserf operators add")`;
  });
}

/** Returns the name that a new server will have in the cluster. */
export function nodeNameOf({ facts, configuration }: Server): string {
  return configuration?.nodeName ?? facts.hostname;
}

/** Returns the kind of package that a server can install, such as `x64.deb`. */
export function packageKind({ arch, format }: Facts): string | undefined {
  return format && `${arch}.${format}`;
}

/** Whether installing the package of `version` would downgrade a server. */
export function isNewerThan(version: string, facts: Facts): boolean {
  return facts.version !== undefined && semver.gt(facts.version, version);
}

/** @throws {CommandError} If there are any problems. */
export function refuse(problems: readonly string[]): void {
  if (problems.length === 0) return;
  const lines = problems.map((problem) => problem.replaceAll('\n', '\n    '));
  throw new CommandError(['no server was changed', ...lines].join('\n  '));
}

function refuseEach(servers: readonly Server[], problemOf: (server: Server) => string | undefined) {
  refuse(
    servers.flatMap((server) => {
      const problem = problemOf(server);
      return problem === undefined ? [] : `${server.address}: ${problem}`;
    }),
  );
}

/** Whether the caddy plugin will run on a server, as far as that can be known beforehand. */
function hasCaddyEntry({ facts, configuration }: Server): boolean {
  const entries = configuration?.caddyEntries ?? [];
  if (entries.some(({ isConditional }) => !isConditional)) return true;
  const isKept = (name: string) => staysOnServer(name, facts.files, configuration);
  return facts.caddy.hasSites && (entries.length > 0 || facts.caddy.configFiles.some(isKept));
}

function membershipProblem(
  { address, facts: { membership } }: Server,
  cluster: Cluster | undefined,
) {
  if (membership === 'none') return undefined;
  if (membership === 'lost') return lostStateText(serviceState);
  if (membership === 'unknown')
    return 'its agent was configured by hand, and may belong to another cluster (to start over, purge its tserf package)';
  if (membership.name !== cluster?.name)
    return `it belongs to another cluster, '${membership.name}' (to work on that one, pass -rpc-addr=${address}; to start over, purge its tserf package)`;
  if (membership.keyHashes.some((hash) => cluster.keyHashes.includes(hash))) return undefined;
  return `it belongs to another cluster that is also named '${cluster.name}', or has missed a key rotation (see -replace-key in "tserf init -h")`;
}

function identityProblem(server: Server, servers: readonly Server[], cluster: Cluster | undefined) {
  const same = servers.find(({ facts }) => facts.machine === server.facts.machine);
  if (same !== server) return `it is the same machine as ${same?.address}`;
  const isNew = server.facts.membership === 'none';
  if (!isNew && server.configuration?.nodeName === undefined) return undefined;
  const name = nodeNameOf(server);
  const others = servers.filter((other) => other !== server).map(nodeNameOf);
  if (!others.includes(name) && !(isNew && cluster?.nodes.includes(name))) return undefined;
  return `another node is also named '${name}' (change the server's hostname, or set node_name in its hosts/ directory of -config)`;
}

function packageProblem(facts: Facts, available: ServerPackage | undefined) {
  const isInstalled = facts.packageHash !== undefined;
  if (facts.format === undefined && (!isInstalled || facts.missingPackages.length > 0))
    return 'unsupported system: installing packages needs apt or dnf';
  const [deleted] = facts.deletedPaths;
  if (deleted !== undefined && available === undefined)
    return `${deleted} is missing: pass the package of tserf ${facts.version} with -package, to install it again`;
  if (isInstalled || available !== undefined) return undefined;
  const kind = packageKind(facts);
  return `it needs tserf-${kind}: run "npm run package -- ${kind}" in a clone of tserf, and pass the file with -package`;
}
