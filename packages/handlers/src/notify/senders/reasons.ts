import {
  type ClusterStatus,
  type HandlerContext,
  printable,
  servicesQuery,
  warningsQuery,
} from '@tserf/agent/plugin';
import { keyOf, type Subject } from '../alerts/subject.js';
import { downInstances, type Reasons } from '../alerts/wording.js';

/** Maximum number of nodes to query. A message has no room for more reasons. */
const nodeLimit = 20;

const reasonLimit = 200;
const timeoutMs = 2_000;

/**
 * Queries nodes for failure reasons and warning messages. Returns whatever arrives in time, and
 * never rejects.
 */
export async function askReasons(
  subjects: readonly Subject[],
  status: ClusterStatus,
  ask: HandlerContext['ask'],
): Promise<Reasons> {
  const all = subjects.flatMap((subject) =>
    subject.type === 'outage' ? downInstances(status, subject.service).slice(0, 2) : [subject],
  );
  const nodesWith = (type: 'service' | 'warning') => {
    const nodes = all.flatMap((subject) => (subject.type === type ? [subject.node] : []));
    return [...new Set(nodes)].slice(0, nodeLimit);
  };
  const reasons = new Map<string, string>();
  const add = (subject: Subject, reason: string | undefined) => {
    if (reason) reasons.set(keyOf(subject), printable(reason.slice(0, reasonLimit)));
  };
  async function askServices(): Promise<void> {
    for await (const reply of ask(servicesQuery, {}, { nodes: nodesWith('service'), timeoutMs }))
      for (const { name, reason } of reply.status === 'ok' ? reply.output : [])
        add({ type: 'service', service: name, node: reply.from }, reason);
  }
  async function askWarnings(): Promise<void> {
    for await (const reply of ask(warningsQuery, {}, { nodes: nodesWith('warning'), timeoutMs }))
      for (const { name, message } of reply.status === 'ok' ? reply.output : [])
        add({ type: 'warning', warning: name, node: reply.from }, message);
  }
  await Promise.allSettled([askServices(), askWarnings()]);
  return reasons;
}
