import { randomUUID } from 'node:crypto';
import { doStep, numberSteps, OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { statusOf, toOperationError } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import {
  needsDownload,
  type PullPolicy,
  pullImage,
  type TransferOptions,
} from '../image/docker-program.js';
import { type Cluster, findCluster, labels } from '../inventory/find.js';
import { type ClusterSettings, nodeName, sharedName } from '../inventory/settings.js';
import { containerOptions, needsInit } from './container.js';
import { waitForMembers } from './converge.js';
import { clusterDown, type Made, remove } from './down.js';
import { type StartOptions, startNodes, usuallyAtOnce } from './lifecycle.js';
import { type Plan, planCluster } from './plan.js';
import { type ClusterSecrets, hasSecrets, provideSecrets } from './secrets.js';

export interface UpOptions extends StartOptions, ClusterSecrets, TransferOptions {
  /** By default, the image is downloaded if it is missing. */
  readonly pull?: PullPolicy | undefined;
  /** How long the agents may take to find each other. By default a minute. */
  readonly timeoutMs?: number;
  /** After a failure, leaves everything as it is: for a look at it, or for another `clusterUp`, which continues. */
  readonly keepsOnFailure?: boolean;
  /** The label `tserf.run` of all that this call makes. By default a new UUID. */
  readonly runId?: string;
  /** Removes an existing cluster of this name first. */
  readonly isRecreated?: boolean;
}

/**
 * Creates a cluster of `nodes` containers in a network of their own, and resolves when every agent sees all of them alive. What
 * exists already stays: a second call creates what is missing and starts what has stopped. A failure removes what this call has
 * made, and rejects with `OperationError`.
 */
export async function clusterUp(
  docker: Docker,
  name: string,
  nodes: number,
  settings: ClusterSettings,
  options: UpOptions = {},
): Promise<Cluster> {
  return makeCluster(docker, name, nodes, settings, options, async (cluster) => cluster);
}

/** The same with a last step, whose result it returns. If `finish` rejects, what this call has created is removed, too. */
export async function makeCluster<T>(
  docker: Docker,
  name: string,
  nodes: number,
  settings: ClusterSettings,
  options: UpOptions,
  finish: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const { signal, onStep, isRecreated = false, atOnce = usuallyAtOnce } = options;
  const { runId = randomUUID() } = options;
  const made: Made = { containers: [], networks: [], volumes: [] };
  try {
    const existing = isRecreated ? undefined : await findCluster(docker, name);
    const plan = await planCluster(docker, { name, nodes, settings, existing });
    await provideImage(docker, settings.image, options);
    if (isRecreated) await clusterDown(docker, name, { signal, onStep });
    const steps = numberSteps(options, countSteps(plan));
    const run: Run = { docker, name, nodes, settings, options: steps, made, runId };
    await makeShared(run, plan);
    const hasInit = await needsInit(docker, settings.image);
    await inParallel(plan.missing, atOnce, (index) => createNode(run, index, hasInit));
    await startAll(run);
    return await finish(await joined(run));
  } catch (error) {
    const { code, message, remedy } = toOperationError(error);
    if (options.keepsOnFailure === true) {
      throw new OperationError(code, message, {
        cause: error,
        remedy: `the same command continues; "tserf docker cluster down ${name}" removes what is there`,
        left: [made.containers, made.networks, made.volumes].flat().map((each) => each.name),
      });
    }
    const { removed, left } = await remove(docker, made, { onStep }, 'undo');
    const list = left.map((each) => `${each.name} (${each.reason})`).join(', ');
    throw new OperationError(code, message, {
      cause: error,
      remedy: left.length === 0 ? remedy : `remove what is left: ${list}`,
      rolledBack: removed,
      left: left.map((each) => each.name),
    });
  }
}

/** One call of `clusterUp`. */
interface Run {
  readonly docker: Docker;
  readonly name: string;
  readonly nodes: number;
  readonly settings: ClusterSettings;
  readonly options: UpOptions;
  /** What to remove if the call fails. */
  readonly made: Made;
  readonly runId: string;
}

/** Each missing node is created and started, and all join in one step. */
function countSteps({ needsNetwork, needsVolume, missing, stopped }: Plan): number {
  return Number(needsNetwork) + Number(needsVolume) + 2 * missing.length + stopped.length + 1;
}

async function provideImage(docker: Docker, image: string, options: UpOptions): Promise<void> {
  if (!(await needsDownload(docker, image, options.pull))) return;
  await doStep(options, 'pull', image, () => pullImage(docker, image, options));
}

/** Makes the network and the volume for secrets, unless they exist. */
async function makeShared(
  { docker, name, settings: { subnet }, options, made, runId }: Run,
  { needsNetwork, needsVolume }: Plan,
): Promise<void> {
  const shared = sharedName(name);
  const own = { [labels.cluster]: name, [labels.run]: runId };
  if (needsNetwork) {
    await doStep(options, 'network', shared, async () => {
      const { id } = await docker.createNetwork({
        Name: shared,
        CheckDuplicate: true,
        Driver: 'bridge',
        Labels: own,
        ...(subnet === undefined ? {} : { IPAM: { Config: [{ Subnet: subnet }] } }),
      });
      made.networks.push({ id, name: shared });
      return id;
    });
  }
  if (needsVolume) {
    await doStep(options, 'volume', shared, () =>
      docker.createVolume({ Name: shared, Labels: own }),
    );
    made.volumes.push({ id: shared, name: shared });
  }
}

async function createNode(
  { docker, name, nodes, settings, options, made, runId }: Run,
  index: number,
  hasInit: boolean | undefined,
) {
  const node = nodeName(name, settings, index);
  await doStep(options, 'create', node, async () => {
    try {
      const { Labels, ...container } = containerOptions(name, index, nodes, settings, hasInit);
      const { id } = await docker.createContainer({
        ...container,
        Labels: { ...Labels, [labels.run]: runId },
      });
      made.containers.push({ id, name: node });
      return id;
    } catch (error) {
      // 409: the name is in use, perhaps since a killed run has asked for the same container.
      if (statusOf(error) !== 409) throw error;
      const cluster = await findCluster(docker, name);
      const existing = cluster?.nodes.find((other) => other.index === index);
      if (existing === undefined) throw error;
      return existing.containerId;
    }
  });
}

/** Gives the agents their secrets before the first one starts. */
async function startAll({ docker, name, settings, options }: Run): Promise<void> {
  const { nodes = [] } = (await findCluster(docker, name)) ?? {};
  const [first] = nodes;
  if (first !== undefined && hasSecrets(settings)) {
    await provideSecrets(docker.getContainer(first.containerId), settings, options);
  }
  await startNodes(docker, nodes, options);
}

/** Waits until all agents see each other, and returns the cluster with its addresses. */
async function joined({ docker, name, options }: Run): Promise<Cluster> {
  const cluster = await findCluster(docker, name);
  if (cluster === undefined) throw new OperationError('FAILED', `somebody has removed ${name}`);
  await doStep(options, 'join', name, () =>
    waitForMembers(docker, cluster.nodes, { timeoutMs: 60_000, ...options }),
  );
  return cluster;
}
