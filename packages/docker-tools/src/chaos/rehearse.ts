import { doStep, OperationError, type OperationOptions } from '@tserf/core/internal';
import { clusterHeal, repairNodes } from '../cluster/change.js';
import type { PlannedStep } from '../cluster/preview.js';
import type { Engine } from '../engine/engine.js';
import { toOperationError } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import { type Cluster, type ClusterNode, requireCluster } from '../inventory/find.js';
import { checkRestorable, dropPackets } from '../network/packet-loss.js';
import { type TimedSighting, Watch } from './watch.js';

/**
 * A fault to inject. Nodes can be paused or killed, or lose all (`cut`) or some (`lossy`) of the
 * packets they exchange with the other nodes. Nodes that are cut off together can still reach each
 * other.
 */
export type Fault = 'pause' | 'kill' | 'cut' | 'lossy';

export interface RecoveryOptions extends OperationOptions {
  /** How long to wait for the cluster to converge after the repair. Defaults to 1 minute. */
  readonly timeoutMs?: number;
  /** Called as soon as an agent observes a change in a member's status. */
  readonly onSighting?: (sighting: TimedSighting) => void;
}

export interface RehearsalOptions extends RecoveryOptions {
  /** The percentage of packets that a lossy node drops. Defaults to 30. */
  readonly lossPercent?: number;
  /** How long to keep the fault if not all other nodes detect it. Defaults to 30 seconds. */
  readonly lastsMs?: number;
  /** Leaves the fault in place. Use {@link clusterHeal} to repair it later. */
  readonly keepsFault?: boolean;
}

export interface Recovery {
  /**
   * Time from the start of the repair until all agents saw all members alive again, or `undefined`
   * if no member had been marked as failed.
   */
  readonly recoveredMs: number | undefined;
  readonly sightings: readonly TimedSighting[];
}

export interface Rehearsal extends Recovery {
  /**
   * Time from the fault until all other agents had marked all affected nodes as failed, or
   * `undefined` if that didn't happen.
   */
  readonly detectedMs: number | undefined;
}

/**
 * Injects a fault into some nodes of a cluster, waits for the other nodes to detect it, repairs it,
 * and waits for the cluster to converge. On failure, repairs the nodes and rejects with
 * `OperationError`.
 */
export async function rehearseFailure(
  docker: Engine,
  name: string,
  nodes: readonly string[],
  fault: Fault,
  options: RehearsalOptions = {},
): Promise<Rehearsal> {
  const { lastsMs = 30_000, keepsFault = false, signal, onSighting } = options;
  const { cluster, chosen, others } = await chooseNodes(docker, name, nodes);
  if (!keepsFault) await checkRestorable(docker, cluster);
  const watch = await Watch.start(docker, cluster.nodes, onSighting);
  try {
    await injectFault(docker, name, fault, [chosen, others], options);
    const detectedMs = () => watch.detectedMs(others.map(nameOf), chosen.map(nameOf));
    await watch.until(() => detectedMs() !== undefined, lastsMs, signal);
    const result = { detectedMs: detectedMs(), sightings: watch.sightings };
    if (keepsFault) return { ...result, recoveredMs: undefined };
    return { ...result, recoveredMs: await recover(docker, name, watch, options) };
  } catch (error) {
    const failure = toOperationError(error);
    await repairNodes(docker, name).catch(() => {
      throw withHealRemedy(failure, name);
    });
    throw failure;
  } finally {
    watch.end();
  }
}

/**
 * Returns the steps that {@link rehearseFailure} would take. Rejects with `OperationError` if the
 * arguments are invalid.
 */
export async function previewRehearsal(
  docker: Engine,
  name: string,
  nodes: readonly string[],
  fault: Fault,
  { keepsFault = false }: Pick<RehearsalOptions, 'keepsFault'> = {},
): Promise<readonly PlannedStep[]> {
  const { cluster, chosen } = await chooseNodes(docker, name, nodes);
  if (!keepsFault) await checkRestorable(docker, cluster);
  const names = chosen.map(nameOf);
  const isStopped = fault === 'pause' || fault === 'kill';
  const failures = isStopped ? names : [names.join(', ')];
  const repairs = isStopped ? names.map((node) => ({ name: 'start' as const, subject: node })) : [];
  return [
    ...failures.map((subject) => ({ name: fault, subject })),
    ...(keepsFault ? [] : [...repairs, { name: 'join' as const, subject: name }]),
  ];
}

/**
 * Repairs a cluster like {@link clusterHeal}, and measures how long its agents take to notice.
 * Rejects with `OperationError`.
 */
export async function watchRecovery(
  docker: Engine,
  name: string,
  options: RecoveryOptions = {},
): Promise<Recovery> {
  const cluster = await requireCluster(docker, name);
  const watch = await Watch.start(docker, cluster.nodes, options.onSighting);
  try {
    const recoveredMs = await recover(docker, name, watch, options);
    return { recoveredMs, sightings: watch.sightings };
  } finally {
    watch.end();
  }
}

/** Splits the running nodes into those to fail and those that observe the failure. */
async function chooseNodes(docker: Engine, name: string, nodes: readonly string[]) {
  const cluster = await requireCluster(docker, name);
  const chosen = [...new Set(nodes)].map((node) => runningNode(cluster, node));
  const others = cluster.nodes.filter((node) => node.state === 'running' && !chosen.includes(node));
  if (chosen.length === 0 || others.length === 0) {
    throw new OperationError(
      'INVALID',
      'at least one node must fail, and at least one other must be running to observe it',
    );
  }
  return { cluster, chosen, others };
}

const nameOf = ({ name }: ClusterNode) => name;

function runningNode({ name, nodes }: Cluster, nodeName: string): ClusterNode {
  const node = nodes.find((each) => each.name === nodeName);
  if (node === undefined) {
    throw new OperationError('NOT_FOUND', `${name} has no node "${nodeName}"`, {
      remedy: `choose from ${nodes.map(nameOf).join(', ')}`,
    });
  }
  if (node.state !== 'running') {
    throw new OperationError(
      'CONFLICT',
      `${nodeName} is not running: its container is ${node.state}`,
      {
        remedy: `tserf docker cluster heal ${name}`,
      },
    );
  }
  return node;
}

async function injectFault(
  docker: Engine,
  cluster: string,
  fault: Fault,
  [chosen, others]: readonly [readonly ClusterNode[], readonly ClusterNode[]],
  { lossPercent = 30, ...options }: RehearsalOptions,
): Promise<void> {
  if (fault === 'cut' || fault === 'lossy') {
    const percent = fault === 'cut' ? 100 : lossPercent;
    await doStep(options, fault, chosen.map(nameOf).join(', '), () =>
      dropPackets(docker, cluster, [chosen, others], percent),
    );
    return;
  }
  const inject = ({ name, containerId }: ClusterNode) => {
    const container = docker.getContainer(containerId);
    return doStep(options, fault, name, () =>
      fault === 'pause' ? container.pause() : container.kill(),
    );
  };
  await inParallel(chosen, chosen.length, inject).catch((error: OperationError) => {
    // The engine may carry out a request whose response was lost, even after the repair.
    throw error.code === 'UNREACHABLE' ? withHealRemedy(error, cluster) : error;
  });
}

function withHealRemedy(cause: OperationError, cluster: string): OperationError {
  const remedy = `the fault may still be in place: run "tserf docker cluster heal ${cluster}"`;
  return new OperationError(cause.code, cause.message, { cause, remedy });
}

async function recover(
  docker: Engine,
  name: string,
  watch: Watch,
  options: RecoveryOptions,
): Promise<number | undefined> {
  const startedMs = watch.elapsedMs;
  await clusterHeal(docker, name, options);
  // The last log lines may still be in flight.
  await watch.until(() => !watch.hasFailures, 2_000);
  const recoveredMs = watch.recoveredMs(startedMs);
  return recoveredMs === undefined ? undefined : recoveredMs - startedMs;
}
