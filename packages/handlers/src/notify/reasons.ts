import { type HandlerContext, printable, servicesQuery, warningsQuery } from '@tserf/agent/plugin';
import { type Notice, serviceOn, warningOn } from './notices.js';

/** Adds why services are down and what warnings say, as far as their nodes tell it in time. */
export async function withReasons(
  notices: readonly Notice[],
  nodes: readonly string[],
  { ask }: Pick<HandlerContext, 'ask'>,
): Promise<readonly Notice[]> {
  const options = { nodes, timeoutMs: 2_000 };
  const reasons = new Map<string, string | undefined>();
  const hasProblem = (kind: Notice['kind']) =>
    notices.some((notice) => notice.kind === kind && notice.isProblem);
  async function readServices(): Promise<void> {
    for await (const reply of ask(servicesQuery, {}, options))
      for (const { name, reason } of reply.status === 'ok' ? reply.output : [])
        reasons.set(serviceOn(name, reply.from), reason);
  }
  async function readWarnings(): Promise<void> {
    for await (const reply of ask(warningsQuery, {}, options))
      for (const { name, message } of reply.status === 'ok' ? reply.output : [])
        reasons.set(warningOn(name, reply.from), message);
  }
  // The message matters more than the reason.
  await Promise.allSettled([
    hasProblem('service') && readServices(),
    hasProblem('warning') && readWarnings(),
  ]);
  return notices.map((notice) => {
    const reason =
      notice.isProblem && notice.kind !== 'node' ? reasons.get(notice.subject) : undefined;
    if (reason === undefined) return notice;
    return { ...notice, what: `${notice.what} (${printable(reason.slice(0, 200))})` };
  });
}
