import {
  type HandlerContext,
  onlyTserf,
  printable,
  readJson,
  servicesQuery,
  z,
} from '@tserf/agent/plugin';
import { type Notice, serviceOn } from './notices.js';

const answerSchema = z.object({
  services: z.array(z.object({ name: z.string(), reason: z.string().max(1_000).optional() })),
});

/** Adds why services are down, as far as their nodes tell it in time. */
export async function withReasons(
  notices: readonly Notice[],
  nodes: readonly string[],
  { query }: Pick<HandlerContext, 'query'>,
): Promise<readonly Notice[]> {
  const isDown = ({ kind, isProblem }: Notice) => kind === 'service' && isProblem === true;
  if (!notices.some(isDown)) return notices;
  const reasons = new Map<string, string>();
  try {
    const options = { filterNodes: nodes, filterTags: onlyTserf, timeoutMs: 2_000 };
    const asked = await query(servicesQuery, undefined, options);
    for await (const { from, text } of asked.responses())
      for (const { name, reason } of readJson(answerSchema, text)?.services ?? [])
        if (reason !== undefined)
          reasons.set(serviceOn(name, from), printable(reason.slice(0, 200)));
  } catch {
    // The message matters more than the reason.
  }
  return notices.map((notice) => {
    const reason = isDown(notice) ? reasons.get(notice.subject) : undefined;
    return reason === undefined ? notice : { ...notice, what: `${notice.what} (${reason})` };
  });
}
