import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { OperationError, readMetadata, type Step } from '@tserf/core/internal';
import { createCluster, type UpOptions } from '../cluster/up.js';
import type { Engine } from '../engine/engine.js';
import { toOperationError } from '../engine/engine-error.js';
import { isRemote } from '../engine/locality.js';
import type { Cluster } from '../inventory/find.js';
import type { ClusterSettings } from '../inventory/settings.js';
import type { Setup } from './setup-db.js';
import { SetupLog } from './setup-log.js';
import { checkSetupDir, type Ec2Names, writeSetup } from './write-setup.js';

export interface InitOptions extends UpOptions {
  /** Where `setup.db` and `setup.log` are written. */
  readonly dir: string;
  /** Adds this EC2 instance's public host name and address to `setup.db`. */
  readonly hasEc2Names?: boolean;
}

/**
 * Creates a cluster like {@link clusterUp} and writes two files. `setup.db` lists the containers
 * once all agents see each other, and `setup.log` records every step. If the files can't be
 * written, rolls back and rejects with `OperationError`.
 */
export async function initCluster(
  docker: Engine,
  name: string,
  nodes: number,
  settings: ClusterSettings,
  options: InitOptions,
): Promise<{ readonly cluster: Cluster; readonly setup: Setup }> {
  const { dir, hasEc2Names = false, runId = randomUUID() } = options;
  if (hasEc2Names && isRemote(docker)) {
    const text = `cannot read the EC2 metadata of the remote Docker Engine at ${docker.name}`;
    throw new OperationError('INVALID', text, { remedy: 'run this on the Docker host' });
  }
  let log: SetupLog;
  try {
    await checkSetupDir(dir);
    const title = `run ${runId} cluster=${name} n=${nodes} image=${settings.image}`;
    log = new SetupLog(join(dir, 'setup.log'), title);
  } catch (error) {
    const { message } = error as Error;
    throw new OperationError('INVALID', `cannot write to ${dir}: ${message}`, { cause: error });
  }
  try {
    const onStep = (step: Step) => {
      log.step(step);
      options.onStep?.(step);
    };
    const creation = { ...options, runId, onStep };
    return await createCluster(docker, name, nodes, settings, creation, async (cluster) => {
      const names = hasEc2Names ? await readEc2Names() : {};
      const setup = await writeSetup(docker, cluster, dir, names);
      log.ready(setup.rows);
      return { cluster, setup };
    });
  } catch (error) {
    const reason = toOperationError(error);
    try {
      log.failed(reason.message, reason.remedy);
    } catch {
      // Logging may fail for the same reason as the operation, such as a full disk.
    }
    throw reason;
  }
}

/**
 * Reads the public host name and address from the EC2 metadata service. Both are `undefined`
 * outside EC2.
 */
async function readEc2Names(): Promise<Ec2Names> {
  const [hostName, publicAddress] = await Promise.all(
    ['public-hostname', 'public-ipv4'].map(async (path) => {
      const text = await readMetadata(path, 1).catch(() => '');
      // Each value has to fit on one line of `setup.db`.
      return /^\S+$/.test(text) ? text : undefined;
    }),
  );
  return { hostName, publicAddress };
}
