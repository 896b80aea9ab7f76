import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { OperationError, readMetadata, type Step } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { makeCluster, type UpOptions } from '../cluster/up.js';
import { toOperationError } from '../engine/engine-error.js';
import type { Cluster } from '../inventory/find.js';
import type { ClusterSettings } from '../inventory/settings.js';
import type { Setup } from './setup-db.js';
import { SetupLog } from './setup-log.js';
import { checkSetupDir, type Ec2Names, writeSetup } from './write-setup.js';

export interface InitOptions extends UpOptions {
  /** Where `setup.db` and `setup.log` are written. */
  readonly dir: string;
  /** Whether `setup.db` gets the public name and address of this machine, which is an EC2 instance. */
  readonly hasEc2Names?: boolean;
}

/**
 * Creates a cluster like `clusterUp`, and writes two files about it: `setup.db` lists the containers once all agents see each
 * other, and `setup.log` gets every step. If they cannot be written, nothing that this call has created stays. Rejects with
 * `OperationError`.
 */
export async function initCluster(
  docker: Docker,
  name: string,
  nodes: number,
  settings: ClusterSettings,
  options: InitOptions,
): Promise<{ readonly cluster: Cluster; readonly setup: Setup }> {
  const { dir, hasEc2Names = false, runId = randomUUID() } = options;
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
    const making = { ...options, runId, onStep };
    return await makeCluster(docker, name, nodes, settings, making, async (cluster) => {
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
      // A full disk, for example, may be the reason itself.
    }
    throw reason;
  }
}

/** What the metadata service of EC2 knows of this machine. Elsewhere, both are `undefined`. */
async function readEc2Names(): Promise<Ec2Names> {
  const [hostName, publicAddress] = await Promise.all(
    ['public-hostname', 'public-ipv4'].map(async (path) => {
      const text = await readMetadata(path, 1).catch(() => '');
      // `setup.db` has one line for each.
      return /^\S+$/.test(text) ? text : undefined;
    }),
  );
  return { hostName, publicAddress };
}
