// Which cluster the user is connected to, before and after the setup.
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { replaceFile } from '@tserf/agent/plugin';
import { CommandError } from '@tserf/command';
import { failureText, hasLocalAgent, type RpcTarget, rpcTarget } from '@tserf/command/experimental';
import {
  clusterFile,
  isSshAddress,
  type RememberedCluster,
  readRememberedCluster,
  rememberServer,
} from '@tserf/command/ssh';
import { errorText, systemErrorText } from '@tserf/core/internal';
import { lostStateText } from '../init/keyring.js';
import { serviceState } from '../init/write-setup.js';
import { clusterNameOf, type SetupContext } from './flags.js';
import { type Cluster, clusterOf, nodeNameOf, type Server } from './plan.js';
import type { Session } from './session.js';

/**
 * Inspects the member that a flag, a variable or an earlier setup names, if there is one.
 *
 * @throws {CommandError} If it cannot be used. Going on would create a second cluster.
 */
export async function connectedCluster(
  context: SetupContext,
  session: Session,
  servers: readonly Server[],
): Promise<Cluster | undefined> {
  const { env } = context.io;
  const name = clusterNameOf(context);
  const given = targetOf(context, context.flags['rpc-addr']).address;
  const remembered = given === undefined ? readRememberedCluster(env) : undefined;
  const address =
    given ?? ((name ?? remembered?.name) === remembered?.name ? remembered?.address : undefined);
  if (!address) {
    if (given === undefined) await refuseIfLocalMember(context);
    return undefined;
  }
  if (!isSshAddress(address))
    throw new CommandError(
      `cannot get an invitation from ${address}: name a member with -rpc-addr=ssh://USER@HOST`,
    );
  try {
    const listed = servers.find((server) => server.address === address);
    const member = listed ?? { address, facts: await session.inspect(address) };
    if (member.facts.membership === 'lost') throw new CommandError(lostStateText(serviceState));
    const cluster = clusterOf(member);
    if (cluster === undefined || (remembered?.name ?? cluster.name) !== cluster.name)
      throw new CommandError('that server is not a member');
    if (cluster.nodes.length === 0 && listed === undefined)
      throw new CommandError('its agent does not respond');
    return cluster;
  } catch (cause) {
    const forget = remembered ? `delete ${clusterFile(env)}` : 'set no RPC address';
    throw new CommandError(
      `cannot reach your cluster through ${address}: ${failureText(cause)}\nNo server was changed. Name another member with -rpc-addr, or ${forget} to start a new cluster.`,
      { cause },
    );
  }
}

/** Remembers the cluster, and returns lines that say what later commands will connect to. */
export async function rememberCluster(
  context: SetupContext,
  cluster: RememberedCluster,
): Promise<string[]> {
  const { name, address } = cluster;
  const { env } = context.io;
  const file = clusterFile(env);
  const remedy = `To work on '${name}', pass -rpc-addr=${address}`;
  if (file === undefined) return [remedy];
  const lines: string[] = [];
  try {
    const before = readRememberedCluster(env);
    if (before?.name !== name || before.address !== address) {
      await mkdir(dirname(file), { recursive: true, mode: 0o700 });
      await replaceFile(file, `${JSON.stringify(cluster)}\n`, 0o600);
      lines.push(`Commands now use the cluster '${name}' at ${address} (saved in ${file})`);
    }
    if (before !== undefined && before.name !== name)
      lines.push(`For '${before.name}', pass -rpc-addr=${before.address}`);
  } catch (error) {
    return [`Warning: cannot update ${file}: ${systemErrorText(error)}. ${remedy}`];
  }
  const target = targetOf(context, undefined);
  if (target.address === undefined && (await hasLocalAgent(target, context.connect)))
    lines.push(`Note: commands prefer the agent on this machine. ${remedy}`);
  if (target.address !== undefined && target.address !== address)
    lines.push(`Note: commands prefer ${target.address} from your environment. ${remedy}`);
  return lines;
}

/**
 * Remembers the address of a server that is about to become a member, so that its host key can
 * vouch for the node. A member has no say in this. Returns warnings.
 */
export function rememberNewServer({ io }: SetupContext, cluster: string, server: Server): string[] {
  if (server.facts.membership !== 'none') return [];
  const node = nodeNameOf(server);
  try {
    rememberServer(io.env, { cluster, node, address: server.address });
    return [];
  } catch (error) {
    return [`cannot remember the address of '${node}': ${errorText(error)}`];
  }
}

/** On a member, the user probably wants to join its cluster. */
async function refuseIfLocalMember(context: SetupContext): Promise<void> {
  const target = targetOf(context, undefined);
  if (!(await hasLocalAgent(target, context.connect))) return;
  const stats = await context
    .connect(target)
    .then((client) => client.stats().finally(() => client.close()))
    .catch((cause) => {
      throw new CommandError(
        `cannot ask the agent on this machine for its cluster: ${failureText(cause)}\nNo server was changed. Join a cluster with -rpc-addr=ssh://USER@MEMBER, or ignore this agent with -rpc-addr="".`,
        { cause },
      );
    });
  const local = stats['signing']?.['trust_domain'];
  if (local === undefined || (clusterNameOf(context) ?? local) !== local) return;
  throw new CommandError(
    `this machine is a member of '${local}': join that cluster with -rpc-addr=ssh://USER@MEMBER, or name a new one with -trust-domain`,
  );
}

function targetOf({ io }: SetupContext, flag: string | undefined): RpcTarget {
  return rpcTarget({ 'rpc-addr': flag, 'rpc-auth': undefined, 'rpc-timeout': undefined }, io.env);
}
