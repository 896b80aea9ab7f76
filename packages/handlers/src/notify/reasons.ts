import { type HandlerContext, printable, servicesQuery } from '@tserf/agent/plugin';
import { type Notice, serviceOn } from './notices.js';

/** Adds why services are down, as far as their nodes tell it in time. */
export async function withReasons(
  notices: readonly Notice[],
  nodes: readonly string[],
  { ask }: Pick<HandlerContext, 'ask'>,
): Promise<readonly Notice[]> {
  const isDown = ({ kind, isProblem }: Notice) => kind === 'service' && isProblem === true;
  if (!notices.some(isDown)) return notices;
  const reasons = new Map<string, string>();
  try {
    for await (const reply of ask(servicesQuery, {}, { nodes, timeoutMs: 2_000 }))
      for (const { name, reason } of reply.status === 'ok' ? reply.output : [])
        if (reason !== undefined)
          reasons.set(serviceOn(name, reply.from), printable(reason.slice(0, 200)));
  } catch {
    // The message matters more than the reason.
  }
  return notices.map((notice) => {
    const reason = isDown(notice) ? reasons.get(notice.subject) : undefined;
    return reason === undefined ? notice : { ...notice, what: `${notice.what} (${reason})` };
  });
}
