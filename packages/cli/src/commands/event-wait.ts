import type { RpcClient } from '@tserf/command';
import { handicapOf, pause } from '@tserf/core/internal';

const checkMs = 1_000;

/** An agent whose main thread is blocked for this long says so in its tags. */
const probeMs = 6_000;

/** Why a member that has acknowledged the request for results will send none. */
export type Absence = 'gone' | 'silent';

/**
 * Watches the members in `awaited` until `signal` is aborted, and reports those that have left or
 * failed, and those that don't answer as agents. A library member that doesn't announce itself as
 * one acknowledges any query, but has no handlers.
 */
export async function watchAwaited(
  client: RpcClient,
  awaited: ReadonlySet<string>,
  signal: AbortSignal,
  report: (member: string, absence: Absence) => void,
): Promise<void> {
  const { handlersQuery } = await import('@tserf/client/protocol');
  const unproven = new Set(awaited);
  const probeEndsMs = performance.now() + checkMs + probeMs;
  const probe = async () => {
    const options = { filterNodes: [...unproven], timeoutMs: probeMs };
    const replies = await client.query(handlersQuery, undefined, options);
    for await (const { from } of replies) unproven.delete(from);
  };
  for (await pause(checkMs, signal); !signal.aborted; await pause(checkMs, signal)) {
    const members = new Map((await client.members()).map((member) => [member.name, member]));
    for (const name of awaited) {
      const member = members.get(name);
      if (member === undefined || !['alive', 'leaving'].includes(member.status))
        report(name, 'gone');
      else if (handicapOf(member) > 0) unproven.delete(name);
      else if (unproven.has(name) && performance.now() > probeEndsMs) report(name, 'silent');
    }
    for (const name of unproven) if (!awaited.has(name)) unproven.delete(name);
    // A question or its answer may be lost. If it can't be asked, everybody is taken for an agent.
    if (unproven.size > 0) probe().catch(() => unproven.clear());
  }
}
