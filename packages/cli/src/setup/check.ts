import { CommandError } from '@tserf/command';
import { failureText } from '@tserf/command/experimental';
import { parseSshAddress, type SshAddress } from '@tserf/command/ssh';
import { tserfVersion } from '@tserf/core/internal';
import { findOperators, operatorsFile } from '../init/first-operators.js';
import { type Invitation, newInvitation } from '../init/invitation.js';
import { configurationFor, readSourceFiles } from './configuration.js';
import { connectedCluster } from './connection.js';
import { clusterNameOf, type SetupContext, systemPackagesOf } from './flags.js';
import { obstaclesTo } from './obstacles.js';
import {
  isNewerThan,
  operatorProblems,
  packageKind,
  planCluster,
  planServers,
  refuse,
  type Server,
  type ServerPlan,
} from './plan.js';
import type { ServerPackage } from './released-package.js';
import { findPackage } from './server-package.js';
import type { Session } from './session.js';

export interface Setup {
  /** The cluster's name, and the member through which it is or will be reached. */
  readonly name: string;
  readonly address: SshAddress;
  /** For the first server that isn't a member yet. */
  readonly invitation: Invitation | undefined;
  readonly plans: readonly ServerPlan[];
}

/**
 * Checks everything that can be checked without changing a server, and returns what to do.
 *
 * @throws {CommandError} If any server cannot be set up.
 */
export async function checkSetup(
  context: SetupContext,
  session: Session,
  addresses: readonly [SshAddress, ...SshAddress[]],
): Promise<Setup> {
  const { flags, io } = context;
  const [first] = addresses;
  const servers = await inspectServers(context, session, addresses);
  const connected = await connectedCluster(context, session, servers);
  const { operators, problems } = await findOperators(flags.operator, io, first);
  const name = clusterNameOf(context);
  const cluster = planCluster(servers, { connected, name, ownKeys: [...operators.keys()] });
  if (cluster === undefined && operators.size === 0) {
    const text =
      'a new cluster needs your SSH key, which signs deploys: create one with "ssh-keygen -t ed25519", or pass -operator=KEY.pub';
    throw new CommandError([text, ...problems].join('\n'));
  }
  if (cluster !== undefined && flags.operator.length > 0)
    refuse(operatorProblems(cluster, operators));
  if (flags.bind !== undefined)
    for (const server of servers) await refuseOtherBind(session, server, flags.bind);

  const packages = await findPackages(context, session, servers);
  const plans = planServers(servers, cluster, {
    packages,
    isSelfManaged: flags['self-managed'],
    systemPackages: systemPackagesOf(context),
  });
  refuse(
    plans.flatMap((plan) =>
      obstaclesTo(plan, flags.bind).map((text) => `${plan.server.address}: ${text}`),
    ),
  );
  // A download can fail, so it must finish before the first server changes.
  for (const { tserfPackage } of plans) await tserfPackage?.read();
  await checkPackages(session, plans);
  if (cluster === undefined) {
    const invitation = newInvitation(name, operatorsFile(operators));
    return { name: invitation.name, address: first, invitation, plans };
  }
  const { address } = cluster.member;
  const isGrowing = plans.some(({ membership }) => membership === 'join');
  const invitation = isGrowing ? await session.invitationFrom(address) : undefined;
  return { name: cluster.name, address, invitation, plans };
}

/** Asks one server at a time, because ssh and sudo may prompt. */
async function inspectServers(
  { flags }: SetupContext,
  session: Session,
  addresses: readonly SshAddress[],
): Promise<Server[]> {
  const source = flags.config === undefined ? undefined : await readSourceFiles(flags.config);
  const unusedHosts = new Set(source?.flatMap(({ host }) => host ?? []));
  const servers: Server[] = [];
  const problems: string[] = [];
  for (const address of addresses) {
    try {
      const facts = await session.inspect(address);
      const { host } = parseSshAddress(address);
      unusedHosts.delete(host);
      servers.push({
        address,
        facts,
        configuration: source && (await configurationFor(host, facts.hostname, source)),
      });
    } catch (error) {
      problems.push(`${address}: ${failureText(error)}`);
    }
  }
  refuse(problems);
  if (unusedHosts.size > 0)
    session.print(
      `Not for these servers: ${[...unusedHosts].map((host) => `hosts/${host}`).join(', ')}`,
    );
  return servers;
}

async function checkPackages(session: Session, plans: readonly ServerPlan[]): Promise<void> {
  const problems: string[] = [];
  for (const plan of plans)
    await session
      .checkPackage(plan)
      .catch((error) => problems.push(`${plan.server.address}: ${failureText(error)}`));
  refuse(problems);
}

/** A member keeps its address, so `-bind` may only repeat it. */
async function refuseOtherBind(session: Session, { address, facts }: Server, bind: string) {
  if (facts.membership === 'none') return;
  const { current, wanted } = await session.resolveBind(address, bind);
  if (current !== wanted)
    refuse([
      `${address}: it is bound to ${current}, and -bind cannot move a member to ${wanted} (omit it, or edit the server's /etc/tserf/agent.yaml)`,
    ]);
}

/** Only `-package` can downgrade a server, since a colleague may have upgraded it. */
async function findPackages(context: SetupContext, session: Session, servers: readonly Server[]) {
  const given = context.flags.package;
  const byKind = new Map<string | undefined, ServerPackage | undefined>();
  const packages = new Map<Server, ServerPackage>();
  for (const server of servers) {
    const { address, facts } = server;
    if (given === undefined && isNewerThan(tserfVersion(), facts)) {
      session.print(
        `Note: ${address} keeps tserf ${facts.version}, which is newer than yours (to downgrade it, pass -package).`,
      );
      continue;
    }
    const kind = packageKind(facts);
    if (kind !== undefined && !byKind.has(kind))
      byKind.set(kind, await findPackage(kind, given, context));
    const found = byKind.get(kind);
    if (found !== undefined) packages.set(server, found);
    else if (facts.packageHash !== undefined)
      session.print(
        `Note: there is no package for ${address}, so it keeps its version of tserf (to change that, run "npm run package" in a clone of tserf, and pass its dist directory with -package).`,
      );
  }
  return packages;
}
