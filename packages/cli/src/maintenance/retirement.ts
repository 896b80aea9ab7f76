import { maintenanceProtocol, retireLimitMs } from '@tserf/agent/experimental';
import type { OutputOf } from '@tserf/agent/plugin';
import type { SignerContext } from '@tserf/command';
import { printLine, type RpcClient, showValue } from '@tserf/command';
import { after, errorCode, pause } from '@tserf/core/internal';

const { retirement } = maintenanceProtocol.queries;

/** What has become of the apps of a retired node. */
export interface Stop {
  readonly state: 'finished' | 'failed' | 'unknown' | 'offline';
  /** Safe to print. */
  readonly lines: readonly string[];
}

export const offline: Stop = {
  state: 'offline',
  lines: [
    'The node is offline, so its apps may still be running. It stops those that tserf runs when its agent reaches the cluster again.',
  ],
};

const unknown: Stop = {
  state: 'unknown',
  lines: ["The node has not confirmed that its apps have stopped: see its agent's log."],
};

const pollMs = 250;

/** How long the node may fail to respond. */
const silenceLimitMs = 20_000;

/** A shorter wait is not mentioned. */
const noticeMs = 3_000;

/** Waits until a live node that has been retired has stopped what its plugins run. */
export async function awaitStop(
  client: RpcClient,
  node: string,
  io: SignerContext['io'],
): Promise<Stop> {
  const startMs = performance.now();
  const endMs = startMs + retireLimitMs;
  const notice = `Waiting: ${showValue(node)} is draining and stopping its apps`;
  const timer = after(noticeMs, () => printLine(io.stderr, notice));
  try {
    for (let heardMs = startMs; performance.now() < heardMs + silenceLimitMs; await pause(pollMs)) {
      const report = await askNode(client, node);
      if (report?.status === 'finished') return stopOf(report.notes, report.problems);
      if (report?.status === 'stopping') heardMs = Math.min(performance.now(), endMs);
    }
    return unknown;
  } catch (error) {
    if (errorCode(error) !== 'CLOSED') throw error;
    return unknown;
  } finally {
    timer.cancel();
  }
}

async function askNode(
  client: RpcClient,
  node: string,
): Promise<OutputOf<typeof retirement> | undefined> {
  for await (const reply of client.ask(retirement, {}, { nodes: [node], timeoutMs: 3_000 }))
    if (reply.status === 'ok') return reply.output;
  return undefined;
}

function stopOf(notes: readonly string[], problems: readonly string[]): Stop {
  const lines = [...notes, ...problems.map((problem) => `Problem: ${problem}`)].map(showValue);
  if (problems.length === 0) return { state: 'finished', lines };
  return { state: 'failed', lines: [...lines, "To try again, start the node's agent."] };
}
