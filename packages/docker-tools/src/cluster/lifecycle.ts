import { doStep, numberSteps, type OperationOptions } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { statusOf } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import type { ClusterNode } from '../inventory/find.js';

type Nodes = readonly Pick<ClusterNode, 'name' | 'containerId' | 'state'>[];

export interface StopOptions extends OperationOptions {
  /** How long an agent may take to leave before it is killed. By default ten seconds. */
  readonly timeoutMs?: number | undefined;
}

export interface StartOptions extends OperationOptions {
  /** How many containers are created or started at the same time. By default 4. */
  readonly atOnce?: number | undefined;
}

/** The engine does not create or start more containers per second if it is asked for more at the same time. */
export const usuallyAtOnce = 4;

/** Starts the containers that have stopped, and lets paused ones continue. Rejects with `OperationError`. */
export async function startNodes(
  docker: Docker,
  nodes: Nodes,
  options: StartOptions = {},
): Promise<void> {
  const idle = nodes.filter(({ state }) => state !== 'running');
  const { atOnce = usuallyAtOnce } = options;
  await change('start', idle, atOnce, options, async ({ containerId, state }) => {
    const container = docker.getContainer(containerId);
    await (state === 'paused' ? container.unpause() : container.start());
    const { Networks } = (await container.inspect()).NetworkSettings;
    return Object.values(Networks).find(({ IPAddress }) => IPAddress)?.IPAddress;
  });
}

/** Lets the agents leave the cluster, and stops their containers. Rejects with `OperationError`. */
export async function stopNodes(
  docker: Docker,
  nodes: Nodes,
  options: StopOptions = {},
): Promise<void> {
  const active = nodes.filter(({ state }) => ['running', 'paused', 'restarting'].includes(state));
  const t = Math.ceil((options.timeoutMs ?? 10_000) / 1_000);
  // All at once: they mostly wait.
  await change('stop', active, active.length, options, ({ containerId }) =>
    docker.getContainer(containerId).stop({ t }),
  );
}

async function change(
  step: 'start' | 'stop',
  nodes: Nodes,
  atOnce: number,
  options: OperationOptions,
  task: (node: Nodes[number]) => Promise<unknown>,
): Promise<void> {
  const steps = numberSteps(options, nodes.length);
  await inParallel(nodes, atOnce, (node) =>
    doStep(steps, step, node.name, () =>
      task(node).catch((error) => {
        // 304: the container has that state already. 404: it has been removed, so it does not run.
        const isDone = statusOf(error) === 304 || (step === 'stop' && statusOf(error) === 404);
        if (!isDone) throw error;
      }),
    ),
  );
}
