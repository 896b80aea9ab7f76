// See docs/guides/laptop-and-ci.md, "Which cluster a command uses".

import { errorText } from '@tserf/core/internal';
import type { Connect, RpcClient, RpcTarget } from '../connection/rpc-client.js';
import type { Io } from '../output/io.js';
import { CommandError, isCommandError, printLine, showValue } from '../output/output.js';
import type { SshAddress } from '../ssh/address.js';
import type { RememberedCluster } from '../ssh/remembered-cluster.js';
import { otherServers } from '../ssh/remembered-servers.js';
import { UnreachableError } from '../ssh/unreachable-error.js';
import { chooseServer } from './choose-cluster.js';

/**
 * What a command acts on or reports about: the `node` that it is connected to, or the `cluster`,
 * in which case any member will do.
 */
export type CommandScope = 'node' | 'cluster';

/**
 * Connects to the remembered server of a cluster. If that is unreachable, a command for the whole
 * cluster tries the other remembered servers, and any other command names them.
 */
export async function connectToCluster(
  cluster: RememberedCluster,
  scope: CommandScope,
  { target, io, connect }: { target: RpcTarget; io: Io; connect: Connect },
): Promise<RpcClient> {
  const note = (text: string) => printLine(io.stderr, showValue(text));
  const connectTo = (address: SshAddress, hasFallback: boolean) => {
    note(`Using the cluster '${cluster.name}' at ${address}`);
    return connect({ ...target, address, hasFallback });
  };
  let untried: ReturnType<typeof otherServers> = [];
  try {
    untried = otherServers(io.env, cluster);
  } catch (error) {
    // The remembered server may well work without that list.
    if (!isCommandError(error)) throw error;
    note(`Warning: ${error.message}`);
  }

  for (let { address } = cluster; ;) {
    try {
      const client = await connectTo(address, untried.length > 0);
      if (address !== cluster.address) await requireMember(client, cluster.name, address);
      chooseServer(io.env, { name: cluster.name, address });
      return client;
    } catch (error) {
      const [next, ...rest] = untried;
      if (next === undefined || !isCommandError(error)) throw error;
      if (scope === 'node' || !(error instanceof UnreachableError)) {
        const why = scope === 'node' ? 'This command is for the node that it connects to. ' : '';
        const flags = untried.map((each) => `\n  -rpc-addr=${each.address} (${each.node})`);
        throw new CommandError(
          `${errorText(error)}\n${why}For another server of '${cluster.name}', pass:${flags.join('')}`,
          { cause: error },
        );
      }
      note(`${error.message}. Trying ${next.node} instead.`);
      address = next.address;
      untried = rest;
    }
  }
}

/** A server may have been set up again, for another cluster, since it was remembered. */
async function requireMember(client: RpcClient, name: string, address: SshAddress) {
  try {
    if ((await client.stats())['signing']?.['trust_domain'] !== name)
      throw new UnreachableError(`${address}: it is no longer a member of '${name}'`);
  } catch (error) {
    await client.close();
    throw error;
  }
}
