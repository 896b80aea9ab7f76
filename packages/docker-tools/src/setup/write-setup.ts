import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { replaceFile, unlessMissing } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { toOperationError } from '../engine/engine-error.js';
import { isRemote } from '../engine/locality.js';
import { type Cluster, requireCluster } from '../inventory/find.js';
import { mapContainers, vethOf } from '../network/container-map.js';
import { formatSetupDate, formatSetupDb, parseSetupDb, type Setup } from './setup-db.js';

const fileName = 'setup.db';

/** An EC2 instance's public host name and address. */
export interface Ec2Names {
  readonly hostName: string | undefined;
  readonly publicAddress: string | undefined;
}

/** Writes a cluster's `setup.db` to a directory. */
export async function writeSetup(
  docker: Engine,
  cluster: Cluster,
  dir: string,
  { hostName, publicAddress }: Partial<Ec2Names> = {},
): Promise<Setup> {
  const map = await mapContainers(docker, { cluster: cluster.name });
  const setup: Setup = {
    date: formatSetupDate(new Date()),
    hostName,
    privateAddress: isRemote(docker) ? undefined : await ownAddress(),
    publicAddress,
    rows: cluster.nodes.map((node) => ({
      index: node.index,
      containerId: node.containerId.slice(0, 12),
      address: node.address,
      veth: vethOf(node, map),
      node: node.name,
    })),
  };
  await replaceFile(join(dir, fileName), formatSetupDb(setup), 0o644);
  return setup;
}

/**
 * Rewrites the cluster's `setup.db` if the directory has one, since restarted containers get new
 * interfaces. Returns its path, or `undefined` if there is none. Rejects with `OperationError` if
 * it can't be written.
 */
export async function refreshSetup(
  docker: Engine,
  name: string,
  { dir }: { readonly dir: string },
): Promise<string | undefined> {
  const path = join(dir, fileName);
  const cluster = await requireCluster(docker, name);
  const old = await readSetup(path);
  // Don't overwrite an unrelated file with the same name.
  if (!old?.rows.some((row) => cluster.nodes.some(({ name }) => name === row.node)))
    return undefined;
  try {
    await writeSetup(docker, cluster, dir, old);
    return path;
  } catch (error) {
    throw toOperationError(error);
  }
}

async function readSetup(path: string): Promise<Setup | undefined> {
  try {
    return parseSetupDb(await readFile(path, 'utf8'));
  } catch {
    return undefined;
  }
}

/** Rejects if `setup.db` can't be written to the directory, or would replace an unrelated file. */
export async function checkSetupDir(dir: string): Promise<void> {
  const path = join(dir, fileName);
  const found = await unlessMissing(stat(path));
  if (found?.isFile() && found.size > 0 && (await readSetup(path)) === undefined)
    throw new Error(`its ${fileName} is not a list of containers (move it away)`);
  const trial = join(dir, `${fileName}.new`);
  await writeFile(trial, '');
  await rm(trial);
}

/** Returns this machine's outbound address. Connecting a UDP socket doesn't send any packets. */
async function ownAddress(): Promise<string | undefined> {
  const socket = createSocket('udp4');
  try {
    // This address is reserved for documentation, so the default route applies.
    socket.connect(9, '192.0.2.1');
    await once(socket, 'connect');
    return socket.address().address;
  } catch {
    return undefined;
  } finally {
    socket.close();
  }
}
