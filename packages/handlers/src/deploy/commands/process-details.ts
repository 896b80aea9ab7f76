import { askMembers, outputsOf } from '@tserf/agent/plugin';
import type { RpcClient } from '@tserf/command';
import { alignColumns, showBytes } from '@tserf/command/experimental';
import type { NodeDetails, StatusDetails } from '@tserf/rollout/commands';
import type { Status } from '@tserf/rollout/protocol';
import { inspectionProtocol, usageLimitMs } from '../app/inspection.js';
import type { ProcessUsage } from '../app/process-usage.js';

/** Asks the nodes that have a release for the memory and restarts of their processes. */
export async function askProcessDetails(status: Status, client: RpcClient): Promise<StatusDetails> {
  const holders = status.flatMap(({ nodes }) =>
    nodes.flatMap(({ name, version }) => (version === undefined ? [] : name)),
  );
  const input = { app: status.length === 1 ? status[0]?.resource : undefined };
  const ask = (nodes: readonly string[]) =>
    client.ask(inspectionProtocol.queries.processes, input, {
      nodes,
      timeoutMs: usageLimitMs + 2_000,
    });
  const { outputs } = outputsOf(await askMembers([...new Set(holders)], ask, { tries: 1 }));
  return (resource, node) =>
    processDetails(outputs.get(node)?.find(({ app }) => app === resource)?.processes);
}

/**
 * @param processes Undefined if the node has not reported them, and null if it cannot measure them.
 * @public Exported for its test.
 */
export function processDetails(processes: readonly ProcessUsage[] | null | undefined): NodeDetails {
  if (processes === null)
    return { lines: ["cannot measure its processes: see the agent's log"], json: { processes } };
  const rows = (processes ?? []).map(({ name, isRunning, memoryBytes, restarts }) => {
    const running = memoryBytes === undefined ? 'running' : showBytes(memoryBytes);
    return [name, isRunning ? running : 'not running', restartsText(restarts)];
  });
  const json = processes?.map(({ name, isRunning, memoryBytes, restarts }) => ({
    name,
    running: isRunning,
    memory_bytes: memoryBytes ?? null,
    restarts,
  }));
  return {
    lines: rows.length === 0 ? [] : alignColumns(rows).split('\n'),
    json: { processes: json ?? null },
  };
}

function restartsText(count: number): string {
  return `${count} ${count === 1 ? 'restart' : 'restarts'}`;
}
