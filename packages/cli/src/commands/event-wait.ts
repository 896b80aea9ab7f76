import type { RpcClient } from '@tserf/command';
import { handicapOf, pause } from '@tserf/core/internal';

const checkMs = 1_000;

/** An agent whose main thread is blocked for this long says so in its tags. */
const probeMs = 6_000;

/** Why a member that has acknowledged the request for results will send none. */
export type Absence = 'gone' | 'no agent';

/**
 * Watches the members in `awaited` until `signal` is aborted, and reports those that have left or
 * failed, and those that embed the library. The latter acknowledge any query, but have no handlers.
 */
export async function watchAwaited(
  client: RpcClient,
  awaited: ReadonlySet<string>,
  signal: AbortSignal,
  report: (member: string, absence: Absence) => void,
): Promise<void> {
  const { handlersQuery } = await import('@tserf/client/protocol');
  const unproven = new Set<string>();
  let probeEndsMs: number | undefined;
  const probe = async () => {
    for (const member of awaited) unproven.add(member);
    const options = { filterNodes: [...awaited], timeoutMs: probeMs };
    const replies = await client.query(handlersQuery, undefined, options);
    for await (const { from } of replies) unproven.delete(from);
  };
  for (await pause(checkMs, signal); !signal.aborted; await pause(checkMs, signal)) {
    if (probeEndsMs === undefined) {
      probeEndsMs = performance.now() + probeMs;
      // If the question can't be asked, everybody is taken for an agent.
      probe().catch(() => unproven.clear());
    }
    const members = new Map((await client.members()).map((member) => [member.name, member]));
    for (const name of awaited) {
      const member = members.get(name);
      if (member === undefined || !['alive', 'leaving'].includes(member.status))
        report(name, 'gone');
      else if (handicapOf(member) > 0) unproven.delete(name);
      else if (unproven.has(name) && performance.now() > probeEndsMs) report(name, 'no agent');
    }
  }
}
