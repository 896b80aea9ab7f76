import { randomUUID } from 'node:crypto';
import { doStep, numberSteps, OperationError } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { statusOf, toOperationError } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import {
  needsDownload,
  type PullPolicy,
  pullImage,
  type TransferOptions,
} from '../image/docker-cli.js';
import { type Cluster, findCluster, findCreated, labels } from '../inventory/find.js';
import { type ClusterSettings, nodeName, sharedName } from '../inventory/settings.js';
import { containerOptions, type NodeContext, needsInit } from './container.js';
import { waitForMembers } from './converge.js';
import { clusterDown, type Resources, remove } from './down.js';
import { withKnownKey, withNeededKey } from './encryption.js';
import { defaultConcurrency, type StartOptions, startNodes } from './lifecycle.js';
import { type Plan, planCluster } from './plan.js';
import { type ClusterSecrets, hasSecrets, provideSecrets } from './secrets.js';

export interface UpOptions extends StartOptions, ClusterSecrets, TransferOptions {
  /** When to pull the image. Defaults to `missing`. */
  readonly pull?: PullPolicy | undefined;
  /** How long to wait for the agents to find each other. Defaults to 1 minute. */
  readonly timeoutMs?: number;
  /**
   * Skips the rollback after a failure, so that you can inspect the containers or resume with
   * another call.
   */
  readonly keepsOnFailure?: boolean;
  /**
   * The value of the `tserf.run` label on everything that this call creates. Defaults to a random
   * UUID.
   */
  readonly runId?: string;
  /** Removes any existing cluster with this name first. */
  readonly isRecreated?: boolean;
}

/**
 * Creates a cluster of `nodes` containers (1 to 250) in a dedicated network, and resolves once
 * every agent sees all of them alive. Idempotent: a second call creates missing containers and
 * starts stopped ones. On failure, removes what this call created and rejects with
 * `OperationError`.
 */
export async function clusterUp(
  docker: Engine,
  name: string,
  nodes: number,
  settings: ClusterSettings,
  options: UpOptions = {},
): Promise<Cluster> {
  return createCluster(docker, name, nodes, settings, options, async (cluster) => cluster);
}

/**
 * Like `clusterUp`, but runs `finish` as a final step and returns its result. Also rolls back if
 * `finish` rejects.
 */
export async function createCluster<T>(
  docker: Engine,
  name: string,
  nodes: number,
  given: ClusterSettings,
  options: UpOptions,
  finish: (cluster: Cluster) => Promise<T>,
): Promise<T> {
  const { signal, onStep, isRecreated = false, concurrency = defaultConcurrency } = options;
  const { runId = randomUUID() } = options;
  const created: Resources = { containers: [], networks: [], volumes: [] };
  try {
    const existing = isRecreated ? undefined : await findCluster(docker, name);
    const known = withKnownKey(given, existing, options);
    // Conflicts should show before a long download, although the plan depends on the image.
    const draft = await planCluster(docker, { name, nodes, settings: known, existing });
    await ensureImage(docker, known.image, options);
    const settings = await withNeededKey(docker, known, existing, signal);
    const plan =
      settings === known ? draft : await planCluster(docker, { name, nodes, settings, existing });
    if (isRecreated) await clusterDown(docker, name, { signal, onStep });
    const steps = numberSteps(options, countSteps(plan));
    const run: Run = { docker, name, nodes, settings, options: steps, created, runId };
    await createShared(run, plan);
    const hasInit = await needsInit(docker, settings.image);
    const context = { hasInit, isNetworkTrusted: existing?.isNetworkTrusted };
    await inParallel(plan.missing, concurrency, (index) => createNode(run, index, context));
    await startAll(run);
    return await finish(await waitUntilJoined(run));
  } catch (error) {
    const { code, message, remedy } = toOperationError(error);
    if (code === 'UNREACHABLE') await addUnconfirmed(docker, runId, created);
    if (options.keepsOnFailure === true) {
      throw new OperationError(code, message, {
        cause: error,
        remedy: `rerun the command to resume; "tserf docker cluster down ${name}" removes the partial cluster`,
        left: [created.containers, created.networks, created.volumes]
          .flat()
          .map((each) => each.name),
      });
    }
    const { removed, left } = await remove(docker, created, { onStep }, 'undo');
    const list = left.map((each) => `${each.name} (${each.reason})`).join(', ');
    throw new OperationError(code, message, {
      cause: error,
      remedy: left.length === 0 ? remedy : `remove these manually: ${list}`,
      rolledBack: removed,
      left: left.map((each) => each.name),
    });
  }
}

/** The engine may have created something whose response was lost. */
async function addUnconfirmed(docker: Engine, runId: string, created: Resources): Promise<void> {
  // If the engine is still unreachable, the rollback says so.
  const found = await findCreated(docker, runId).catch(() => undefined);
  const add = (known: Resources['containers'], id: string, name: string) => {
    if (!known.some((each) => each.id === id)) known.push({ id, name });
  };
  for (const { containerId, name } of found?.nodes ?? [])
    add(created.containers, containerId, name);
  if (found?.network) add(created.networks, found.network.id, found.network.name);
  if (found?.volume) add(created.volumes, found.volume, found.volume);
}

/** The state of one `clusterUp` call. */
interface Run {
  readonly docker: Engine;
  readonly name: string;
  readonly nodes: number;
  readonly settings: ClusterSettings;
  readonly options: UpOptions;
  /** The resources to remove if the call fails. */
  readonly created: Resources;
  readonly runId: string;
}

/**
 * Each missing node takes two steps, create and start. Joining is a single step for the whole
 * cluster.
 */
function countSteps({ needsNetwork, needsVolume, missing, stopped }: Plan): number {
  return Number(needsNetwork) + Number(needsVolume) + 2 * missing.length + stopped.length + 1;
}

async function ensureImage(docker: Engine, image: string, options: UpOptions): Promise<void> {
  if (!(await needsDownload(docker, image, options.pull))) return;
  await doStep(options, 'pull', image, () => pullImage(docker, image, options));
}

/** Creates the network and the secrets volume, unless they exist. */
async function createShared(
  { docker, name, settings: { subnet }, options, created, runId }: Run,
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
      created.networks.push({ id, name: shared });
      return id;
    });
  }
  if (needsVolume) {
    await doStep(options, 'volume', shared, () =>
      docker.createVolume({ Name: shared, Labels: own }),
    );
    created.volumes.push({ id: shared, name: shared });
  }
}

async function createNode(
  { docker, name, nodes, settings, options, created, runId }: Run,
  index: number,
  context: NodeContext,
) {
  const node = nodeName(name, settings, index);
  await doStep(options, 'create', node, async () => {
    try {
      const { Labels, ...container } = containerOptions(name, index, nodes, settings, context);
      const { id } = await docker.createContainer({
        ...container,
        Labels: { ...Labels, [labels.run]: runId },
      });
      created.containers.push({ id, name: node });
      return id;
    } catch (error) {
      // 409 means that the name is taken, possibly because a killed run requested the same
      // container.
      if (statusOf(error) !== 409) throw error;
      const cluster = await findCluster(docker, name);
      const existing = cluster?.nodes.find((other) => other.index === index);
      if (existing === undefined) throw error;
      return existing.containerId;
    }
  });
}

/** Writes the secrets, then starts the containers. */
async function startAll({ docker, name, settings, options }: Run): Promise<void> {
  const { nodes = [] } = (await findCluster(docker, name)) ?? {};
  const [first] = nodes;
  if (first !== undefined && hasSecrets(settings)) {
    await provideSecrets(docker.getContainer(first.containerId), settings, options);
  }
  await startNodes(docker, nodes, options);
}

/** Waits until all agents see each other, and returns the cluster with its addresses. */
async function waitUntilJoined({ docker, name, options }: Run): Promise<Cluster> {
  const cluster = await findCluster(docker, name);
  if (cluster === undefined)
    throw new OperationError('FAILED', `${name} was removed during startup`);
  await doStep(options, 'join', name, () =>
    waitForMembers(docker, cluster.nodes, { timeoutMs: 60_000, ...options }),
  );
  return cluster;
}
