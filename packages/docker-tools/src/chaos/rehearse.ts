import { doStep, OperationError, type OperationOptions } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { clusterHeal, repairNodes } from '../cluster/change.js';
import type { PlannedStep } from '../cluster/preview.js';
import { toOperationError } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import { type Cluster, type ClusterNode, requireCluster } from '../inventory/find.js';
import { losePackets } from '../network/packet-loss.js';
import { type TimedSighting, Watch } from './watch.js';

/**
 * What can happen to nodes: they are paused, they are killed, or all or some of the packets between them and the others get lost.
 * Nodes that are cut off together still reach each other.
 */
export type Fault = 'pause' | 'kill' | 'cut' | 'lossy';

export interface RecoveryOptions extends OperationOptions {
  /** How long the agents may take to find each other after the repair. By default a minute. */
  readonly timeoutMs?: number;
  /** Called at once when an agent notices something. */
  readonly onSighting?: (sighting: TimedSighting) => void;
}

export interface RehearsalOptions extends RecoveryOptions {
  /** How many percent of the packets a lossy node loses. By default 30. */
  readonly lossPercent?: number;
  /** How long the fault lasts if not all others notice it. By default 30 seconds. */
  readonly lastsMs?: number;
  /** Leaves the nodes as they are then. `clusterHeal` and `watchRecovery` repair them. */
  readonly keepsFault?: boolean;
}

export interface Recovery {
  /** How long after the repair began the last agent saw the last member come back; `undefined` if none had missed one. */
  readonly recoveredMs: number | undefined;
  readonly sightings: readonly TimedSighting[];
}

export interface Rehearsal extends Recovery {
  /** How long after the fault the last of the other agents considered the last node as failed; `undefined` if one did not. */
  readonly detectedMs: number | undefined;
}

/**
 * Lets nodes of a cluster fail, waits until all others have noticed, repairs the nodes, and waits until all agents see each
 * other again. Rejects with `OperationError`; the nodes are then repaired, too.
 */
export async function rehearseFailure(
  docker: Docker,
  name: string,
  nodes: readonly string[],
  fault: Fault,
  options: RehearsalOptions = {},
): Promise<Rehearsal> {
  const { lastsMs = 30_000, keepsFault = false, signal, onSighting } = options;
  const { cluster, chosen, others } = await chooseNodes(docker, name, nodes);
  const watch = await startWatch(docker, cluster, onSighting);
  try {
    await inflict(docker, fault, [chosen, others], options);
    const detectedMs = () => watch.detectedMs(others.map(nameOf), chosen.map(nameOf));
    await watch.until(() => detectedMs() !== undefined, lastsMs, signal);
    const result = { detectedMs: detectedMs(), sightings: watch.sightings };
    if (keepsFault) return { ...result, recoveredMs: undefined };
    return { ...result, recoveredMs: await recover(docker, name, watch, options) };
  } catch (error) {
    // The reason matters more than a repair that fails, too.
    await repairNodes(docker, name).catch(() => {});
    throw toOperationError(error);
  } finally {
    watch.end();
  }
}

/** The steps that `rehearseFailure` would take. Rejects with `OperationError` if it would fail at once. */
export async function previewRehearsal(
  docker: Docker,
  name: string,
  nodes: readonly string[],
  fault: Fault,
  { keepsFault = false }: Pick<RehearsalOptions, 'keepsFault'> = {},
): Promise<readonly PlannedStep[]> {
  const { chosen } = await chooseNodes(docker, name, nodes);
  const names = chosen.map(nameOf);
  const isStopped = fault === 'pause' || fault === 'kill';
  const failures = isStopped ? names : [names.join(', ')];
  const repairs = isStopped ? names.map((node) => ({ name: 'start' as const, subject: node })) : [];
  return [
    ...failures.map((subject) => ({ name: fault, subject })),
    ...(keepsFault ? [] : [...repairs, { name: 'join' as const, subject: name }]),
  ];
}

/** Repairs a cluster like `clusterHeal`, and tells when its agents notice. Rejects with `OperationError`. */
export async function watchRecovery(
  docker: Docker,
  name: string,
  options: RecoveryOptions = {},
): Promise<Recovery> {
  const cluster = await requireCluster(docker, name);
  const watch = await startWatch(docker, cluster, options.onSighting);
  try {
    const recoveredMs = await recover(docker, name, watch, options);
    return { recoveredMs, sightings: watch.sightings };
  } finally {
    watch.end();
  }
}

/** The nodes that shall fail, and those that watch them. */
async function chooseNodes(docker: Docker, name: string, nodes: readonly string[]) {
  const cluster = await requireCluster(docker, name);
  const chosen = [...new Set(nodes)].map((node) => runningNode(cluster, node));
  const others = cluster.nodes.filter((node) => node.state === 'running' && !chosen.includes(node));
  if (chosen.length === 0 || others.length === 0) {
    throw new OperationError('INVALID', 'one node must fail, and another one must watch it');
  }
  return { cluster, chosen, others };
}

const nameOf = ({ name }: ClusterNode) => name;

function runningNode({ name, nodes }: Cluster, wanted: string): ClusterNode {
  const node = nodes.find((each) => each.name === wanted);
  if (node === undefined) {
    throw new OperationError('NOT_FOUND', `${name} has no node "${wanted}"`, {
      remedy: `its nodes: ${nodes.map(nameOf).join(', ')}`,
    });
  }
  if (node.state !== 'running') {
    throw new OperationError('CONFLICT', `${wanted} does not run: its container is ${node.state}`, {
      remedy: `tserf docker cluster heal ${name}`,
    });
  }
  return node;
}

async function startWatch(
  docker: Docker,
  { nodes }: Cluster,
  onSighting: RecoveryOptions['onSighting'],
): Promise<Watch> {
  return Watch.start(docker, nodes, onSighting);
}

async function inflict(
  docker: Docker,
  fault: Fault,
  [chosen, others]: readonly [readonly ClusterNode[], readonly ClusterNode[]],
  { lossPercent = 30, ...options }: RehearsalOptions,
): Promise<void> {
  if (fault === 'cut' || fault === 'lossy') {
    const percent = fault === 'cut' ? 100 : lossPercent;
    await doStep(options, fault, chosen.map(nameOf).join(', '), () =>
      losePackets(docker, [chosen, others], percent),
    );
    return;
  }
  const hit = ({ name, containerId }: ClusterNode) => {
    const container = docker.getContainer(containerId);
    return doStep(options, fault, name, () =>
      fault === 'pause' ? container.pause() : container.kill(),
    );
  };
  await inParallel(chosen, chosen.length, hit);
}

async function recover(
  docker: Docker,
  name: string,
  watch: Watch,
  options: RecoveryOptions,
): Promise<number | undefined> {
  const startedMs = watch.elapsedMs;
  await clusterHeal(docker, name, options);
  // The last lines of the logs may still be on their way.
  await watch.until(() => !watch.hasFailures, 2_000);
  const recoveredMs = watch.recoveredMs(startedMs);
  return recoveredMs === undefined ? undefined : recoveredMs - startedMs;
}
