import { doStep, numberSteps, type OperationOptions } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { statusOf } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import type { ClusterNode } from '../inventory/find.js';

type Nodes = readonly Pick<ClusterNode, 'name' | 'containerId' | 'state'>[];

export interface StopOptions extends OperationOptions {
  /** How long an agent has to leave before it is killed. Defaults to 10 seconds. */
  readonly timeoutMs?: number | undefined;
}

export interface StartOptions extends OperationOptions {
  /** The number of containers to create or start concurrently. Defaults to 4. */
  readonly concurrency?: number | undefined;
}

/** The default concurrency. Higher values don't improve the engine's throughput. */
export const defaultConcurrency = 4;

/** Starts stopped containers and unpauses paused ones. Rejects with `OperationError`. */
export async function startNodes(
  docker: Engine,
  nodes: Nodes,
  options: StartOptions = {},
): Promise<void> {
  const idle = nodes.filter(({ state }) => state !== 'running');
  const { concurrency = defaultConcurrency } = options;
  await change('start', idle, concurrency, options, async ({ containerId, state }) => {
    const container = docker.getContainer(containerId);
    await (state === 'paused' ? container.unpause() : container.start());
    const { Networks } = (await container.inspect()).NetworkSettings;
    return Object.values(Networks).find(({ IPAddress }) => IPAddress)?.IPAddress;
  });
}

/**
 * Stops the containers, giving their agents time to leave the cluster. Rejects with
 * `OperationError`.
 */
export async function stopNodes(
  docker: Engine,
  nodes: Nodes,
  options: StopOptions = {},
): Promise<void> {
  const active = nodes.filter(({ state }) => ['running', 'paused', 'restarting'].includes(state));
  const t = Math.ceil((options.timeoutMs ?? 10_000) / 1_000);
  // Stop them all concurrently, since most of the time is spent waiting.
  await change('stop', active, active.length, options, ({ containerId }) =>
    docker.getContainer(containerId).stop({ t }),
  );
}

async function change(
  step: 'start' | 'stop',
  nodes: Nodes,
  concurrency: number,
  options: OperationOptions,
  task: (node: Nodes[number]) => Promise<unknown>,
): Promise<void> {
  const steps = numberSteps(options, nodes.length);
  await inParallel(nodes, concurrency, (node) =>
    doStep(steps, step, node.name, () =>
      task(node).catch((error) => {
        // 304 means that the container is already in that state. 404 means that it was removed,
        // which counts as stopped.
        const isDone = statusOf(error) === 304 || (step === 'stop' && statusOf(error) === 404);
        if (!isDone) throw error;
      }),
    ),
  );
}
