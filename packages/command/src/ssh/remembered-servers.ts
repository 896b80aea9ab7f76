// The SSH addresses of the nodes that the user has added with `tserf setup`. They decide whose host
// key may vouch for a node, so nothing that an agent reports may be stored here.
import { appendFileSync, existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { errorText } from '@tserf/core/internal';
import type { Io } from '../output/io.js';
import { CommandError } from '../output/output.js';
import { isSshAddress, type SshAddress } from './address.js';
import { clusterFile, type RememberedCluster } from './remembered-cluster.js';

interface RememberedServer {
  /** The trust domain. */
  readonly cluster: string;
  readonly node: string;
  readonly address: SshAddress;
}

/** Returns the path of the file with the servers of all clusters, or undefined if there is none. */
export function serversFile(env: Io['env']): string | undefined {
  const file = clusterFile(env);
  return file && `${file}-servers`;
}

/**
 * Returns the remembered servers of one cluster.
 *
 * @throws {CommandError} If their file is unreadable or invalid.
 */
export function readRememberedServers(env: Io['env'], cluster: string): RememberedServer[] {
  const file = serversFile(env);
  if (file === undefined) return [];
  try {
    const lines = textOf(file).split('\n');
    const servers = lines.filter((line) => line.trim() !== '').map(parseServer);
    return servers.filter((server) => server.cluster === cluster);
  } catch (cause) {
    throw new CommandError(`cannot read ${file}: ${errorText(cause)} (fix or delete it)`, {
      cause,
    });
  }
}

/**
 * Returns the servers of a cluster other than the one that commands connect to.
 *
 * @throws {CommandError} If their file is unreadable or invalid.
 */
export function otherServers(env: Io['env'], cluster: RememberedCluster): RememberedServer[] {
  return readRememberedServers(env, cluster.name).filter(
    ({ address }) => hostOf(address) !== hostOf(cluster.address),
  );
}

/**
 * Remembers a server. A server chooses its own hostname, so it can neither take over a name nor get
 * a second one.
 *
 * @throws {CommandError} If the name or the address belongs to another server of the cluster.
 */
export function rememberServer(env: Io['env'], server: RememberedServer): void {
  const file = serversFile(env);
  if (file === undefined) return;
  const known = readRememberedServers(env, server.cluster);
  const hasName = ({ node }: RememberedServer) => node === server.node;
  const hasHost = ({ address }: RememberedServer) => hostOf(address) === hostOf(server.address);
  if (known.some((each) => hasName(each) && hasHost(each))) return;
  const other = known.find((each) => hasName(each) || hasHost(each));
  if (other !== undefined)
    throw new CommandError(
      `you have already set up '${other.node}' at ${other.address}. If this server replaces it, correct its line in ${file}`,
    );
  const separator = /[^\n]$/.test(textOf(file)) ? '\n' : '';
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  appendFileSync(file, `${separator}${JSON.stringify(server)}\n`, { mode: 0o600 });
}

function parseServer(line: string): RememberedServer {
  const { cluster, node, address } = Object(JSON.parse(line));
  if ([cluster, node, address].some((each) => typeof each !== 'string') || !isSshAddress(address))
    throw new Error('expected JSON with cluster, node and address on each line');
  return { cluster, node, address };
}

/** The host and port, without the user. */
const hostOf = (address: SshAddress) => address.replace(/^ssh:\/\/(.*@)?/, '');

const textOf = (file: string) => (existsSync(file) ? readFileSync(file, 'utf8') : '');
